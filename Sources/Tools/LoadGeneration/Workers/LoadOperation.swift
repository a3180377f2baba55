package import CQL
import DataModel
package import Driver
import Primitives

/// A prepared statement with the value generators for its bind markers.
package final class BoundStatement: Sendable {
    let template: ExecuteTemplate
    /// The bytes that precede this statement's values in a BATCH.
    let batchHead: [UInt8]
    let values: [MarkerValue]
    /// The indexes of the partition key's markers, in key order. Empty if the key is not bound by markers.
    let keyMarkers: [Int]
    /// The verified columns that the statement writes.
    let verified: Range<Int>
    private let prepared: PreparedStatement
    private let options: QueryOptions
    private let version: ProtocolVersion

    package init(
        _ plan: StatementPlan, _ prepared: PreparedStatement, options: QueryOptions, version: ProtocolVersion
    ) {
        let markers: PreparedMetadata = prepared.markers
        template = ExecuteTemplate(prepared, options: options, version: version)
        var seen: [String: Int] = [:]
        values = markers.columns.map { marker in
            seen[marker.name, default: 0] += 1
            return MarkerValue(plan.source(of: marker, occurrence: seen[marker.name] ?? 1), type: marker.type)
        }
        keyMarkers = markers.partitionKeyIndexes.map { Int($0) }.filter { $0 < markers.columns.count }
        verified = plan.verified
        (self.prepared, self.options, self.version) = (prepared, options, version)
        var head = ByteWriter()
        head.write(UInt8(1))
        head.writeShortBytes(prepared.statementID)
        head.write(UInt16(truncatingIfNeeded: markers.columns.count))
        batchHead = head.array()
    }

    func pageTemplate(after pagingState: [UInt8]) -> ExecuteTemplate {
        var later: QueryOptions = options
        later.pagingState = pagingState
        return ExecuteTemplate(prepared, options: later, version: version)
    }

    func write(_ seed: RequestSeed, now: () -> Int64, to writer: inout ByteWriter) {
        for index in values.indices { values[index].write(seed, now: now, to: &writer) }
    }

    /// Returns the token of the request's partition, or nil if the markers do not determine it.
    func token(_ seed: RequestSeed, now: () -> Int64, scratch: inout ByteWriter) -> Token? {
        guard !keyMarkers.isEmpty else { return nil }
        scratch.removeAll()
        if keyMarkers.count == 1 {
            values[keyMarkers[0]].write(seed, now: now, to: &scratch)
            guard scratch.count >= 4 else { return nil }
            return Token(ofKey: scratch.span.extracting(4..<scratch.count))
        }
        var key = ByteWriter()
        for marker in keyMarkers {
            scratch.removeAll()
            values[marker].write(seed, now: now, to: &scratch)
            guard scratch.count >= 4 else { return nil }
            PartitionKey.appendComponent(scratch.span.extracting(4..<scratch.count), to: &key)
        }
        return Token(ofKey: key.span)
    }
}

