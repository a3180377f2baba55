import Primitives
import ReferenceModel

/// A small pool of values for each column of a history, so that writes collide and queries find rows.
struct ValuePools {
    var random: SeededGenerator
    private var pools: [String: [ModelValue]] = [:]

    init(_ random: SeededGenerator) {
        self.random = random
    }

    mutating func pick<Choice>(_ choices: [Choice]) -> Choice { choices[random.below(choices.count)] }

    /// Returns between 1 and `atMost` distinct choices, or none if `choices` is empty.
    mutating func some<Choice>(of choices: [Choice], atMost: Int) -> [Choice] {
        var rest: [Choice] = choices
        return (0..<min(choices.count, 1 + random.below(atMost))).map { _ in rest.remove(at: random.below(rest.count)) }
    }

    /// Generates the values of a new column: at most `count` for the column or for each part of a collection.
    mutating func fill(_ column: ModelColumn, count: Int) {
        var values: [ModelValue] = (0..<count).map { _ in draw(column.type) }
        // A partition key of one column cannot be empty.
        if column.kind == .partitionKey {
            values = values.map { $0.bytes.isEmpty ? ValuePools.nonemptySubstitute($0) : $0 }
        }
        pools[column.name] = values
    }

    mutating func fill(_ column: ModelColumn, with values: [ModelValue]) { pools[column.name] = values }

    mutating func value(of column: ModelColumn) -> ModelValue { pick(pools[column.name] ?? []) }

    /// An element of a list or set, or a key or value of a map.
    mutating func part(_ type: ModelType) -> ModelValue { draw(type, among: 4) }

    mutating func draw(_ type: ModelType, among count: Int = 40) -> ModelValue {
        let index: Int = random.below(count)
        func choose<Choice>(_ special: [Choice], else other: Choice) -> Choice {
            index < 2 * special.count && index % 2 == 0 ? special[index / 2] : other
        }
        switch type {
        case .int: return .int(choose([0, -1, .max, .min, 256], else: Int32(index)))
        case .bigint: return .bigint(choose([-1, 0, .max, .min + 1], else: Int64(index)))
        case .tinyint, .smallint, .float, .decimal:
            return ModelValue(units: Int64(index - 10) * ModelValue.unitsPerOne / 2, as: type)
        case .counter: return .bigint(Int64(index - 10))
        case .varint: return .varint(choose([128, -129, 0, -1, 1 << 40], else: Int64(index)))
        case .double: return .double(choose([0.0, -0.0, -.infinity, .infinity, -1.5], else: Double(index)).bitPattern)
        case .boolean: return .boolean(index % 2 == 0)
        case .text:
            let special: [String] = ["\u{E9}", "e\u{301}", "", "A", "it's", "a", String(repeating: "x", count: 700)]
            return .text(Array(choose(special, else: "a\(index)").utf8))
        case .blob: return .blob(choose([[0], [0, 0], [], [0xFF], [0, 0xFF], [0xFF, 0]], else: [UInt8(index)]))
        case .list(let element): return .list((0..<random.below(4)).map { _ in part(element) })
        case .set(let element): return .set(Set((0..<random.below(4)).map { _ in part(element) }).sorted())
        case .map(let key, let value): return .map(draw(.set(key)).elements.flatMap { [$0, part(value)] })
        case .frozen(let inner): return draw(inner)
        }
    }

    private static func nonemptySubstitute(_ value: ModelValue) -> ModelValue {
        if case .text = value { return .text([0x7A]) }
        return .blob([0x7A])
    }
}
