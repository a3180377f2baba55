/// Lists, sets, iterators and `Collections`.
enum CollectionMethods {
    static func natives(of type: JavaClass) -> [[Native]] {
        switch type {
        case .iterable:
            [[Native("Iterator<E> iterator()") { try $0.new(IteratorObject(over: $0.this, on: $0.machine)) }]]
        case .iterator: [iterator]
        case .collection: [sized, collection]
        case .list: [list]
        case .arrayList: [listConstructors, [Native("new(int)", body: newList)]]
        case .linkedList: [listConstructors, deque]
        case .collections: [collections]
        case .comparator: [[Native("static Comparator<T> naturalOrder|reverseOrder()") { try $0.enumConstant() }]]
        default: MapMethods.natives(of: type)
        }
    }

    static let sized: [Native] = [
        Native("int size()") { try $0.collection().count },
        Native("boolean isEmpty()") { (try $0.collection().count == 0).value },
        Native("void clear()") { call in
            try call.collection().clear(on: call.machine)
            return .void
        },
    ]

    private static let iterator: [Native] = [
        Native("boolean hasNext()") { try $0.object(IteratorObject.self).hasNext.value },
        Native("E next()") { try $0.object(IteratorObject.self).next(on: $0.machine) },
        Native("void remove()") { call in
            try call.object(IteratorObject.self).remove(on: call.machine)
            return .void
        },
    ]

    private static let collection: [Native] = [
        Native("boolean add(E)") { try $0.collection().add($0[0], on: $0.machine).value },
        Native("boolean addAll(Collection<? extends E>)") { try add($0.elements(0), to: $0.collection(), $0) },
        Native("boolean contains(Object)") { try $0.collection().contains($0[0], on: $0.machine).value },
        Native("boolean containsAll(Collection<?>)") { call in
            try call.elements(0).allSatisfy { try call.collection().contains($0, on: call.machine) }.value
        },
        Native("boolean remove(Object)") { call in
            if let set = try backingMap(call.collection()) {
                return (try set.remove(call[0], on: call.machine) != nil).value
            }
            return try remove(call, onlyFirst: true) { try call.machine.areEqual(call[0], $0) }
        },
        Native("boolean retainAll|removeAll(Collection<?>)") { call in
            var other: CollectionObject = try call.collection(0)
            // The larger collection defines equality, which matters for a sorted set of decimals.
            if call.variant.isTrue, let set = try backingMap(call.collection()), set.count > other.count {
                let removedCount: Int = try call.elements(0).count { try set.remove($0, on: call.machine) != nil }
                return (removedCount > 0).value
            }
            // The argument may be a sublist of the receiver, which the first removal would invalidate.
            if other.type == .list { other = ListObject(.list, try call.elements(0)) }
            return try remove(call, onlyFirst: false) {
                try other.contains($0, on: call.machine) == call.variant.isTrue
            }
        },
        Native("Object[] toArray()") { try $0.machine.array(of: .object, $0.elements()) },
        Native("T[] toArray(T[])") { call in
            let (target, values): (ArrayObject, [Value]) = (try call.array(0), try call.elements())
            let result: Value =
                target.count >= values.count
                ? call[0] : try call.machine.array(.array(target.elementType), lengths: [values.count])
            try call.machine.array(result).store(
                target.count > values.count ? values + [.null] : values, on: call.machine)
            return result
        },
    ]

    private static let list: [Native] = [
        Native("static List<T> of(T...)") { call in
            guard try !call.elements(0).contains(.null) else { throw Raised(.nullPointer) }
            return try call.new(ListObject(.list, call.elements(0), isModifiable: false))
        },
        Native("E get(int)") { try $0.list().element($0[0]) },
        Native("E set(int, E)") { call in
            let old: Value = try call.list().element(call[0])
            try call.list().store(call[1], at: call[0], on: call.machine)
            return old
        },
        Native("void add(int, E)") { try insert([$0[1]], at: $0[0], $0) },
        Native("boolean addAll(int, Collection<? extends E>)") { try insert($0.elements(1), at: $0[0], $0) },
        Native("E remove(int)") { try remove(at: $0[0], $0) },
        Native("int indexOf(Object)") { try $0.list().firstIndex(of: $0[0], on: $0.machine) ?? -1 },
        Native("int lastIndexOf(Object)") { call in
            try call.elements().lastIndex { try call.machine.areEqual(call[0], $0) } ?? -1
        },
        Native("List<E> subList(int, int)") { call in
            let list: ListObject = try call.list()
            let isInside: Bool = call[0] >= 0 && call[1] <= list.count
            let range = try Raised.range(
                call[0], call[1], count: list.count, isInside ? .illegalArgument : .indexOutOfBounds)
            return try call.new(
                ListObject(viewing: .sublist(list, offset: call[0]), source: call.this, count: range.count))
        },
        Native("void sort(Comparator<E>)") { try store(sorted($0.elements(), comparator: 0, $0), in: $0.list(), $0) },
    ]

    private static let listConstructors: [Native] = [
        Native("new()", body: newList),
        Native("new(Collection<? extends E>)") { try $0.new(ListObject($0.method.owner, $0.elements(0))) },
    ]

