/// The methods of `java.util.Arrays`.
enum ArrayMethods {
    private static let primitives: StaticString = "boolean byte short char int long float double"
    private static let all: StaticString = "boolean byte short char int long float double Object"

    static let arrays: [Native] = [
        Native("static List<T> asList(T...)") {
            try $0.new(ListObject(viewing: .array($0.array(0)), source: $0[0], count: $0.array(0).count))
        },
        Native("static String toString(P[])", for: all) { call in
            if call[0] == .null { return try call.string(Text("null")) }
            let array: ArrayObject = try call.array(0)
            let text: Text = try call.machine.join(array.count, "[", Text(", "), "]") {
                try call.machine.describe(array.element($0), as: array.elementType.primitive)
            }
            return try call.string(text)
        },
        Native("static void sort(P[])", for: "byte short char int long float double Object", body: sort),
        Native("static void sort(T[], Comparator<T>)", body: sort),
        Native("static void fill(P[], P)", for: all) { call in
            try call.array(0).store(call.elements(0).map { _ in call[1] }, on: call.machine)
            return .void
        },
        Native("static int hashCode(P[])", for: all, body: hashCode),
        Native("static boolean equals(P[], P[])", for: all) { call in
            guard call[0] != .null, call[1] != .null else { return (call[0] == call[1]).value }
            let (left, right): ([Value], [Value]) = (try call.elements(0), try call.elements(1))
            guard let type = try call.array(0).elementType.primitive else {
                return try left.elementsEqual(right, by: call.machine.areEqual).value
            }
            return (left.map(type.bits) == right.map(type.bits)).value
        },
        Native("static P[] copyOf(P[], int); static P[] copyOfRange(P[], int, int)", for: primitives, body: slice),
        Native("static T[] copyOf(T[], int); static T[] copyOfRange(T[], int, int)", body: slice),
    ]

    static func hashCode(_ call: Call) throws -> Value {
        if call[0] == .null { return 0 }
        let type: Primitive? = try call.array(0).elementType.primitive
        var hash: Int = 1
        for element in try call.elements(0) {
            hash = try hash &* 31 &+ (type?.hashCode(element) ?? call.machine.hashCode(element))
        }
        return hash.int
    }

    /// `System.arraycopy`.
    static func copy(_ call: Call) throws -> Value {
        let objects: [JavaObject] = try [call[0], call[2]].map(call.machine.object)
        guard let source = objects[0] as? ArrayObject, let target = objects[1] as? ArrayObject,
            source.elementType.primitive == target.elementType.primitive
        else { throw Raised(.arrayStore, "arraycopy: type mismatch") }
        try copy(source, from: call[1], to: target, at: call[3], count: call[4], call)
        return .void
    }

    private static func copy(
        _ source: ArrayObject, from start: Int, to target: ArrayObject, at offset: Int, count: Int, _ call: Call
    ) throws {
        let range: Range<Int> = try Raised.range(start, start + count, count: source.count, .arrayIndexOutOfBounds)
        _ = try Raised.range(offset, offset + count, count: target.count, .arrayIndexOutOfBounds)
        try call.spend(count)
        try target.store(range.map(source.element), from: offset, on: call.machine)
    }

    private static func slice(_ call: Call) throws -> Value {
        let (start, end): (Int, Int) = call.count == 2 ? (0, call[1]) : (call[1], call[2])
        if call.count == 3, start > end { throw Raised(.illegalArgument, "\(start) > \(end)") }
        let source: ArrayObject = try call.array(0)
        let result: Value = try call.machine.array(.array(source.elementType), lengths: [end - start])
        try copy(
            source, from: start, to: call.machine.array(result), at: 0, count: min(end, source.count) - start, call)
        return result
    }

    private static func sort(_ call: Call) throws -> Value {
        let array: ArrayObject = try call.array(0)
        try array.store(
            CollectionMethods.sorted(call.elements(0), as: array.elementType.primitive, comparator: 1, call),
            on: call.machine)
        return .void
    }
}
