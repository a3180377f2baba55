import CQL
package import LoadGeneration
import Primitives
import YAML

/// A cassandra-stress profile: a table, the distributions of its values, and its queries.
package struct LoadProfile: Sendable {
    struct Query: Sendable {
        let name: String
        let text: String
        /// Whether each marker may take its value from a different row of the partition.
        let isMultiRow: Bool
    }

    /// A paged scan of the table from an arbitrary token.
    struct RangeQuery: Sendable {
        let name: String
        let columns: String
        let pageSize: Int
    }

    package internal(set) var keyspace = ""
    package internal(set) var table = ""
    private(set) var keyspaceDefinition: String?
    /// The table definition, followed by any extra definitions.
    private(set) var definitions: [String] = []
    private(set) var columns: [String: ColumnDistributions] = [:]
    private(set) var insert = BatchPlan(type: .logged, partitions: .fixed(1), rows: .all)
    private(set) var condition: String?
    private(set) var queries: [Query] = []
    private(set) var rangeQueries: [RangeQuery] = []
    private var specificationName: String?
    /// Set if the profile represents a predefined command of cassandra-stress.
    var standardTable: StressTable?

    /// The prefix of its operations in a run with several profiles.
    var name: String { (specificationName ?? "\(keyspace).\(table)").lowercased() }

    /// The replication factors that the user requested, by datacenter or as `replication_factor`.
    var requestedFactors: [String: Int] {
        guard let keyspaceDefinition, standardTable?.replication.isEmpty != true else { return [:] }
        var factors: [String: Int] = [:]
        for entry in keyspaceDefinition.split(whereSeparator: { "{,}".contains($0) }) {
            let sides: [Substring] = entry.split { $0.isWhitespace || "':".contains($0) }
            if sides.count == 2 { factors[String(sides[0])] = Int(sides[1]) }
        }
        return factors
    }

    /// The operation names that can be given a weight, besides `insert`.
    package var queryNames: [String] { queries.map(\.name) + rangeQueries.map(\.name) }

    init(
        keyspace: String, table: String, keyspaceDefinition: String?, definitions: [String],
        columns: [String: ColumnDistributions],
        queries: [Query]
    ) {
        self.keyspace = keyspace
        self.table = table
        self.keyspaceDefinition = keyspaceDefinition
        self.definitions = definitions
        self.columns = columns
        self.queries = queries
    }

    package init(_ text: [UInt8]) throws(BenchError) {
        let document: YAMLValue?
        do {
            document = try YAMLReader.read(try TextDecoder.decode(text))
        } catch { throw BenchError("The profile is not valid YAML: \(error).") }
        for (name, value) in try ProfileYAML.entries(document ?? .mapping([]), of: "the profile") {
            switch name {
            case "keyspace": keyspace = try ProfileYAML.text(value, name)
            case "keyspace_definition": keyspaceDefinition = value.text
            case "table": table = try ProfileYAML.text(value, name)
            case "table_definition": if let text = value.text { definitions.insert(text, at: 0) }
            case "extra_definitions":
                for part in try ProfileYAML.list(value, name) { definitions.append(try ProfileYAML.text(part, name)) }
            case "columnspec": for part in try ProfileYAML.list(value, name) { try addColumn(part) }
            case "insert": try parseInsert(value)
            case "queries":
                for (query, parts) in try ProfileYAML.entries(value, of: name) { try addQuery(query, parts) }
            case "token_range_queries":
                for (query, parts) in try ProfileYAML.entries(value, of: name) { try addRangeQuery(query, parts) }
            case "specname": specificationName = value.text
            default: throw BenchError("The profile has the unknown key \"\(name)\".")
            }
        }
        if keyspace.isEmpty || table.isEmpty { throw BenchError("The profile must specify a keyspace and a table.") }
    }

    private mutating func addColumn(_ value: YAMLValue) throws(BenchError) {
        var name: String?
        var column = ColumnDistributions()
        for (key, part) in try ProfileYAML.entries(value, of: "columnspec") {
            let text: String = try ProfileYAML.text(part, key)
            switch key.lowercased() {
            case "name": name = text
            case "size": column.size = try ValueDistribution(text)
            case "population": column.population = try ValueDistribution(text)
            case "cluster": column.cluster = try ValueDistribution(text)
            default:
                throw BenchError(
                    "A column of the profile has the unknown key \"\(key)\": use name, size, population or cluster.")
            }
        }
        guard let name else { throw BenchError("A column of the profile has no name.") }
        guard column.size.maximum <= Int64(BenchPlan.largestRowByteCount) else {
            throw BenchError("The column \(name) has values of more than \(BenchPlan.largestRowByteCount >> 20) MiB.")
        }
        columns[name] = column
    }

    private mutating func parseInsert(_ value: YAMLValue) throws(BenchError) {
        for (key, part) in try ProfileYAML.entries(value, of: "insert") {
            let text: String = try ProfileYAML.text(part, key)
            switch key.lowercased() {
            case "partitions": insert.partitions = try ValueDistribution(text)
            case "select": insert.rows = try RatioDistribution(text)
            case "batchtype": insert.type = try ProfileYAML.batchType(text)
            case "condition": condition = text
            // The fraction of columns that have a value. Only 1 is supported.
            case "row-population" where try RatioDistribution(text) == .all: continue
            default: throw BenchError("\"\(key): \(text)\" under insert is not supported.")
            }
        }
    }

    private mutating func addQuery(_ name: String, _ value: YAMLValue) throws(BenchError) {
        var text: String?
        var isMultiRow = true
        for (key, part) in try ProfileYAML.entries(value, of: name) {
            switch key {
            case "cql": text = try ProfileYAML.text(part, key)
            case "fields":
                let fields: String = try ProfileYAML.text(part, key).lowercased()
                guard fields == "samerow" || fields == "multirow" else {
                    throw BenchError("The fields of the query \(name) must be samerow or multirow, not \"\(fields)\".")
                }
                isMultiRow = fields == "multirow"
            default: throw BenchError("The query \(name) has the unknown key \"\(key)\": use cql or fields.")
            }
        }
        guard let text else { throw BenchError("The query \(name) has no cql.") }
        queries.append(Query(name: name.lowercased(), text: text, isMultiRow: isMultiRow))
    }

    private mutating func addRangeQuery(_ name: String, _ value: YAMLValue) throws(BenchError) {
        var (columns, pageSize): (String, Int) = ("*", 5_000)
        for (key, part) in try ProfileYAML.entries(value, of: name) {
            let text: String = try ProfileYAML.text(part, key)
            switch key {
            case "columns": columns = text
            case "page_size":
                guard let size = Int(text), (1...1_000_000).contains(size) else {
                    throw BenchError("The page_size of \(name) must be from 1 to 1000000, not \(text).")
                }
                pageSize = size
            default: throw BenchError("The query \(name) has the unknown key \"\(key)\": use columns or page_size.")
            }
        }
        rangeQueries.append(RangeQuery(name: name.lowercased(), columns: columns, pageSize: pageSize))
    }

    /// Overrides the profile's insert settings with those from the command line.
    package mutating func replaceInsert(type: String?, partitions: String?, rows: String?) throws(BenchError) {
        if let type { insert.type = try ProfileYAML.batchType(type) }
        if let partitions { insert.partitions = try ValueDistribution(partitions) }
        if let rows { insert.rows = try RatioDistribution(rows) }
    }
}