/// A prepared operation, ready to be sent.
package final class LoadOperation: Sendable {
    let name: String
    let statements: [BoundStatement]
    let form: OperationPlan.Form
    let resultKind: OperationPlan.ResultKind
    let insertsRows: Bool
    /// Whether a read must return a row with the `expected` values.
    let isValidated: Bool
    let expected: [MarkerValue]
    /// The index of the follow-up operation on the same row, if any.
    let following: Int?
    let shape: PartitionShape
    /// The bytes that follow the statements in a BATCH.
    let batchTail: [UInt8]

    package init(
        _ plan: OperationPlan, _ statements: [BoundStatement], shape: PartitionShape, following: Int?,
        options: QueryOptions, version: ProtocolVersion
    ) {
        self.name = plan.name
        self.statements = statements
        self.form = plan.form
        self.resultKind = plan.resultKind
        self.insertsRows = plan.insertsRows
        self.isValidated = plan.expected != nil
        self.expected = plan.expected ?? []
        self.following = following
        self.shape = shape
        var tail = ByteWriter()
        options.writeBatchPart(into: &tail, version: version)
        self.batchTail = tail.array()
    }

    /// Chooses a statement index from the request's random bits.
    func statement(_ seed: RequestSeed) -> Int {
        statements.count == 1 ? 0 : Int(truncatingIfNeeded: (seed.randomBits & 0xFFFF_FFFF) % UInt64(statements.count))
    }

    /// Returns the row of a single-row batch, or nil if there are more. A single row is not sent as a batch, because
    /// that costs more and counters and conditions have special rules in batches.
    func onlyRow(_ plan: BatchPlan, _ seed: RequestSeed) -> RequestSeed? {
        guard plan.partitionCount(seed) == 1, plan.rowCount(of: shape.rowCount(of: seed.row), seed.randomBits) == 1
        else {
            return nil
        }
        var rowSeed: RequestSeed = seed
        rowSeed.rowIndex = shape.randomRowIndex(of: seed.row, scattered(seed.randomBits))
        return rowSeed
    }

    /// Servers reject large batches (Cassandra at 50 KiB), so the remaining rows follow in further batches.
    private static let batchByteLimit = 32 << 10

    /// The part of a request's rows that one BATCH contains.
    struct WrittenBatch {
        var rows = 0
        var partitions = 0
        /// The number of rows in this and earlier batches if more remain; nil for the last batch.
        var next: Int?
    }

    /// Appends a BATCH with rows of several partitions, starting with the seed's partition.
    ///
    /// - Parameter start: the number of rows in earlier batches.
    func writeBatch(
        _ plan: BatchPlan, _ seed: RequestSeed, from start: Int, in sequence: RequestSequence, now: () -> Int64,
        to writer: inout ByteWriter
    ) -> WrittenBatch {
        var written = WrittenBatch()
        let batchStart: Int = writer.count
        writer.write(plan.type.rawValue)
        writer.write(UInt16(0))
        var statementCount = 0
        var rowSeed: RequestSeed = seed
        partitions: for partition in 0..<plan.partitionCount(seed) {
            rowSeed.row = sequence.row(partition, after: seed.row)
            rowSeed.randomBits = scattered(seed.randomBits &+ partition)
            let rowCount: UInt64 = shape.rowCount(of: rowSeed.row)
            let selectedCount: UInt64 = plan.rowCount(of: rowCount, rowSeed.randomBits)
            // Divide the partition into `selectedCount` equal parts and pick one row from each.
            let part: UInt64 = rowCount / selectedCount
            let sentCount: UInt64 = min(selectedCount, UInt64(max(0, start - statementCount)))
            statementCount += Int(sentCount)
            for index in sentCount..<selectedCount {
                defer { statementCount += 1 }
                if writer.count - batchStart >= Self.batchByteLimit || written.rows == Int(UInt16.max) {
                    written.next = statementCount
                    break partitions
                }
                rowSeed.rowIndex = index &* part &+ scattered(rowSeed.randomBits &+ index) % part
                writer.write(statements[0].batchHead)
                statements[0].write(rowSeed, now: now, to: &writer)
                written.rows += 1
                if index == 0 { written.partitions += 1 }
            }
        }
        writer.overwrite(UInt8(truncatingIfNeeded: written.rows >> 8), at: batchStart + 1)
        writer.overwrite(UInt8(truncatingIfNeeded: written.rows), at: batchStart + 2)
        writer.write(batchTail)
        return written
    }
}

extension BatchPlan {
    func partitionCount(_ seed: RequestSeed) -> UInt64 {
        UInt64(max(1, partitions.value(scattered(seed.randomBits))))
    }

    /// How many of a partition's rows are written.
    fileprivate func rowCount(of all: UInt64, _ randomBits: UInt64) -> UInt64 {
        min(all, max(1, UInt64((Double(all) * rows.value(randomBits)).rounded())))
    }
}
