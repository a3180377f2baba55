import Cluster
import DataModel
import Environment
package import Storage

/// A page as the consumer of a `FragmentReader`.
extension PageWriter: RowConsumer {
    package var permit: ReadPermit? { admission?.permit }
    package var nowSeconds: Int64 { request.nowSeconds }
    package var rowAccess: RowAccess { .wholeRow }
    package var isSatisfied: Bool { isFull || hasTooManyTombstones }
    package var continuesPartition: Bool { false }

    package var tally: RowTally {
        RowTally(rowCount: counts.rows, tombstoneCount: counts.tombstones, byteCount: storedByteCount)
    }

    package var demand: (rowCount: Int, byteCount: Int) {
        (request.rowLimit - counts.rows, max(16 << 10, freeByteCount))
    }

    // MARK: Rows

    package func beginCommand() {}

    package func cursor(_ command: ReadCommand, in table: TableStore) -> ReadCursor {
        table.cursor(command.paged(rowCount: request.rowLimit, hasLazyRanges: request.clipsRanges(in: table)))
    }

    package func consume(_ cursor: ReadCursor, endsInside: Bool) throws -> ReadProgress {
        guard try fill(from: cursor, stepLimit: PageWriter.stepsPerYield) == .finished else { return .paused }
        return isSatisfied ? .satisfied : .finished
    }

    package func consume(_ row: UnsafeRawBufferPointer?, at address: RowAddress) throws -> Bool {
        if let row { try add(row, at: address) }
        return isSatisfied
    }

    package func takeStepCount() -> Int { 0 }

    // MARK: Several shards

    package func beginScan() async throws -> ShardScan.Reader {
        var reader: ShardScan.Reader = ShardScan.Reader()
        (reader.liveRowCount, reader.trace, reader.permit) = (max(1, request.partitionRowLimit ?? .max), trace, permit)
        reader.check = { [admission] in try admission?.checkDeadline() }
        // The shards copy about a page of rows before the writer sees any.
        try await admission?.expect(min(freeByteCount, min(request.rowLimit, 1 << 20) * 1_024))
        return reader
    }

    package func consume(gathered cursor: ReadCursor, of scan: ShardScan, endsInside: Bool) async throws -> Bool {
        try await CursorRead(cursor, into: self).drain()
    }

    /// A large row would fill a part, and be read twice. So would a run of dead rows.
    package func division(of table: TableStore) -> ReadDivision {
        table.hasLargeRows || request.omitsDeadRows ? .none : .partitions
    }

    /// A part is a copy of its partition, which is then hashed and projected in order.
    package func makePart() -> any RowConsumer {
        let part: PageWriter = PageWriter(
            PageRequest(
                table: request.table, command: request.command, nowSeconds: request.nowSeconds,
                graceStart: request.graceStart, rowLimit: request.rowLimit,
                byteLimit: min(freeByteCount, internalLimit(64 << 10, small: 200))))
        (part.admission, part.trace) = (admission, trace)
        return part
    }

    package func append(_ parts: [any RowConsumer]) throws -> Bool {
        for case let part as PageWriter in parts {
            let cursor: ReadCursor = MergedPage(pages: [part.page()], covered: nil).cursor(isReversed: false)
            while try consume(cursor, endsInside: false) == .paused {}
            permit?.use(-part.countedByteCount)
        }
        return true
    }

    // MARK: Time and memory

    package func check() throws { try admission?.checkDeadline() }

    package func reserveMemory() async throws {
        let added: Int = heldByteCount - countedByteCount
        countedByteCount += added
        try await admission?.use(added)
    }

    /// The coordinator has the timeout, and may ask another replica meanwhile.
    package func awaiting<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws -> Value {
        try await work()
    }

    package func waitUntilDurable(_ position: LogPosition, in replica: ReplicaShard) async throws {
        try await replica.waitUntilDurable(position)
    }
}
