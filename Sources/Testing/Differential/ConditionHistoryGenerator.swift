import Primitives
import ReferenceModel

/// Generates a history that sends the same conditions and arithmetic as conditional writes and as transactions.
struct ConditionHistoryGenerator {
    private static let roundCount: Int = 20
    /// Each numeric type, with the other types whose values can be added to it.
    private static let numericTypes: [(type: ModelType, operands: [ModelType])] = [
        (.tinyint, []), (.smallint, [.tinyint]), (.int, [.tinyint, .smallint]), (.bigint, [.tinyint, .smallint, .int]),
        (.varint, [.tinyint, .smallint, .int, .bigint]), (.float, [.tinyint, .smallint, .int]),
        (.double, [.tinyint, .smallint, .int, .bigint, .float]),
        (.decimal, [.tinyint, .smallint, .int, .bigint, .varint, .float, .double]),
    ]

    private var pools: ValuePools
    private let key = ModelColumn("k", .int, .partitionKey)
    /// What a write changes if only its condition matters.
    private let mark = ModelColumn("mark", .int, .regular)
    private let sources: [ModelColumn] = numericTypes.map { ModelColumn("a_\($0.type.name)", $0.type, .regular) }
    private let targets: [ModelColumn] = numericTypes.map { ModelColumn("b_\($0.type.name)", $0.type, .regular) }
    /// Integers that a float or a double would round. Each value exceeds its base by 1 to 99.
    private let largeSources: [(column: ModelColumn, base: Int64)] = [
        (ModelColumn("large_int", .int, .regular), 1_700_000_000),
        (ModelColumn("large_bigint", .bigint, .regular), 1_700_000_000_000_000_000),
    ]
    private var compared: [ModelColumn] = []
    /// The row of the current round.
    private var row: [ModelRelation] = []
    private var statements: [ModelStatement] = []

    init(seed: UInt64) {
        self.pools = ValuePools(SeededGenerator(seed: seed))
    }

    mutating func history() -> History {
        let scalars: [ModelType] = ConditionHistoryGenerator.numericTypes.map(\.type) + [.text, .blob, .boolean]
        let parts: [ModelType] = (0..<4).map { _ in pools.pick([.int, .text, .varint, .double, .blob]) }
        let collections: [ModelType] = [.list(parts[0]), .set(parts[1]), .map(parts[2], parts[3])]
        let types: [ModelType] = collections + collections.map(ModelType.frozen) + pools.some(of: scalars, atMost: 3)
        compared = types.enumerated().map { ModelColumn("v\($0.offset)", $0.element, .regular) }
        for column in compared { pools.fill(column, count: 4) }
        for _ in 0..<ConditionHistoryGenerator.roundCount {
            row = [.compare(key, .equal, pools.part(.int))]
            addConditions()
            addArithmetic()
        }
        let numbers: [ModelColumn] = sources + largeSources.map(\.column) + targets
        return History(
            table: ModelTable(columns: [key, mark] + numbers + compared), hasRisingTimestamps: true,
            hasViews: false, searchColumns: [], events: statements.map(History.Event.statement))
    }

    // MARK: Conditions

    private mutating func addConditions() {
        var write = ModelWrite(pools.random.oneIn(8) ? .delete : .insert, key: row)
        if write.verb == .insert {
            write.changes = compared.map { ($0, .assign(pools.random.oneIn(3) ? nil : pools.value(of: $0))) }
        }
        statements.append(.write(write))
        for column in pools.some(of: compared, atMost: 4) {
            let condition: ModelCondition = condition(on: column)
            for isTransaction in pools.pick([[false, true], [true, false]]) {
                test(condition, isTransaction: isTransaction)
            }
        }
    }

    private mutating func condition(on column: ModelColumn) -> ModelCondition {
        var type: ModelType = column.type
        if case .frozen(let inner) = type { type = inner }
        switch (type, pools.random.below(6)) {
        case (.list(let element), 0), (.set(let element), 0), (.map(_, let element), 0):
            return ModelCondition(column, check: .contains(pools.part(element)))
        case (.map(let key, _), 1): return ModelCondition(column, check: .containsKey(pools.part(key)))
        case (.list(let element), 2):
            return ModelCondition(column, key: .int(pools.pick([0, 1, 2])), check: comparison { $0.part(element) })
        case (.map(let key, let value), 2):
            return ModelCondition(column, key: pools.part(key), check: comparison { $0.part(value) })
        default: return ModelCondition(column, check: comparison { $0.value(of: column) })
        }
    }

    private mutating func comparison(with draw: (inout ValuePools) -> ModelValue) -> ModelCondition.Check {
        let operands: [ModelValue?] = (0..<3).map { _ in pools.random.oneIn(5) ? nil : draw(&pools) }
        return switch pools.random.below(4) {
        case 0: .compare(.equal, operands[0])
        case 1: .differs(operands[0])
        case 2: .among(Array(operands.prefix(pools.random.below(4))))
        default: .compare(pools.pick(ModelOperator.allCases), draw(&pools))
        }
    }

