import CQL
import Coordination
import DataModel
import Primitives

/// The stored result of a transaction with an ID, which a retry returns instead of running again.
///
/// It is the Paxos decision of a partition without rows, which takes part in the transaction like any other. The
/// partition belongs to the first table that the transaction writes, and its key consists of the ID and the role.
///
///     outcome := digest of the request (16) · row count u32 · rows as in the native protocol
struct TransactionOutcome {
    let partition: TransactionRequest.Partition
    let work: PartitionWork
    private let digest: [UInt8]
    private let plan: TransactionPlan

    static let byteLimit: Int = 1 << 20

    /// Nil if the transaction has no ID.
    init?(_ plan: TransactionPlan, _ text: String, _ values: [TermValue], _ bindings: Bindings, role: String?) throws {
        guard let expression = plan.id, let table = plan.writes.first?.plan.table else { return nil }
        guard let id = try expression.evaluate(bindings).bytes, id.count == 16 else {
            throw CQLError.invalid(message: "The ID of a transaction cannot be null, empty or unset")
        }
        let key: [UInt8] = OutcomeKey.make(id: id, role: role ?? "")
        let emptyRead: PageRequest = table.pageRequest(
            StoredPartition.command(key, clustering: []), nowSeconds: bindings.nowSeconds, rowLimit: 1)
        partition = TransactionRequest.Partition(
            table: table.definition.id, key: key, reads: [PartitionRead(emptyRead) { _ in true }])
        work = PartitionWork(table: table, key: key, steps: [])
        var request: ByteWriter = ByteWriter()
        request.write(plan.metadata.id)
        for value in [TermValue.bytes([UInt8](text.utf8))] + values {
            request.write(Int32(truncatingIfNeeded: value.bytes?.count ?? (value.isNull ? -1 : -2)))
            request.write(value.bytes ?? [])
        }
        (digest, self.plan) = (MD5.digest(request.array()), plan)
    }

    func encoded(_ rows: QueryRows?) throws(CQLError) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.write(digest)
        writer.write(UInt32(truncatingIfNeeded: rows?.rowCount ?? 0))
        writer.write(rows?.bytes ?? [])
        guard writer.count <= TransactionOutcome.byteLimit else {
            throw .invalid(
                message: "The result of a transaction with USING ID can have at most "
                    + "\(TransactionOutcome.byteLimit) bytes")
        }
        return writer.array()
    }

    func rows(of outcome: [UInt8]) throws -> QueryRows? {
        var reader: ByteReader = ByteReader(outcome.span.bytes)
        guard try reader.readArray(digest.count) == digest else {
            throw CQLError.invalid(
                message:
                    "A transaction with this ID has committed, but with another text, other values or other result "
                    + "columns. This one was not applied")
        }
        if plan.metadata.columns.isEmpty { return nil }
        let rowCount: Int = Int(try reader.readUInt32())
        var rows: ByteWriter = ByteWriter()
        rows.write(reader.rest)
        return QueryRows(metadata: plan.metadata, rowCount: rowCount, taking: &rows)
    }
}
