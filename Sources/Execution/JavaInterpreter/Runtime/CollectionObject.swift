/// The base class of collections. The defaults are those of an empty, unmodifiable collection.
class CollectionObject: JavaObject {
    var count: Int { 0 }
    /// Changes with each structural modification, so that iterators fail fast.
    var version: Int { 0 }

    /// A copy of the elements in iteration order.
    func elements(on machine: Machine) throws -> [Value] { [] }
    func add(_ value: Value, on machine: Machine) throws -> Bool { throw Raised(.unsupportedOperation) }
    func clear(on machine: Machine) throws { throw Raised(.unsupportedOperation) }

    func contains(_ value: Value, on machine: Machine) throws -> Bool {
        try elements(on: machine).contains { try machine.areEqual(value, $0) }
    }

    override func describe(on machine: Machine) throws -> Text? {
        let values: [Value] = try elements(on: machine)
        return try machine.join(values.count, "[", Text(", "), "]") { index in
            machine.find(values[index]) === self ? Text("(this Collection)") : try machine.describe(values[index])
        }
    }

    override func equals(_ other: JavaObject, on machine: Machine) throws -> Bool {
        guard let other = other as? CollectionObject, count == other.count else { return false }
        if type.descends(from: .list), other.type.descends(from: .list) {
            return try elements(on: machine).elementsEqual(other.elements(on: machine), by: machine.areEqual)
        }
        guard type.descends(from: .set), other.type.descends(from: .set) else { return false }
        return try other.elements(on: machine).allSatisfy { try contains($0, on: machine) }
    }

    override func hashCode(on machine: Machine) throws -> Int? {
        if type.descends(from: .list) {
            return try elements(on: machine).reduce(1) { try $0 &* 31 &+ machine.hashCode($1) }
        }
        return type == .collection ? nil : try elements(on: machine).reduce(0) { try $0 &+ machine.hashCode($1) }
    }
}

/// A fail-fast iterator over a list, an array, a set or a view of a map.
final class IteratorObject: JavaObject {
    private let source: Value
    private let list: ListObject?
    private let array: ArrayObject?
    private let map: MapObject?
    private let part: MapView.Part
    private let entries: [EntryObject]
    private var index: Int = 0
    private var version: Int
    private var canRemove: Bool = false

    init(over source: Value, on machine: Machine) throws {
        let object: JavaObject = try machine.object(source)
        self.source = source
        self.list = object as? ListObject
        self.array = object as? ArrayObject
        self.map = object as? MapObject ?? (object as? MapView)?.map
        self.part = (object as? MapView)?.part ?? .keys
        self.entries = try map?.entries(on: machine) ?? []
        self.version = list?.version ?? map?.version ?? 0
        super.init(.iterator)
    }

    /// The entries may outlive their map.
    override var byteCount: Int { (map?.version == version ? 8 : EntryObject.size) * entries.count }
    override var references: [Value] { [source] }

    var hasNext: Bool {
        let count: Int = list?.count ?? array?.count ?? entries.count
        return list?.type == .linkedList ? index < count : index != count
    }

    func next(on machine: Machine) throws -> Value {
        guard version == currentVersion else { throw Raised(.concurrentModification) }
        guard hasNext else { throw Raised(.noSuchElement) }
        (index, canRemove) = (index + 1, true)
        return try list?.element(index - 1) ?? array?.element(index - 1) ?? part.read(entries[index - 1], on: machine)
    }

    func remove(on machine: Machine) throws {
        guard canRemove else { throw Raised(.illegalState) }
        guard version == currentVersion else { throw Raised(.concurrentModification) }
        if let list {
            try list.replace(index - 1..<index, with: [], on: machine)
            index -= 1
        } else if let map {
            let removedCount: Int = entries.count - map.count
            try map.remove(entries[index - 1], at: index - 1 - removedCount, on: machine)
        }
        (version, canRemove) = (currentVersion, false)
    }

    private var currentVersion: Int { list?.version ?? map?.version ?? 0 }
}