    private mutating func test(_ condition: ModelCondition, isTransaction: Bool) {
        update(mark, by: .assign(.int(Int32(statements.count))), if: .column(condition), isTransaction: isTransaction)
    }

    private mutating func update(
        _ column: ModelColumn, by change: ModelChange, if condition: ModelWrite.Condition, isTransaction: Bool
    ) {
        var write = ModelWrite(.update, key: row)
        write.changes = [(column, change)]
        write.condition = condition
        write.isTransaction = isTransaction
        var query = ModelQuery()
        query.relations = row
        query.selectors = [.column(column)]
        statements += [.write(write), .select(query)]
    }

    // MARK: Arithmetic

    private mutating func addArithmetic() {
        let index: Int = pools.random.below(targets.count)
        let target: ModelColumn = targets[index]
        // Large products overflow an int. Small ones are exact in a float.
        let isLarge: Bool = !target.type.isFloatingPoint && !pools.random.oneIn(3)
        let types: [ModelType] = ConditionHistoryGenerator.numericTypes[index].operands + [target.type]
        let operands: [ModelColumn] = sources.filter {
            types.contains($0.type) && !(isLarge && $0.type.isFloatingPoint)
        }
        var insert = ModelWrite(.insert, key: row)
        insert.changes = (operands + [target]).map { ($0, .assign(number(of: $0.type, isLarge: isLarge))) }
        for (column, base) in largeSources {
            let value: Int64 = base + Int64(1 + pools.random.below(99))
            insert.changes.append((column, .assign(column.type == .int ? .int(Int32(value)) : .bigint(value))))
        }
        statements.append(.write(insert))
        let mayWrap: Bool = target.type == .tinyint || isLarge && [.smallint, .int].contains(target.type)
        for columns in [[], operands, operands] {
            let use: ModelSum.Use = pools.pick(ModelSum.Use.allCases)
            let sum: ModelSum = sum(of: columns, for: target.type, use: use, isLarge: isLarge)
            for isTransaction in columns.isEmpty ? [false, true] : [true] {
                update(target, by: .compute(use, sum), if: .exists, isTransaction: isTransaction)
                guard use == .assigned, !mayWrap else { continue }
                let check: ModelCondition.Check = .sum(pools.pick(ModelOperator.allCases), sum)
                test(ModelCondition(target, check: check), isTransaction: isTransaction)
            }
        }
    }

    private mutating func sum(of columns: [ModelColumn], for type: ModelType, use: ModelSum.Use, isLarge: Bool)
        -> ModelSum
    {
        let count: Int = pools.pick([1, 2, 3])
        var products: [ModelSum.Product] = []
        for index in 0..<count {
            // A column alone needs CAST if its conversion can round.
            let factorCount: Int = count == 1 && use == .assigned ? 2 : pools.pick([1, 2, 2])
            let factors: [ModelSum.Factor] = (0..<factorCount).map { _ in
                columns.isEmpty || pools.random.oneIn(3)
                    ? .constant(number(of: type, isLarge: isLarge)) : factor(like: pools.pick(columns))
            }
            let isSubtracted: Bool = (index > 0 || use == .continued) && pools.random.oneIn(2)
            products.append(ModelSum.Product(isSubtracted: isSubtracted, factors: factors))
        }
        return ModelSum(products)
    }

    /// Returns the column, or an operation that reduces a large integer of its type to between 1 and 99 in magnitude.
    private mutating func factor(like column: ModelColumn) -> ModelSum.Factor {
        guard let large = largeSources.first(where: { $0.column.type == column.type }) else { return .column(column) }
        let sign: Int64 = pools.pick([1, -1])
        return switch pools.random.below(5) {
        case 0: .integer(large.column, .subtract, large.base)
        case 1: .integer(large.column, .remainder, sign * 100)
        case 2: .integer(large.column, .divide, sign * large.base / 100 * Int64(2 + pools.random.below(98)))
        default: .column(column)
        }
    }

    /// Never returns a floating-point zero, whose products have a sign.
    private mutating func number(of type: ModelType, isLarge: Bool) -> ModelValue {
        var hundredths: Int = 100 * (1 + pools.random.below(isLarge ? 1_000_000 : 99))
        if type.isFloatingPoint { hundredths += pools.pick([0, 25, 50]) }
        if type == .decimal { hundredths += pools.pick([0, 10, 7, 99]) }
        let units: Int64 = Int64(hundredths) * (ModelValue.unitsPerOne / 100)
        return ModelValue(units: pools.random.oneIn(4) ? -units : units, as: type)
    }
}

extension ModelType {
    fileprivate var isFloatingPoint: Bool { self == .float || self == .double }
}