    private static let deque: [Native] = [
        Native("void addFirst|addLast(E); void push(E)") { try insert([$0[0]], at: $0.variant * $0.list().count, $0) },
        Native("E getFirst|getLast()") { try $0.list().element(end($0)) },
        Native("E removeFirst|removeLast(); E pop()") { try remove(at: end($0), $0) },
        Native("E peek()") { try $0.list().count == 0 ? .null : $0.list().element(0) },
        Native("E poll()") { try $0.list().count == 0 ? .null : remove(at: 0, $0) },
    ]

    private static let collections: [Native] = [
        Native("static List<T> emptyList()") { try $0.new(ListObject(.list, [], isModifiable: false)) },
        Native("static List<T> singletonList(T)") { try $0.new(ListObject(.list, [$0[0]], isModifiable: false)) },
        Native("static Set<T> emptySet(); static Set<T> singleton(T)", body: MapMethods.unmodifiable),
        Native("static Map<T, U> emptyMap(); static Map<T, U> singletonMap(T, U)", body: MapMethods.unmodifiable),
        Native("static List<T> nCopies(int, T)") { call in
            let count: Int = try capacity(call)
            try call.machine.expect(byteCount: 8 * count)
            return try call.new(ListObject(.list, [Value](repeating: call[1], count: count), isModifiable: false))
        },
        Native("static Comparator<T> reverseOrder()") {
            try $0.new(ConstantObject(.comparator, name: "reverseOrder", number: 1))
        },
        Native("static void sort(List<?>); static void sort(List<T>, Comparator<T>)") {
            try store(sorted($0.elements(0), comparator: 1, $0), in: $0.list(0), $0)
        },
        Native("static void reverse(List<?>)") { try store($0.elements(0).reversed(), in: $0.list(0), $0) },
        Native("static void swap(List<?>, int, int)") { call in
            let list: ListObject = try call.list(0)
            let first: Value = try list.element(call[1])
            try list.store(list.element(call[2]), at: call[1], on: call.machine)
            try list.store(first, at: call[2], on: call.machine)
            return .void
        },
        Native("static T min|max(Collection<? extends T>)") { call in
            let sign: Int = call.variant == 0 ? 1 : -1
            guard let best = try call.elements(0).min(by: { try sign * call.machine.compare($0, $1) < 0 }) else {
                throw Raised(.noSuchElement)
            }
            return best
        },
        Native("static int frequency(Collection<?>, Object)") { call in
            try call.elements(0).count { try call.machine.areEqual(call[1], $0) }
        },
        Native("static boolean addAll(Collection<T>, T...)") { try add($0.elements(1), to: $0.collection(0), $0) },
    ]

    /// Sorts stably in natural order, or in reverse if the argument at index `comparator` specifies that.
    static func sorted(_ values: [Value], as primitive: Primitive? = nil, comparator: Int, _ call: Call) throws
        -> [Value]
    {
        let sign: Int = try call[comparator] != .null && call.constant(comparator).isTrue ? -1 : 1
        try call.spend(values.count * (64 - values.count.leadingZeroBitCount))
        return try values.sorted { left, right in
            let order: Int = try primitive?.compare(left, right) ?? call.machine.compare(left, right)
            return sign * order < 0
        }
    }

    static func add(_ values: [Value], to collection: CollectionObject, _ call: Call) throws -> Value {
        (try values.count { try collection.add($0, on: call.machine) } > 0).value
    }

    static func capacity(_ call: Call) throws -> Int {
        guard call[0] >= 0 else { throw Raised(.illegalArgument, "Illegal Capacity: \(call[0])") }
        return call[0]
    }

    /// The map whose keys are the collection's elements, if there is one.
    private static func backingMap(_ collection: CollectionObject) -> MapObject? {
        guard let view = collection as? MapView else { return collection as? MapObject }
        return view.part == .keys ? view.map : nil
    }

    private static func newList(_ call: Call) throws -> Value {
        _ = try capacity(call)
        return try call.new(ListObject(call.method.owner, []))
    }

    private static func end(_ call: Call) throws -> Int {
        guard case let count = try call.list().count, count > 0 else { throw Raised(.noSuchElement) }
        return call.variant * (count - 1)
    }

    private static func store(_ values: [Value], in list: ListObject, _ call: Call) throws -> Value {
        for index in values.indices where values.count > 1 {
            try list.store(values[index], at: index, on: call.machine)
        }
        return .void
    }

    private static func insert(_ values: [Value], at index: Int, _ call: Call) throws -> Value {
        try call.list().replace(index..<index, with: values, on: call.machine)
        return (!values.isEmpty).value
    }

    private static func remove(at index: Int, _ call: Call) throws -> Value {
        let old: Value = try call.list().element(index)
        try call.list().replace(index..<index + 1, with: [], on: call.machine)
        return old
    }

    private static func remove(_ call: Call, onlyFirst: Bool, where matches: (Value) throws -> Bool) throws -> Value {
        let iterator = try IteratorObject(over: call.this, on: call.machine)
        var hasRemoved: Bool = false
        while iterator.hasNext, !(onlyFirst && hasRemoved) {
            try call.spend(4)
            guard try matches(iterator.next(on: call.machine)) else { continue }
            try iterator.remove(on: call.machine)
            hasRemoved = true
        }
        return hasRemoved.value
    }
}
