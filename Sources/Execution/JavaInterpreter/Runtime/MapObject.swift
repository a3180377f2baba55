/// A map, or a set stored as the keys of a map.
///
/// Clients see the iteration order, so a hash table has the same buckets as Java's `HashMap`. The order differs only
/// within a bucket of more than eight keys, which Java turns into a tree. A sorted map is one bucket in key order.
final class MapObject: CollectionObject {
    var isModifiable: Bool = true
    var isReversed: Bool = false
    private let isSorted: Bool
    private var buckets: [[EntryObject]] = []
    private var initialBucketCount: Int?
    private var entryCount: Int = 0
    private var modificationCount: Int = 0

    init(_ type: JavaClass, capacity: Int? = nil) {
        isSorted = type == .treeMap || type == .treeSet
        initialBucketCount = isSorted ? 1 : capacity.map(MapObject.bucketCount)
        super.init(type)
    }

    override var byteCount: Int { 24 * buckets.count + EntryObject.size * entryCount }
    override var count: Int { entryCount }
    override var version: Int { modificationCount }

    override var references: [Value] {
        var references: [Value] = []
        for entry in buckets.joined() {
            references.append(entry.key)
            references.append(entry.value)
        }
        return references
    }

    func entries(on machine: Machine) throws -> [EntryObject] {
        try machine.spend(8 + buckets.count / 2 + 2 * entryCount)
        let entries = [EntryObject](buckets.joined())
        guard type == .linkedHashMap || type == .linkedHashSet else { return entries }
        try machine.spend(entryCount * (64 - entryCount.leadingZeroBitCount))
        return entries.sorted { $0.sequence < $1.sequence }
    }

    /// The first or last entry of a sorted map.
    func end(isFirst: Bool) -> EntryObject? { isFirst ? buckets.first?.first : buckets.first?.last }

    func entry(_ key: Value, on machine: Machine) throws -> EntryObject? {
        let location: BucketPosition = try locate(key, on: machine)
        return location.isFound ? buckets[location.bucket][location.index] : nil
    }

    /// Returns the entry of a key, inserting one with the value null if needed.
    func insert(_ key: Value, on machine: Machine) throws -> EntryObject {
        guard isModifiable else { throw Raised(.unsupportedOperation) }
        if buckets.isEmpty { try resize(to: initialBucketCount ?? 16, on: machine) }
        let location: BucketPosition = try locate(key, on: machine)
        if location.isFound { return buckets[location.bucket][location.index] }
        try machine.reserve(byteCount: EntryObject.size)
        try machine.spend(12 + (buckets[location.bucket].count - location.index) / 32)
        let entry = EntryObject(key: key, hash: location.hash, sequence: modificationCount)
        buckets[location.bucket].insert(entry, at: location.index)
        (entryCount, modificationCount) = (entryCount + 1, modificationCount + 1)
        if !isSorted, location.index >= 8, buckets.count < 64 { try resize(to: 2 * buckets.count, on: machine) }
        if !isSorted, entryCount > buckets.count * 3 / 4 { try resize(to: 2 * buckets.count, on: machine) }
        return entry
    }

    func insert(all other: MapObject, on machine: Machine) throws {
        if !isSorted, other.count > 0 {
            if buckets.isEmpty {
                initialBucketCount = max(initialBucketCount ?? 0, MapObject.bucketCount(other.count * 4 / 3 + 1))
            }
            while !buckets.isEmpty, other.count > buckets.count * 3 / 4 {
                try resize(to: 2 * buckets.count, on: machine)
            }
        }
        for entry in try other.entries(on: machine) { try insert(entry.key, on: machine).value = entry.value }
    }

    func remove(_ key: Value, on machine: Machine) throws -> EntryObject? {
        let location: BucketPosition = try locate(key, on: machine)
        return location.isFound ? try remove(at: location, on: machine) : nil
    }

    /// Removes an entry without looking at its key, which may have changed: reading a `ByteBuffer` changes its hash code.
    ///
    /// - Parameter position: the entry's index in the iteration order.
    func remove(_ entry: EntryObject, at position: Int, on machine: Machine) throws {
        let bucket: Int = entry.hash & (buckets.count - 1)
        guard let index = isSorted ? position : buckets[bucket].firstIndex(where: { $0 === entry }) else { return }
        try machine.spend(isSorted ? 2 : 2 + index)
        _ = try remove(at: BucketPosition(bucket: bucket, index: index), on: machine)
    }

    private func remove(at location: BucketPosition, on machine: Machine) throws -> EntryObject {
        guard isModifiable else { throw Raised(.unsupportedOperation) }
        try machine.spend((buckets[location.bucket].count - location.index) / 32)
        (entryCount, modificationCount) = (entryCount - 1, modificationCount + 1)
        return buckets[location.bucket].remove(at: location.index)
    }

    override func elements(on machine: Machine) throws -> [Value] { try entries(on: machine).map { $0.key } }
    override func contains(_ value: Value, on machine: Machine) throws -> Bool {
        try locate(value, on: machine).isFound
    }

    override func add(_ value: Value, on machine: Machine) throws -> Bool {
        let before: Int = entryCount
        _ = try insert(value, on: machine)
        return entryCount > before
    }

