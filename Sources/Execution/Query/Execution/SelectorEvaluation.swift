import CQL
import Primitives

/// Evaluates selectors other than plain columns.
package enum SelectorEvaluation {
    /// Evaluates a selector for the current row. `aggregates` holds the results of finished aggregates.
    static func value(
        _ selector: CompiledSelector, _ position: CurrentPosition, _ bindings: Bindings, _ aggregates: [[UInt8]?],
        within outer: ValueBudget = ValueBudget()
    ) throws -> [UInt8]? {
        switch selector {
        case .column(let column): return try position.array(column, bindings.meter)
        case .cellTimes(let times):
            // The cells of a collection are found by walking the row.
            if times.column.isMultiCell {
                try bindings.meter.add(position.regulars.rowBytes.count + position.statics.rowBytes.count)
            }
            return try times.value(position, bindings)
        case .term(let expression): return try expression.evaluate(bindings).bytes
        case .call(let function, let arguments):
            var values: [[UInt8]?] = []
            values.reserveCapacity(arguments.count)
            var budget: ValueBudget = outer.nested
            for argument in arguments {
                let part: [UInt8]? = try value(argument, position, bindings, aggregates, within: budget)
                if part == nil { try checkSet(argument, of: function, bindings) }
                try budget.add(part, of: function, in: bindings.resultMemory)
                values.append(part)
            }
            return try function.call(values, bindings)
        case .aggregate(let index): return aggregates[index]
        }
    }

    /// Appends the value of a selector as the protocol's [bytes], without a copy where possible.
    static func write(
        _ selector: CompiledSelector, _ position: CurrentPosition, _ bindings: Bindings, to writer: inout ByteWriter
    ) throws {
        switch selector {
        case .column(let column): try position.write(column, to: &writer)
        case .cellTimes(let times) where times.steps.isEmpty && !times.column.isMultiCell:
            times.write(position, bindings, to: &writer)
        default: SelectRun.write(try value(selector, position, bindings, []), to: &writer)
        }
    }

    /// Substitutes one row's values for the selector's columns, so that only aggregates remain to be evaluated.
    static func fixed(
        _ selector: CompiledSelector, _ position: CurrentPosition, _ bindings: Bindings, _ budget: inout ValueBudget
    ) throws -> CompiledSelector {
        switch selector {
        case .column, .cellTimes:
            return .term(.constant(try budget.keep(value(selector, position, bindings, []), bindings)))
        case .term, .aggregate: return selector
        case .call(let function, let arguments):
            var fixedArguments: [CompiledSelector] = []
            for argument in arguments { fixedArguments.append(try fixed(argument, position, bindings, &budget)) }
            return .call(function, fixedArguments)
        }
    }

    /// Evaluates a selector for a group. Any remaining columns are null.
    static func value(
        _ selector: CompiledSelector, _ bindings: Bindings, aggregates: [[UInt8]?],
        within outer: ValueBudget = ValueBudget()
    ) throws -> [UInt8]? {
        switch selector {
        case .column, .cellTimes: return nil
        case .term(let expression): return try expression.evaluate(bindings).bytes
        case .call(let function, let arguments):
            var values: [[UInt8]?] = []
            values.reserveCapacity(arguments.count)
            var budget: ValueBudget = outer.nested
            for argument in arguments {
                let part: [UInt8]? = try value(argument, bindings, aggregates: aggregates, within: budget)
                if part == nil { try checkSet(argument, of: function, bindings) }
                try budget.add(part, of: function, in: bindings.resultMemory)
                values.append(part)
            }
            return try function.call(values, bindings)
        case .aggregate(let index): return aggregates[index]
        }
    }

    /// Rejects an unset argument, which is not the same as null.
    private static func checkSet(
        _ argument: CompiledSelector, of function: ScalarFunction, _ bindings: Bindings
    ) throws(CQLError) {
        guard case .term(let expression) = argument, try expression.evaluate(bindings) == .unset else { return }
        throw .invalid(message: "Invalid unset value for argument in call to function \(function.shortName)")
    }

    package static func bigint(_ value: Int64) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian) { [UInt8]($0) }
    }

    static func int(_ value: Int32) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian) { [UInt8]($0) }
    }
}
