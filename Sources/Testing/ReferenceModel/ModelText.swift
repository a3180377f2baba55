/// Renders statements as CQL, with literals or with bind markers.
package struct ModelText {
    /// The values of the bind markers so far.
    package private(set) var values: [ModelValue?] = []
    private let usesMarkers: Bool

    package init(usesMarkers: Bool) {
        self.usesMarkers = usesMarkers
    }

    /// CREATE TABLE, with further options joined by AND.
    package static func definition(of table: ModelTable, options: [String]) -> String {
        "CREATE TABLE t (\(commaSeparated(table.columns.map(definition))), \(primaryKey(of: table)))"
            + with(options, of: table)
    }

    private static func definition(of view: ModelView) -> String {
        var literals: ModelText = ModelText(usesMarkers: false)
        let restricted: [String] = view.restrictions.flatMap(\.columns).map(\.name)
        let predicates: [String] =
            view.table.columns.filter { $0.isKey && !restricted.contains($0.name) }.map { "\($0.name) IS NOT NULL" }
            + view.restrictions.map { literals.text(of: $0) }
        return "CREATE MATERIALIZED VIEW \(view.name) AS SELECT \(names(view.table.columns)) FROM t "
            + "WHERE \(predicates.joined(separator: " AND ")) \(primaryKey(of: view.table))" + with([], of: view.table)
    }

    private static func primaryKey(of table: ModelTable) -> String {
        "PRIMARY KEY (\(commaSeparated(["(\(names(table.partitionKey)))"] + table.clustering.map(\.name))))"
    }

    private static func with(_ options: [String], of table: ModelTable) -> String {
        let order: [String] = table.clustering.map { "\($0.name) \($0.kind == .descending ? "DESC" : "ASC")" }
        let all: [String] = (order.isEmpty ? [] : ["CLUSTERING ORDER BY (\(commaSeparated(order)))"]) + options
        return all.isEmpty ? "" : " WITH " + all.joined(separator: " AND ")
    }

    package mutating func text(of statement: ModelStatement) -> String {
        switch statement {
        case .write(let write): write.isTransaction ? transaction(of: write) : text(of: write)
        case .batch(let writes, let kind): "BEGIN \(kind) \(writes.map { text(of: $0) + "; " }.joined())APPLY BATCH"
        case .select(let query): text(of: query)
        case .addColumn(let column): "ALTER TABLE t ADD \(ModelText.definition(column))"
        case .dropColumn(let column, let timestamp):
            "ALTER TABLE t DROP \(column.name)" + (timestamp.map { " USING TIMESTAMP \($0)" } ?? "")
        case .defaultTTLPeriods(let periods):
            "ALTER TABLE t WITH default_time_to_live = \(periods * ReferenceModel.periodSeconds)"
        case .createView(let view): ModelText.definition(of: view)
        case .truncate: "TRUNCATE t"
        }
    }

    // Parts are rendered in text order, so that the values match the order of the markers.
    private mutating func text(of write: ModelWrite) -> String {
        var text: String
        let columns: [ModelColumn] = write.changes.map(\.column)
        switch write.verb {
        case .insert:
            var terms: [String] = []
            for case .compare(_, _, let value) in write.key { terms.append(term(value)) }
            for case .assign(let value) in write.changes.map(\.change) { terms.append(term(value)) }
            text = "INSERT INTO t (\(ModelText.names(write.key.flatMap(\.columns) + columns)))"
            text += " VALUES (\(ModelText.commaSeparated(terms)))" + condition(of: write)
            return text + using(write)
        case .update:
            text = "UPDATE t" + using(write)
            text += " SET " + ModelText.commaSeparated(write.changes.map { assignment($0.column.name, $0.change) })
        case .delete:
            text = "DELETE \(columns.isEmpty ? "" : ModelText.names(columns) + " ")FROM t" + using(write)
        }
        text += clause(write.key)
        return text + condition(of: write)
    }

    private mutating func transaction(of write: ModelWrite) -> String {
        var text: String = "BEGIN TRANSACTION LET x = (SELECT * FROM t\(clause(write.key))); SELECT branch(); IF "
        switch write.condition {
        case nil, .exists: text += "x IS NOT NULL"
        case .notExists: text += "x IS NULL"
        case .holds(let relation): text += "x." + self.text(of: relation)
        case .column(let condition): text += "x." + self.text(of: condition)
        }
        var plain: ModelWrite = write
        plain.condition = nil
        return text + " THEN \(self.text(of: plain)); END IF COMMIT TRANSACTION"
    }

    private mutating func using(_ write: ModelWrite) -> String {
        var parts: [String] = []
        if let timestamp = write.timestamp { parts.append("TIMESTAMP " + term(.bigint(timestamp))) }
        if let periods = write.ttlPeriods {
            parts.append("TTL " + term(.int(Int32(periods * ReferenceModel.periodSeconds))))
        }
        return parts.isEmpty ? "" : " USING " + parts.joined(separator: " AND ")
    }

    private mutating func assignment(_ name: String, _ change: ModelChange) -> String {
        switch change {
        case .assign(let value): "\(name) = \(term(value))"
        case .compute(.assigned, let sum): "\(name) = \(text(of: sum))"
        case .compute(.added, let sum): "\(name) += \(text(of: sum))"
        case .compute(.subtracted, let sum): "\(name) -= \(text(of: sum))"
        case .compute(.continued, let sum): "\(name) = \(text(of: sum, after: name))"
        case .delete: "\(name) = null"
        case .add(let value): "\(name) = \(name) + \(term(value))"
        case .prepend(let value): "\(name) = \(term(value)) + \(name)"
        case .remove(let value): "\(name) = \(name) - \(term(value))"
        case .put(let key, let value): "\(name)[\(term(key))] = \(term(value))"
        }
    }

    private mutating func condition(of write: ModelWrite) -> String {
        switch write.condition {
        case nil: ""
        case .exists: " IF EXISTS"
        case .notExists: " IF NOT EXISTS"
        case .holds(let relation): " IF " + text(of: relation)
        case .column(let condition): " IF " + text(of: condition)
        }
    }

    private mutating func text(of condition: ModelCondition) -> String {
        let subject: String = condition.column.name + (condition.key.map { "[\(term($0))]" } ?? "")
        return switch condition.check {
        case .compare(let comparison, let value): "\(subject) \(comparison.rawValue) \(term(value))"
        case .differs(let value): "\(subject) != \(term(value))"
        case .among(let values): "\(subject) IN (\(ModelText.commaSeparated(values.map { term($0) })))"
        case .contains(let value): "\(subject) CONTAINS \(term(value))"
        case .containsKey(let key): "\(subject) CONTAINS KEY \(term(key))"
        case .sum(let comparison, let sum): "\(subject) \(comparison.rawValue) \(text(of: sum))"
        }
    }

    private mutating func text(of sum: ModelSum, after start: String = "") -> String {
        var text: String = start
        for product in sum.products {
            if product.isSubtracted || !text.isEmpty { text += product.isSubtracted ? " - " : " + " }
            let factors: [String] = product.factors.map { factor in
                switch factor {
                case .column(let column): "x." + column.name
                case .constant(let value): term(value)
                case .integer(let column, let operation, let literal):
                    "(x.\(column.name) \(operation.rawValue) \(literal))"
                }
            }
            text += factors.joined(separator: " * ")
        }
        return text
    }

    private mutating func text(of query: ModelQuery) -> String {
        let selectors: String =
            query.selectors.isEmpty ? "*" : ModelText.commaSeparated(query.selectors.map(ModelText.text))
        var text: String = "SELECT \(query.isDistinct ? "DISTINCT " : "")\(selectors) FROM \(query.view?.name ?? "t")"
        text += clause(query.relations)
        if !query.groups.isEmpty { text += " GROUP BY " + ModelText.names(query.groups) }
        if let column = query.reversed {
            text += " ORDER BY \(column.name) \(column.kind == .descending ? "ASC" : "DESC")"
        }
        if let ranking = query.ranking { text += " ORDER BY " + self.text(of: ranking) }
        if let limit = query.perPartitionLimit { text += " PER PARTITION LIMIT " + term(.int(Int32(limit))) }
        if let limit = query.limit { text += " LIMIT " + term(.int(Int32(limit))) }
        if let offset = query.offset { text += " OFFSET " + term(.int(Int32(offset))) }
        return text + (query.allowsFiltering ? " ALLOW FILTERING" : "")
    }

    private mutating func text(of ranking: ModelRanking) -> String {
        switch ranking {
        case .word(let column, let word): return "\(column.name) BM25 OF \(term(word))"
        case .prefix(let column, let prefix): return "\(column.name) BM25 OF PREFIX \(term(prefix))"
        case .value(let column, let isDescending): return column.name + (isDescending ? " DESC" : "")
        case .weighted(let first, let second, let word):
            // Repeating a word multiplies its score. A power of two leaves it exact, so that rounding removes the other score.
            let repeated: ModelValue = .text(Array(repeatElement(word.bytes + [0x20], count: 64).joined()))
            return
                "\(first.name) BM25 OF \(term(repeated)) WEIGHT 524288, \(second.name) BM25 OF \(term(word)) WEIGHT 0.000001"
        }
    }

    private mutating func clause(_ relations: [ModelRelation]) -> String {
        relations.isEmpty ? "" : " WHERE " + relations.map { text(of: $0) }.joined(separator: " AND ")
    }

    private mutating func text(of relation: ModelRelation) -> String {
        let names: String = ModelText.names(relation.columns)
        return switch relation {
        case .compare(_, let comparison, let value): "\(names) \(comparison.rawValue) \(term(value))"
        case .differs(_, let value): "\(names) != \(term(value))"
        case .any(let alternatives):
            "(" + alternatives.map { $0.map { text(of: $0) }.joined(separator: " AND ") }.joined(separator: " OR ")
                + ")"
        case .among(_, let values): "\(names) IN (\(ModelText.commaSeparated(values.map { term($0) })))"
        case .tuple(_, let comparison, let values):
            "(\(names)) \(comparison.rawValue) (\(ModelText.commaSeparated(values.map { term($0) })))"
        case .token(_, let comparison, let token): "token(\(names)) \(comparison.rawValue) \(term(.bigint(token)))"
        case .contains(_, let value): "\(names) CONTAINS \(term(value))"
        case .containsKey(_, let key): "\(names) CONTAINS KEY \(term(key))"
        case .search(_, let search, let query): "\(names) : \(search.rawValue) \(term(query))"
        case .entry(_, let key, let value): "\(names)[\(term(key))] = \(term(value))"
        }
    }

    private mutating func term(_ value: ModelValue?) -> String {
        guard usesMarkers else { return value?.literal ?? "null" }
        values.append(value)
        return "?"
    }

    private static func text(of selector: ModelSelector) -> String {
        switch selector {
        case .column(let column): column.name
        case .writeTime(let column): "writetime(\(column.name))"
        case .timeToLive(let column): "ttl(\(column.name))"
        case .element(let column, let key): "\(column.name)[\(key.literal)]"
        case .count(let column): "count(\(column?.name ?? "*"))"
        case .minimum(let column): "min(\(column.name))"
        case .maximum(let column): "max(\(column.name))"
        }
    }

    private static func definition(_ column: ModelColumn) -> String {
        "\(column.name) \(column.type.name)\(column.kind == .static ? " static" : "")"
    }

    private static func names(_ columns: [ModelColumn]) -> String { commaSeparated(columns.map(\.name)) }
    private static func commaSeparated(_ parts: [String]) -> String { parts.joined(separator: ", ") }
}