/// Converts a profile's YAML values to the expected types.
private enum ProfileYAML {
    static func entries(_ value: YAMLValue, of name: String) throws(BenchError) -> [(String, YAMLValue)] {
        switch value {
        case .mapping(let entries):
            var found: [(String, YAMLValue)] = []
            for entry in entries { found.append((try text(entry.key, name), entry.value)) }
            return found
        case .scalar where value.text == nil: return []
        default: throw BenchError("In the profile, \(name) must be a mapping.")
        }
    }

    static func list(_ value: YAMLValue, _ name: String) throws(BenchError) -> [YAMLValue] {
        switch value {
        case .list(let parts): return parts
        case .scalar where value.text == nil: return []
        default: throw BenchError("In the profile, \(name) must be a list.")
        }
    }

    static func text(_ value: YAMLValue, _ name: String) throws(BenchError) -> String {
        guard let text = value.text else { throw BenchError("In the profile, \(name) has no value.") }
        return text
    }

    static func batchType(_ name: String) throws(BenchError) -> BatchType {
        switch name.lowercased() {
        case "logged": return .logged
        case "unlogged": return .unlogged
        case "counter": return .counter
        default: throw BenchError("\"\(name)\" is not a batch type: use LOGGED, UNLOGGED or COUNTER.")
        }
    }
}
