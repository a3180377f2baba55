import CQL
import DataModel

/// Calls to a name that has user-defined functions or aggregates among its overloads.
extension SelectorCompiler {
    mutating func call(
        _ name: QualifiedName, among overloads: [UserFunction], _ selectors: [Selector]
    ) throws(CQLError) -> CompiledItem {
        let aggregateCount: Int = aggregates.count
        let operands: [Operand] = try self.operands(selectors)
        let arguments: [FunctionArgument] = operands.map(\.argument)
        var others: [ScalarFunction] = name.name == "token" ? [.token(of: table)] : []
        var native: AggregateFunction?
        if AggregateFunctions.isName(name), arguments.count == 1, let type = arguments[0].inferredType,
            let found = try? AggregateFunctions.resolve(name, argument: type)
        {
            native = found
            // Only its signature is used.
            others.append(
                ScalarFunction(found.name, [type], returns: found.returnType) { _, _ throws(CQLError) in nil })
        }
        let function: ScalarFunction = try binder.markers.functions.choose(
            name, among: overloads, others: others, arguments, receiver: nil)
        let (parts, names): ([CompiledSelector], [String]) = try bound(operands, to: function)
        let callText: String = "\(function.name)(\(names.joined(separator: ", ")))"
        userCallNames[.call(name, selectors)] = callText
        var selector: CompiledSelector = .call(function, parts)
        if let user = function.user, user.definition.isAggregate {
            guard aggregates.count == aggregateCount else { throw nestedAggregateError }
            let tuple: ScalarFunction = .construction(of: .tuple(function.argumentTypes), partCount: parts.count)
            let state: AggregateFunction = try UserAggregateState.function(
                of: user, binder.markers.functions.aggregateMemory, binder.markers.meter)
            selector = try aggregate(state, .call(tuple, parts), named: callText).selector
        } else if function.user == nil, let native {
            guard aggregates.count == aggregateCount else { throw nestedAggregateError }
            selector = try aggregate(native, comparable(parts[0], function.argumentTypes[0]), named: callText).selector
        }
        return CompiledItem(selector: selector, type: function.returnType, name: callText)
    }

    /// Sorts the sets and maps in a value that may come from a user-defined function, which returns them in Java's order.
    func comparable(_ selector: CompiledSelector, _ type: CQLType) -> CompiledSelector {
        guard !userCallNames.isEmpty, !type.parts.isEmpty, selector.userFunction != nil || selector.containsAggregate
        else { return selector }
        return .call(ScalarFunction.sorting(type), [selector])
    }

    /// Returns a selector for a set or map whose keys can be compared.
    func searchable(_ item: CompiledItem) -> CompiledSelector {
        item.type.parts[0].parts.isEmpty ? item.selector : comparable(item.selector, item.type)
    }

    /// The column name of a collection or tuple literal, in which user-defined functions show their keyspaces.
    func columnName(_ selector: Selector) -> String {
        if userCallNames.isEmpty { return selector.cqlText }
        func list(_ elements: [Selector]) -> String { elements.map(columnName).joined(separator: ", ") }
        switch selector {
        case .list(let elements): return "[\(list(elements))]"
        case .set(let elements): return "{\(list(elements))}"
        case .tuple(let elements): return "(\(list(elements)))"
        case .map(let entries):
            let pairs: [String] = entries.map { "\(columnName($0.key)): \(columnName($0.value))" }
            return "{\(pairs.joined(separator: ", "))}"
        default: return userCallNames[selector] ?? selector.cqlText
        }
    }
}

extension ScalarFunction {
    private static let sortingName: String = "sort"

    /// Sorts the sets and maps in its argument.
    static func sorting(_ type: CQLType) -> ScalarFunction {
        let validator: ValueValidator = ValueValidator(type)
        return ScalarFunction(sortingName, [type], returns: type) { arguments, _ throws(CQLError) in
            guard let value = arguments[0] else { return nil }
            do throws(InvalidValue) { return try validator.normal(value) } catch {
                throw .invalid(message: error.description)
            }
        }
    }

    var isSorting: Bool { name == ScalarFunction.sortingName }

    /// Whether the function compares or hashes its arguments.
    var needsSortedArguments: Bool {
        ["system.token", "system.mask_hash", "system.collection_min", "system.collection_max"].contains(name)
    }
}

extension CompiledSelector {
    /// The outermost call of a user-defined function.
    var userFunction: ScalarFunction? {
        guard case .call(let function, let arguments) = self else { return nil }
        return function.user != nil ? function : arguments.compactMap(\.userFunction).first
    }
}