    override func clear(on machine: Machine) throws {
        guard isModifiable || entryCount == 0 else { throw Raised(.unsupportedOperation) }
        try machine.spend(buckets.count)
        buckets = [[EntryObject]](repeating: [], count: buckets.count)
        (entryCount, modificationCount) = (0, modificationCount + 1)
    }

    override func describe(on machine: Machine) throws -> Text? {
        guard type.descends(from: .map) else { return try super.describe(on: machine) }
        let entries: [EntryObject] = try entries(on: machine)
        return try machine.join(entries.count, "{", Text(", "), "}") { try entries[$0].describe(in: self, on: machine) }
    }

    override func equals(_ other: JavaObject, on machine: Machine) throws -> Bool {
        guard type.descends(from: .map) else { return try super.equals(other, on: machine) }
        guard let other = other as? MapObject, other.type.descends(from: .map), count == other.count else {
            return false
        }
        return try entries(on: machine).allSatisfy {
            try other.entry($0.key, on: machine)?.equals($0, on: machine) ?? false
        }
    }

    override func hashCode(on machine: Machine) throws -> Int? {
        try entries(on: machine).reduce(0) { try $0 &+ ($1.hashCode(on: machine) ?? 0) }
    }

    /// Where a key is, or would be inserted.
    private struct BucketPosition {
        var hash: Int = 0
        var bucket: Int = 0
        var index: Int = 0
        var isFound: Bool = false
    }

    private static func bucketCount(_ capacity: Int) -> Int { 1 << (64 - max(0, capacity - 1).leadingZeroBitCount) }

    private func locate(_ key: Value, on machine: Machine) throws -> BucketPosition {
        if isSorted {
            if entryCount == 0 { _ = try machine.compare(key, key) }
            var (low, high): (Int, Int) = (0, entryCount)
            while low < high {
                let middle: Int = (low + high) / 2
                let order: Int = try machine.compare(key, buckets[0][middle].key)
                if order == 0 { return BucketPosition(index: middle, isFound: true) }
                if (order < 0) != isReversed { high = middle } else { low = middle + 1 }
            }
            return BucketPosition(index: low)
        }
        if buckets.isEmpty { return BucketPosition() }
        let code: Int = try machine.hashCode(key) & 0xFFFF_FFFF
        let hash: Int = code ^ (code >> 16)
        let bucket: Int = hash & (buckets.count - 1)
        let chain: [EntryObject] = buckets[bucket]
        try machine.spend(2 + chain.count)
        let index: Int? = try chain.firstIndex { try $0.hash == hash && machine.areEqual(key, $0.key) }
        return BucketPosition(hash: hash, bucket: bucket, index: index ?? chain.count, isFound: index != nil)
    }

    private func resize(to bucketCount: Int, on machine: Machine) throws {
        try machine.reserve(byteCount: 24 * (bucketCount - buckets.count))
        try machine.spend(8 * entryCount)
        var resized = [[EntryObject]](repeating: [], count: bucketCount)
        for entry in buckets.joined() { resized[entry.hash & (bucketCount - 1)].append(entry) }
        buckets = resized
    }
}

final class EntryObject: JavaObject {
    static let size: Int = 80

    let key: Value
    var value: Value = .null
    let hash: Int
    /// Orders the entries of a linked map.
    let sequence: Int

    init(key: Value, hash: Int, sequence: Int) {
        (self.key, self.hash, self.sequence) = (key, hash, sequence)
        super.init(.entry)
    }

    override var references: [Value] { [key, value] }

    /// Returns the previous value.
    func exchange(_ new: Value) -> Value {
        defer { value = new }
        return value
    }

    func describe(in map: JavaObject, on machine: Machine) throws -> Text {
        try machine.join(2, "", Text("="), "") { index in
            machine.find(references[index]) === map ? Text("(this Map)") : try machine.describe(references[index])
        }
    }

    override func describe(on machine: Machine) throws -> Text? { try describe(in: self, on: machine) }
    override func hashCode(on machine: Machine) throws -> Int? { try machine.hashCode(key) ^ machine.hashCode(value) }

    override func equals(_ other: JavaObject, on machine: Machine) throws -> Bool {
        guard let other = other as? EntryObject else { return false }
        return try machine.areEqual(key, other.key) && machine.areEqual(value, other.value)
    }
}

/// The result of `keySet`, `values` or `entrySet`.
final class MapView: CollectionObject {
    enum Part {
        case keys, values, entries

        func read(_ entry: EntryObject, on machine: Machine) throws -> Value {
            self == .keys ? entry.key : self == .values ? entry.value : try machine.new(entry)
        }
    }

    let map: MapObject
    let part: Part
    private let source: Value

    init(_ part: Part, of source: Value, on machine: Machine) throws {
        self.map = try machine.object(source, as: MapObject.self)
        (self.part, self.source) = (part, source)
        super.init(part == .values ? .collection : .set)
    }

    override var references: [Value] { [source] }
    override var count: Int { map.count }

    override func elements(on machine: Machine) throws -> [Value] {
        try map.entries(on: machine).map { try part.read($0, on: machine) }
    }
    override func clear(on machine: Machine) throws { try map.clear(on: machine) }

    override func contains(_ value: Value, on machine: Machine) throws -> Bool {
        try part == .keys ? map.contains(value, on: machine) : super.contains(value, on: machine)
    }
}
