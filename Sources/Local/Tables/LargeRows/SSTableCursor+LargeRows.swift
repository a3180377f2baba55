internal import CommitLog
internal import DataModel

/// Replaces the heads of large rows by assembled rows.
extension SSTableCursor {
    /// The assembler that `load` has to serve, if any.
    var blockedAssembler: RowAssembler? {
        if case .staticChunks = stage { return staticAssembler }
        if case .chunks = rowStage { return rowAssembler }
        return nil
    }

    package var loadsSeveralBlocks: Bool { blockedAssembler?.lacksOneChunk == false }

    func beginLargeRow() throws(StorageError) {
        if rowAssembler == nil { rowAssembler = makeAssembler() }
        try rowAssembler?.begin(rows.body, of: ordinal, key)
        rowStage = .chunks
    }

    /// Returns false if blocked.
    func assembleRow() throws(StorageError) -> Bool {
        guard let rowAssembler, try rowAssembler.resume() else { return false }
        rows.body = rowAssembler.row.bytes
        rowStage = .assembled
        return true
    }

    func beginLargeStaticRow() throws(StorageError) {
        if staticAssembler == nil { staticAssembler = makeAssembler() }
        try staticAssembler?.begin(staticRow, of: ordinal, key)
        stage = .staticChunks
    }

    /// Returns false if blocked.
    func assembleStaticRow() throws(StorageError) -> Bool {
        guard let staticAssembler, try staticAssembler.resume() else { return false }
        staticRow = staticAssembler.row.bytes
        stage = .ready
        return true
    }

    private func makeAssembler() -> RowAssembler {
        let isScan: Bool =
            !isOnePartition || command.expectedRowCount > 1 && !command.isSingleRow && !command.isReversed
        return RowAssembler(table, selecting: selection, cache: fetcher.cache, isScan: isScan)
    }

    package func gap(inStaticRow isStatic: Bool) -> RowGap? {
        guard let assembled = (isStatic ? staticAssembler : rowAssembler)?.row else { return nil }
        return assembled.bytes.baseAddress == (isStatic ? staticRow : row).baseAddress ? assembled.gap : nil
    }

    package func narrowGap(inStaticRow isStatic: Bool) {
        if isStatic { stage = .staticChunks } else { rowStage = .chunks }
        (isStatic ? staticAssembler : rowAssembler)?.widen()
    }
}
