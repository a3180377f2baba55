/// A list, or a view of an array or of part of another list.
final class ListObject: CollectionObject {
    enum Storage {
        case own
        case array(ArrayObject)
        case sublist(ListObject, offset: Int)
    }

    private let storage: Storage
    /// For a view, the handle of the underlying array or list.
    private let source: Value
    private let viewDepth: Int
    private let isModifiable: Bool
    private var items: [Value] = []
    private var length: Int
    private var peakCount: Int = 0
    /// For a sublist: the version of its parent that it is valid for.
    private var ownVersion: Int = 0

    init(_ type: JavaClass = .arrayList, _ items: [Value], isModifiable: Bool = true) {
        (storage, source, viewDepth) = (.own, .null, 0)
        (self.items, length, peakCount) = (items, items.count, items.count)
        self.isModifiable = isModifiable
        super.init(type)
    }

    init(viewing storage: Storage, source: Value, count: Int) throws {
        var depth: Int = 0
        if case .sublist(let parent, _) = storage { (depth, ownVersion) = (parent.viewDepth + 1, parent.version) }
        guard depth <= JavaLimits.maximumValueDepth else {
            throw Machine.exceeded(JavaLimits.maximumValueDepth, "levels of nesting")
        }
        (self.storage, self.source, viewDepth, length, isModifiable) = (storage, source, depth, count, true)
        super.init(.list)
    }

    override var byteCount: Int { 64 + 8 * peakCount }
    override var references: [Value] { source == .null ? items : [source] }
    override var count: Int { length }
    override var version: Int { ownVersion }

    override func elements(on machine: Machine) throws -> [Value] {
        try machine.spend(length * (1 + viewDepth))
        try checkParent()
        return try (0..<length).map(element)
    }

    override func contains(_ value: Value, on machine: Machine) throws -> Bool {
        try firstIndex(of: value, on: machine) != nil
    }

    override func add(_ value: Value, on machine: Machine) throws -> Bool {
        try replace(length..<length, with: [value], on: machine)
        return true
    }

    override func clear(on machine: Machine) throws { try replace(0..<length, with: [], on: machine) }

    func firstIndex(of value: Value, on machine: Machine) throws -> Int? {
        try (0..<length).first { index in
            try machine.spend(viewDepth)
            return try machine.areEqual(value, element(index))
        }
    }

    func element(_ index: Int) throws -> Value {
        if case .array(let array) = storage { return try array.element(index) }
        try Raised.check(index: index, count: length, .indexOutOfBounds)
        guard case .sublist(let parent, let offset) = storage else { return items[index] }
        try checkParent()
        return try parent.element(offset + index)
    }

    func store(_ value: Value, at index: Int, on machine: Machine) throws {
        guard isModifiable else { throw Raised(.unsupportedOperation) }
        try machine.spend(1 + viewDepth)
        _ = try element(index)
        switch storage {
        case .own: items[index] = value
        case .array(let array): try array.store(value, at: index, on: machine)
        case .sublist(let parent, let offset): try parent.store(value, at: offset + index, on: machine)
        }
    }

    /// Makes a structural modification.
    func replace(_ range: Range<Int>, with values: [Value], on machine: Machine) throws {
        guard isModifiable else { throw Raised(.unsupportedOperation) }
        if case .array = storage { throw Raised(.unsupportedOperation) }
        _ = try Raised.range(range.lowerBound, range.upperBound, count: length, .indexOutOfBounds)
        try machine.spend(6 + (length - range.upperBound) / 32)
        if case .sublist(let parent, let offset) = storage {
            try checkParent()
            try parent.replace(range.lowerBound + offset..<range.upperBound + offset, with: values, on: machine)
        } else {
            try machine.reserve(byteCount: 8 * values.count)
            items.replaceSubrange(range, with: values)
            peakCount = max(peakCount, items.count)
        }
        length += values.count - range.count
        ownVersion += 1
    }

    private func checkParent() throws {
        if case .sublist(let parent, _) = storage, parent.version != ownVersion {
            throw Raised(.concurrentModification)
        }
    }
}
