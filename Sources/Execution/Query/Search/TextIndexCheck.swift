import CQL
import DataModel
import Storage

/// Refuses a full-text index on a column that cannot have one, or with invalid analyzers, and texts that are too long
/// for their index.
enum TextIndexCheck {
    static let equalsOption: String = "equals_behaviour_when_analyzed"
    static let options: [String] = [IndexAnalyzers.indexOption, IndexAnalyzers.queryOption, equalsOption]

    static func run(_ index: IndexDefinition, on column: ColumnDefinition) throws(CQLError) {
        let analyzers: IndexAnalyzers?
        do throws(InvalidValue) {
            analyzers = try IndexAnalyzers.of(index)
        } catch { throw .invalid(message: error.description) }
        guard analyzers != nil else {
            guard let given = options.first(where: { index.options[$0] != nil }) else { return }
            throw .invalid(message: "Cannot specify \(given) without an index_analyzer option")
        }
        guard column.type == .text || column.type == .ascii else {
            throw .invalid(
                message:
                    "CQL type \(column.type.cqlName) cannot be analyzed. index_analyzer needs a text or ascii column")
        }
        guard column.kind == .regular || column.kind == .static else {
            throw .invalid(message: "index_analyzer is not supported on primary key columns, and \(column.name) is one")
        }
        if let value = index.options[equalsOption], !["MATCH", "UNSUPPORTED"].contains(value.uppercased()) {
            throw .invalid(message: "Invalid \(equalsOption): \(value). Valid values are: MATCH, UNSUPPORTED")
        }
    }

    /// The size limit of a column's full-text index, or why this node cannot use it: CREATE INDEX checks only the node that
    /// runs it, and a restored index can be from another release.
    static func state(of column: ColumnDefinition) -> (byteLimit: Int?, failure: CQLError?) {
        guard let index = column.indexes.first(where: \.isFullText) else { return (nil, nil) }
        do throws(InvalidValue) {
            return (try IndexAnalyzers.of(index)?.index.byteLimit, nil)
        } catch {
            let message: String =
                "This node cannot use the full-text index \(index.name) on column \(column.name). \(error.description). "
                + "Upgrade the node, or drop the index and create it with other options"
            return (nil, .invalid(message: message))
        }
    }

    /// Replicas analyse all texts of a mutation without a pause, so those of a request may be almost four times the limit together.
    static func check(_ text: [UInt8], of column: CompiledColumn, limit: Int, _ work: WorkMeter) throws(CQLError) {
        guard text.count <= limit else {
            throw .invalid(
                message:
                    "The text for column \(column.name) has \(text.count) bytes, and its full-text index takes at most "
                    + "\(limit). Split the text into several rows")
        }
        do throws(CQLError) {
            try work.add(text.count * (WorkMeter.limit / 4 / limit))
        } catch {
            throw .invalid(
                message: "The request has too much text for the full-text index of column \(column.name); split it")
        }
    }
}
