import CQL
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives

/// The stored result of a transaction with an ID, which a retry returns instead of running again.
///
/// It is the Paxos decision of a partition without rows in each written table, which takes part in the transaction like any
/// other. Before format 15 it was only in the first, and its key had the role. That place is still read.
///
///     outcome := digest of the request (16) · row count u32 · rows as in the native protocol
struct TransactionOutcome {
    private(set) var partitions: [TransactionRequest.Partition] = []
    let work: PartitionWork
    /// The digest that a retry has in each of the partitions.
    private var digests: [[UInt8]] = []
    private let plan: TransactionPlan

    static let byteLimit: Int = 1 << 20

    /// Nil if the transaction has no ID.
    init?(
        _ plan: TransactionPlan, _ text: String, _ values: [TermValue], _ bindings: Bindings, role: String,
        formats: FormatVersion
    ) throws {
        guard let expression = plan.id, let firstTable = plan.writes.first?.plan.table else { return nil }
        guard let id = try expression.evaluate(bindings).bytes, id.count == 16 else {
            throw CQLError.invalid(message: "The ID of a transaction cannot be null, empty or unset")
        }
        var request: ByteWriter = ByteWriter()
        request.write(plan.metadata.id)
        request.write(values: [TermValue.bytes([UInt8](text.utf8))] + values)
        let digest: [UInt8] = MD5.digest(request.array())
        (self.plan, work) = (plan, PartitionWork(table: firstTable, key: OutcomeKey.make(id: id, role: ""), steps: []))
        if formats >= .wholeTransactions {
            // Another role must not get the result, which may have masked values.
            let own: [UInt8] = role.isEmpty ? digest : MD5.digest(digest + role.utf8)
            for table in plan.writes.map(\.plan.table)
            where !partitions.contains(where: { $0.table == table.definition.id }) {
                add(table, work.key, digest: own, bindings)
            }
            if role.isEmpty { return }
        }
        add(firstTable, OutcomeKey.make(id: id, role: role), digest: digest, bindings)
    }

    private mutating func add(_ table: CompiledTable, _ key: [UInt8], digest: [UInt8], _ bindings: Bindings) {
        let emptyRead: PageRequest = table.pageRequest(
            StoredPartition.command(key, clustering: []), nowSeconds: bindings.nowSeconds, rowLimit: 1)
        partitions.append(
            TransactionRequest.Partition(
                table: table.definition.id, key: key, reads: [PartitionRead(emptyRead) { _ in true }],
                isReadOnly: key != partitions.first?.key ?? key))
        digests.append(digest)
    }

    func effects(storing rows: QueryRows?) throws(CQLError) -> [PartitionEffect] {
        var writer: ByteWriter = ByteWriter()
        writer.write(digests[0])
        writer.write(UInt32(truncatingIfNeeded: rows?.rowCount ?? 0))
        writer.write(rows?.bytes ?? [])
        guard writer.count <= TransactionOutcome.byteLimit else {
            throw .invalid(
                message: "The result of a transaction with USING ID can have at most "
                    + "\(TransactionOutcome.byteLimit) bytes")
        }
        let outcome: [UInt8] = writer.array()
        return partitions.map { PartitionEffect(outcome: $0.isReadOnly ? nil : outcome) }
    }

    /// Returns the result of an earlier execution, if there was one.
    ///
    /// - Parameter snapshots: ends with those of `partitions`.
    func storedResult(in snapshots: [PartitionSnapshot]) throws -> TransactionEvaluation.Output? {
        #if PLANTS
        if InjectedBug.isEnabled(.applyRetryTwice) { return nil }
        #endif
        for case (let outcome?, let digest) in zip(snapshots.suffix(partitions.count).map(\.outcome), digests) {
            return TransactionEvaluation.Output(rows: try rows(of: outcome, digest: digest))
        }
        return nil
    }

    private func rows(of outcome: [UInt8], digest: [UInt8]) throws -> QueryRows? {
        var reader: ByteReader = ByteReader(outcome.span.bytes)
        guard try reader.readArray(digest.count) == digest else {
            throw CQLError.invalid(
                message:
                    "A transaction with this ID has committed, but with another text, other values or other result "
                    + "columns, or under another role. This one was not applied")
        }
        if plan.metadata.columns.isEmpty { return nil }
        let rowCount: Int = Int(try reader.readUInt32())
        var rows: ByteWriter = ByteWriter()
        rows.write(reader.rest)
        return QueryRows(metadata: plan.metadata, rowCount: rowCount, taking: &rows)
    }
}

extension ByteWriter {
    /// Writes values for a digest.
    mutating func write(values: [TermValue]) {
        for value in values {
            write(Int32(truncatingIfNeeded: value.bytes?.count ?? (value.isNull ? -1 : -2)))
            write(value.bytes ?? [])
        }
    }
}
