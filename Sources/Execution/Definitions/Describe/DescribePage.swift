import CQL
import DataModel
import Primitives
import Query

/// The paging state of a DESCRIBE, which records where the next page starts.
///
///     schema version (16) · index of the next row (8)
enum DescribePage {
    static func state(nextRow: Int, _ schema: Schema) -> [UInt8] {
        PagingState(
            partitionKey: schema.version.bytes + SelectorEvaluation.bigint(Int64(nextRow)), rowMark: [],
            remaining: Int(Int32.max), remainingInPartition: Int(Int32.max)
        ).encoded
    }

    /// Returns the index of the page's first row.
    ///
    /// - Throws: if the paging state is malformed, or the schema has changed since the previous page.
    static func firstRow(_ state: [UInt8]?, _ schema: Schema) throws(CQLError) -> Int {
        guard let state else { return 0 }
        let position: [UInt8]
        do throws(ProtocolError) {
            position = try PagingState(decoding: state.span.bytes).partitionKey
        } catch { throw .protocolError(message: error.message) }
        guard position.count == 24 else { throw .invalid(message: "Incompatible paging state") }
        guard Array(position[..<16]) == schema.version.bytes else {
            throw .invalid(
                message:
                    "The schema has changed since the previous page of the DESCRIBE statement result. Please retry "
                    + "the DESCRIBE statement.")
        }
        return Int(clamping: max(0, Number.integer(Array(position[16...]))))
    }
}
