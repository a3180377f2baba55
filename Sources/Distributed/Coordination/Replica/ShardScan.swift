package import Cluster
import DataModel
import Environment
package import Primitives
package import Storage

/// Takes the reader of a range through the shards of this node, in token order.
///
///     many rows in each run of a shard's tokens   the reader goes to the shard
///     few rows                                    all shards copy a window of tokens at once, and the reader merges them
///
/// `Sendable` is unchecked because one task uses it at a time.
package final class ShardScan: @unchecked Sendable {
    /// `Sendable` is unchecked because gathered rows belong to no loop.
    package enum Step: @unchecked Sendable {
        /// The reader runs the command on the shard.
        case shard(Int, ReadCommand)
        /// The rows are durable, and are counted in the table's statistics.
        case gathered(ReadCursor)
    }

    /// What the reader does with the rows.
    package struct Reader: Sendable {
        /// It skips the rest of a partition after this many live rows.
        package var liveRowCount: Int = .max
        package var prefilter: ScanBuffer.Prefilter?
        /// Nil for whole rows.
        package var selection: CellSelection?
        /// Throws to stop the shards.
        package var check: @Sendable () throws -> Void = {}
        package var trace: RequestTrace?
        package var permit: ReadPermit?

        package init() {}
    }

    /// After this many visits, a window checks the forecast.
    private static let visitLimit: Int = 32

    private let node: NodeReplica
    private let table: UUID
    private let command: ReadCommand
    private let nowSeconds: Int64
    package let reader: Reader
    private var forecast: ScanForecast?
    /// The first token that is neither visited nor gathered. Nil at the end.
    private var position: Token?
    private var visitCount: Int = 0
    /// The rest of the last window.
    private var gathered: GatheredRows?
    /// The size of the rows that were last copied from the shards.
    package private(set) var gatheredByteCount: Int = 0
    private var deferred: ArraySlice<Token> = []

    package init(
        _ command: ReadCommand, of table: UUID, on node: NodeReplica, nowSeconds: Int64, for reader: Reader = Reader()
    ) {
        (self.node, self.table, self.command, self.nowSeconds, self.reader) = (node, table, command, nowSeconds, reader)
        self.position = command.partitions.start.token
    }

    /// Returns nil at the end. The reader must have finished the previous step.
    ///
    /// - Parameter rowCount, byteCount: about how much more the reader wants.
    /// - Throws: `ReplicaError`, and the errors of `Reader.check`.
    package func next(rowCount: Int, byteCount: Int = 2 << 20) async throws -> Step? {
        while true {
            if let cursor = gathered?.cursor(before: deferred.first ?? position, isReversed: command.isReversed) {
                return .gathered(cursor)
            }
            if let token = deferred.popFirst() { return visit(token...token) }
            gathered = nil
            guard let first = position else { return nil }
            let last: Token = command.partitions.tokens.upperBound
            let run: ClosedRange<Token> = first...min(last, node.slices.endOfRun(at: first))
            if node.slices.isInterleaved, run.upperBound < last,
                var known = try await forecastIfSparse(wantedRowCount: rowCount)
            {
                try await gather(
                    known.window(rowCount: rowCount, byteCount: max(1, byteCount), shardCount: node.slices.count),
                    of: first...last, &known)
                (forecast, visitCount) = (known, 0)
                continue
            }
            visitCount += 1
            advance(past: run.upperBound)
            return visit(run)
        }
    }

    private func forecastIfSparse(wantedRowCount: Int) async throws -> ScanForecast? {
        if forecast == nil {
            let density: TableDensity = try await node.run(on: node.currentShard) { [table] in
                guard let store = $0.store.table(table) else { throw ReplicaError.unknownTable(table) }
                return TableDensity(store)
            }
            forecast = ScanForecast(
                rowCount: density.rowCount, partitionCount: density.partitionCount, byteCount: density.byteCount,
                liveRowCount: reader.liveRowCount)
        }
        // Shards apply a prefilter concurrently, and copy little.
        guard reader.prefilter == nil, visitCount < ShardScan.visitLimit else { return forecast }
        let runShare: Double = 1 / Double(node.slices.count << TokenStripe.periodBitCount)
        return forecast?.isDense(runShare: runShare, wantedRowCount: wantedRowCount) == true ? nil : forecast
    }

    private func gather(_ window: ScanForecast.Window, of rest: ClosedRange<Token>, _ forecast: inout ScanForecast)
        async throws
    {
        let first: UInt64 = rest.lowerBound.ordinal
        let width: UInt64 = min(
            rest.upperBound.ordinal - first, window.share < 1 ? UInt64(window.share * 0x1p64) : .max)
        let tokens: ClosedRange<Token> = rest.lowerBound...Token(ordinal: first + width)
        let shards: [Int] = node.slices.shards(in: tokens)
        let (rows, bytes): (Int, Int) = (window.rowCount / shards.count, window.byteCount / shards.count)
        let direct: Int = ScanForecast.directRowCount
        let limits: ScanBuffer.Limits = ScanBuffer.Limits(
            rowCount: 4 * rows + 2 * direct, byteCount: 4 * bytes + 256 << 10,
            partitionRowCount: forecast.partitionRowCount > Double(direct) ? direct / 64 : 2 * direct,
            liveRowCount: reader.liveRowCount)
        let part: ReadCommand = command(in: tokens)
        reader.trace?.add("Scanning \(shards.count) shards concurrently")
        let buffers: [ScanBuffer] = try await node.run(onEach: shards) { [self] replica in
            // Unused capacity is never touched, whereas growing copies everything to new pages.
            let buffer: ScanBuffer = ScanBuffer(
                limits, nowSeconds: nowSeconds, expectedRowCount: 2 * rows, expectedByteCount: 3 * bytes)
            try await fill(buffer, part, on: replica)
            return buffer
        }
        let end: Token? = buffers.compactMap(\.end).min()
        if end == nil { advance(past: tokens.upperBound) } else { position = end }
        gathered = GatheredRows(buffers)
        gatheredByteCount = buffers.reduce(0) { $0 + $1.byteCount }
        deferred = buffers.flatMap(\.deferred).filter { token in end.map { token < $0 } ?? true }.sorted()[...]
        forecast.observe(
            rowCount: buffers.reduce(0) { $0 + $1.rowCount }, deferredCount: deferred.count,
            in: (Double((end ?? tokens.upperBound).ordinal - first) + 1) * 0x1p-64)
    }

    private func fill(_ buffer: ScanBuffer, _ part: ReadCommand, on replica: ReplicaShard) async throws {
        guard let store = replica.store.table(table) else { throw ReplicaError.unknownTable(table) }
        reader.trace?.addSSTables([part], of: store)
        let cursor: ReadCursor = store.cursor(part, selecting: store.hasLargeRows ? reader.selection : nil)
        do {
            try await buffer.fill(from: cursor, rejecting: reader.prefilter, permit: reader.permit, check: reader.check)
            cursor.recordCompletion(rows: buffer.rowCount - buffer.deadRowCount, tombstones: buffer.deadRowCount)
            try await replica.waitUntilDurable(cursor.lastPosition)
        } catch let error as StorageError { throw ReplicaError.storage(error) }
    }

    private func advance(past token: Token) {
        position = token < command.partitions.tokens.upperBound ? Token(ordinal: token.ordinal + 1) : nil
    }

    private func visit(_ tokens: ClosedRange<Token>) -> Step {
        .shard(node.slices.shard(of: tokens.lowerBound), command(in: tokens))
    }

    private func command(in tokens: ClosedRange<Token>) -> ReadCommand {
        guard case .range(let start, let end) = command.partitions else { return command }
        var part: ReadCommand = command
        part.partitions = .range(
            start: max(start, .before(tokens.lowerBound)), end: min(end, .after(tokens.upperBound)))
        return part
    }
}
