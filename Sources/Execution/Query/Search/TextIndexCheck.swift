package import CQL
package import DataModel
import Storage

/// Validates full-text indexes: the column's type, the analyzers, and the length of indexed texts.
package enum TextIndexCheck {
    static let equalsOption: String = "equals_behaviour_when_analyzed"
    package static let options: [String] = [IndexAnalyzers.indexOption, IndexAnalyzers.queryOption, equalsOption]

    package static func run(_ index: IndexDefinition, on column: ColumnDefinition) throws(CQLError) {
        let analyzers: IndexAnalyzers?
        do throws(InvalidValue) {
            analyzers = try IndexAnalyzers.of(index)
        } catch { throw .invalid(message: error.description) }
        guard analyzers != nil else {
            guard let option = options.first(where: { index.options[$0] != nil }) else { return }
            throw .invalid(message: "Cannot specify \(option) without an index_analyzer option")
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

    /// Returns the size limit of a column's full-text index, or why this node cannot use it. CREATE INDEX checks only
    /// its coordinator, and a restored index can come from another release.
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

    /// Checks a text against the index's size limit. Replicas analyze all texts of a mutation without yielding, so the
    /// texts of one request must also total less than four times the limit.
    static func check(_ text: [UInt8], of column: CompiledColumn, limit: Int, _ meter: WorkMeter) throws(CQLError) {
        guard text.count <= limit else {
            throw .invalid(
                message:
                    "The text for column \(column.name) has \(text.count) bytes, and its full-text index takes at most "
                    + "\(limit). Split the text into several rows")
        }
        do throws(CQLError) {
            try meter.add(text.count * (WorkMeter.limit / 4 / limit))
        } catch {
            throw .invalid(
                message: "The request has too much text for the full-text index of column \(column.name); split it")
        }
    }
}
