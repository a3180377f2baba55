/// The methods of maps, and those that sets add to `Collection`.
enum MapMethods {
    static func natives(of type: JavaClass) -> [[Native]] {
        switch type {
        case .map: [CollectionMethods.sized, map]
        case .entry: [entry]
        case .hashMap, .linkedHashMap: [hashed, mapCopy]
        case .hashSet, .linkedHashSet: [hashed, setCopy]
        case .sortedMap: [[Native("K firstKey|lastKey()", body: end)]]
        case .sortedSet: [[Native("E first|last()", body: end)]]
        case .treeMap: [sorted, mapCopy, treeMap]
        case .treeSet: [sorted, setCopy, treeSet]
        default: []
        }
    }

    private static let hashed: [Native] = [
        Native("new()") { try $0.new(MapObject($0.method.owner)) },
        Native("new(int)") { try $0.new(MapObject($0.method.owner, capacity: CollectionMethods.capacity($0))) },
    ]

    private static let sorted: [Native] = [
        Native("new(); new(Comparator<K>)") { call in
            let map = MapObject(call.method.owner)
            map.isReversed = try call[0] != .null && call.constant(0).isTrue
            return try call.new(map)
        }
    ]

    private static let mapCopy: [Native] = [
        Native("new(Map<? extends K, ? extends V>)") { try copy($0, isReversed: false) }
    ]

    private static let setCopy: [Native] = [
        Native("new(Collection<? extends E>)") { call in
            let values: [Value] = try call.elements(0)
            let capacity: Int = values.count * 4 / 3 + 1
            let set = MapObject(call.method.owner, capacity: max(16, capacity))
            _ = try CollectionMethods.add(values, to: set, call)
            return try call.new(set)
        }
    ]

    private static let treeMap: [Native] = [
        Native("new(SortedMap<K, ? extends V>)") { try copy($0, isReversed: $0.map(0).isReversed) },
        Native("Map.Entry<K, V> firstEntry|lastEntry()") { call in
            guard let entry = try call.map().end(isFirst: call.variant == 0) else { return .null }
            let snapshot = EntryObject(key: entry.key, hash: 0, sequence: 0)
            snapshot.value = entry.value
            return try call.new(snapshot)
        },
    ]

    private static let treeSet: [Native] = [
        Native("new(SortedSet<E>)") { try copy($0, isReversed: $0.map(0).isReversed) },
        Native("E pollFirst|pollLast()") { call in
            let (set, isFirst): (MapObject, Bool) = (try call.map(), call.variant == 0)
            guard let entry = set.end(isFirst: isFirst) else { return .null }
            try set.remove(entry, at: isFirst ? 0 : set.count - 1, on: call.machine)
            return entry.key
        },
    ]

    private static let map: [Native] = [
        Native("V get(Object); V getOrDefault(Object, V)") {
            try $0.map().entry($0[0], on: $0.machine)?.value ?? $0[1]
        },
        Native("V put(K, V)") { try $0.map().insert($0[0], on: $0.machine).exchange($0[1]) },
        Native("V putIfAbsent(K, V)") { call in
            let entry: EntryObject = try call.map().insert(call[0], on: call.machine)
            return entry.value == .null ? entry.exchange(call[1]) : entry.value
        },
        Native("V replace(K, V)") { call in
            guard try call.map().isModifiable else { throw Raised(.unsupportedOperation) }
            return try call.map().entry(call[0], on: call.machine)?.exchange(call[1]) ?? .null
        },
        Native("void putAll(Map<? extends K, ? extends V>)") { call in
            try call.map().insert(all: call.map(0), on: call.machine)
            return .void
        },
        Native("V remove(Object)") { try $0.map().remove($0[0], on: $0.machine)?.value ?? .null },
        Native("boolean containsKey(Object)") { try $0.map().contains($0[0], on: $0.machine).value },
        Native("boolean containsValue(Object)") {
            try MapView(.values, of: $0.this, on: $0.machine).contains($0[0], on: $0.machine).value
        },
        Native("Set<K> keySet()") { try $0.new(MapView(.keys, of: $0.this, on: $0.machine)) },
        Native("Collection<V> values()") { try $0.new(MapView(.values, of: $0.this, on: $0.machine)) },
        Native("Set<Map.Entry<K, V>> entrySet()") { try $0.new(MapView(.entries, of: $0.this, on: $0.machine)) },
    ]

    private static let entry: [Native] = [
        Native("K getKey()") { try $0.object(EntryObject.self).key },
        Native("V getValue()") { try $0.object(EntryObject.self).value },
        Native("V setValue(V)") { try $0.object(EntryObject.self).exchange($0[0]) },
    ]

    /// A set or map with the arguments as its only entry, or an empty one.
    static func unmodifiable(_ call: Call) throws -> Value {
        let map = MapObject(call.method.result.javaClass ?? .map, capacity: 2)
        if call.count > 0 { try map.insert(call[0], on: call.machine).value = call[1] }
        map.isModifiable = false
        return try call.new(map)
    }

    private static func copy(_ call: Call, isReversed: Bool) throws -> Value {
        let map = MapObject(call.method.owner)
        map.isReversed = isReversed
        try map.insert(all: call.map(0), on: call.machine)
        return try call.new(map)
    }

    private static func end(_ call: Call) throws -> Value {
        guard let entry = try call.map().end(isFirst: call.variant == 0) else { throw Raised(.noSuchElement) }
        return entry.key
    }
}
