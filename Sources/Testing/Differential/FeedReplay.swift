import CQL
import Driver
import ReferenceModel
import SimulatedHost
import Simulation

/// A copy of the table that gets its rows and truncations only from the `key` and `details` of the change feed.
struct FeedReplay {
    enum Failure: Error {
        case unknownOperation, unknownColumn, malformedValue, missingTimestamp, wrongSchemaEvents, neverCaughtUp
    }

    private(set) var copy: ReferenceModel
    private var position: String
    private var ids: Set<String> = []
    /// The columns whose addition or removal the feed has yet to report, in order.
    private var alteredColumns: [String] = []

    /// Longer than all periods of a history.
    static let option: String = "cdc = {'ttl': \(100 * ReferenceModel.periodSeconds)}"
    private static let readLimit: Int = 5_000

    /// Starts with the schema and the time of a model, without its rows.
    init(like model: ReferenceModel, from position: String) {
        (copy, self.position) = (model, position)
        _ = copy.execute(.truncate)
    }

    /// Selects all values, and the timestamp and TTL of each single cell.
    var scan: ModelQuery {
        let columns: [ModelColumn] = copy.table.wildcard
        var query: ModelQuery = ModelQuery()
        query.selectors = columns.map(ModelSelector.column)
        for column in columns where !column.isKey && !column.type.isMultiCell && column.type != .counter {
            query.selectors += [.writeTime(column), .timeToLive(column)]
        }
        return query
    }

    mutating func advancePeriod() { copy.advancePeriod() }

    /// Applies schema changes immediately, because the feed presents even older changes with the current columns.
    mutating func followSchema(_ statement: ModelStatement) {
        switch statement {
        case .addColumn(let column), .dropColumn(let column, _):
            _ = copy.execute(statement)
            alteredColumns.append(column.name)
        default: break
        }
    }

    mutating func catchUp(on connection: CQLConnection, _ route: Script.Route) async throws {
        let limit: String = route.pageSize.map { " LIMIT \($0)" } ?? ""
        var options: QueryOptions = QueryOptions(consistency: route.consistency)
        options.pageSize = nil
        for _ in 0..<FeedReplay.readLimit {
            let text: String = "SELECT \(ObservedChange.columns) FROM changes(t) WHERE position = '\(position)'\(limit)"
            let rows: [ObservedChange] = try await connection.query(text, options: options).rows.map {
                ObservedChange($0)
            }
            for row in rows {
                position = row.position
                if row.operation != "progress", ids.insert(row.id).inserted { try apply(row) }
            }
            guard rows.last?.isCaughtUp == true else { continue }
            guard alteredColumns.isEmpty else { throw Failure.wrongSchemaEvents }
            return
        }
        throw Failure.neverCaughtUp
    }

    private mutating func apply(_ row: ObservedChange) throws {
        switch row.operation {
        case "truncate": _ = copy.execute(.truncate)
        case "schema":
            let text: String = row.details["statement"].text ?? ""
            guard text.contains(" ADD ") || text.contains(" DROP ") else { return }
            guard !alteredColumns.isEmpty, text.contains(alteredColumns.removeFirst()) else {
                throw Failure.wrongSchemaEvents
            }
        default:
            let key: [ModelValue] = try values(of: copy.table.partitionKey, in: row.key)
            let clustering: [ModelValue] = try values(of: copy.table.clustering, in: row.key)
            for change in try changes(in: row, clustering) { copy.replay(change, at: key, clustering) }
        }
    }

    private func changes(in row: ObservedChange, _ clustering: [ModelValue]) throws -> [ModelFeedChange] {
        let details: FeedJSON = row.details
        var (start, end): (ModelFeedChange.Bound, ModelFeedChange.Bound) = ((clustering, true), (clustering, true))
        switch row.operation {
        case "insert", "update", "snapshot":
            let marker: [ModelFeedChange] = details["timestamp"].isNull ? [] : [.marker(try times(details))]
            let expired: [ModelFeedChange] = details["expired"].integer.map { [.marker(($0, 0))] } ?? []
            return try marker + expired + details["cells"].elements.map(cell)
        case "partition_delete": return [.partitionDeletion(timestamp: try times(details).timestamp)]
        case "range_delete": (start, end) = (try bound(details["start"]), try bound(details["end"]))
        case "delete": break
        default: throw Failure.unknownOperation
        }
        return [.rangeDeletion(start: start, end: end, timestamp: try times(details).timestamp)]
    }

    private func cell(_ json: FeedJSON) throws -> ModelFeedChange {
        let name: String? = json["column"].text
        guard let column = copy.table.columns.first(where: { $0.name == name }) else { throw Failure.unknownColumn }
        let (elementType, valueType): (ModelType, ModelType?)
        switch column.type {
        case .list(let type): (elementType, valueType) = (.text, type)
        case .set(let type): (elementType, valueType) = (type, nil)
        case .map(let key, let type): (elementType, valueType) = (key, type)
        default: (elementType, valueType) = (.text, column.type)
        }
        let element: ModelValue? = json["element"].isNull ? nil : try value(json["element"], as: elementType)
        if json["deleted"].isTrue { return .cell(column, element: element, value: nil, try times(json)) }
        let written: ModelValue = try valueType.map { try value(json["value"], as: $0) } ?? .blob([])
        return .cell(column, element: element, value: written, try times(json))
    }

    private func times(_ json: FeedJSON) throws -> ModelFeedChange.Times {
        guard let timestamp = json["timestamp"].integer else { throw Failure.missingTimestamp }
        guard let expires = json["expires"].integer else { return (timestamp, .max) }
        return (timestamp, Int(expires - SimulatedTime.startMicroseconds / 1_000_000) / ReferenceModel.periodSeconds)
    }

    private func bound(_ json: FeedJSON) throws -> ModelFeedChange.Bound {
        (try values(of: copy.table.clustering, in: json["key"]), json["inclusive"].isTrue)
    }

    private func values(of columns: [ModelColumn], in key: FeedJSON) throws -> [ModelValue] {
        try columns.filter { !key[$0.name].isNull }.map { try value(key[$0.name], as: $0.type) }
    }

    private func value(_ json: FeedJSON, as type: ModelType) throws -> ModelValue {
        switch type {
        case .frozen(let inner): try value(json, as: inner)
        case .list(let element): .list(try json.elements.map { try value($0, as: element) })
        case .set(let element): .set(try json.elements.map { try value($0, as: element) })
        case .map(let key, let element):
            .map(try json.members.flatMap { [try scalar($0.name, as: key), try value($0.value, as: element)] })
        default: try scalar(json.text, as: type)
        }
    }

    private func scalar(_ text: String?, as type: ModelType) throws -> ModelValue {
        guard let text else { throw Failure.malformedValue }
        let value: ModelValue?
        switch type {
        case .int: value = Int32(text).map(ModelValue.int)
        case .bigint, .counter: value = Int64(text).map(ModelValue.bigint)
        case .varint: value = Int64(text).map(ModelValue.varint)
        case .double: value = Double(text).map { .double($0.bitPattern) }
        case .boolean: value = Bool(text).map(ModelValue.boolean)
        case .blob:
            let digitOffsets: StrideTo<Int> = stride(from: 2, to: text.count, by: 2)
            value = .blob(digitOffsets.compactMap { UInt8(text.dropFirst($0).prefix(2), radix: 16) })
        default: value = .text(Array(text.utf8))
        }
        guard let value else { throw Failure.malformedValue }
        return value
    }
}
