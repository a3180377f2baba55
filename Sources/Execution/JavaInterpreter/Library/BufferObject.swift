/// A big-endian `ByteBuffer`, the Java type of a blob.
final class BufferObject: JavaObject {
    static let methods: [Native] = [
        Native("static Self allocate(int)") { call in
            let array: Value = try call.machine.array(
                .array(.primitive(.byte)), lengths: [CollectionMethods.capacity(call)])
            return try call.new(BufferObject(wrapping: array, on: call.machine))
        },
        Native("static Self wrap(byte[])") { try $0.new(BufferObject(wrapping: $0[0], on: $0.machine)) },
        Native("Self duplicate()") { call in
            let copy = try BufferObject(wrapping: buffer(call).source, on: call.machine)
            (copy.position, copy.limit) = try (buffer(call).position, buffer(call).limit)
            return try call.new(copy)
        },
        Native("byte[] array()") { try buffer($0).source },
        Native("int position()") { try buffer($0).position },
        Native("int limit()") { try buffer($0).limit },
        Native("int capacity()") { try buffer($0).array.count },
        Native("int remaining()") { try buffer($0).limit - buffer($0).position },
        Native("boolean hasRemaining()") { try (buffer($0).position < buffer($0).limit).value },
        Native("Self position(int); Self rewind()") { try move($0, $0[0], buffer($0).limit) },
        Native("Self limit(int)") { try move($0, min($0[0], buffer($0).position), $0[0]) },
        Native("Self flip()") { try move($0, 0, buffer($0).position) },
        Native("Self clear()") { try move($0, 0, buffer($0).array.count) },
        Native("byte get(); short getShort(); int getInt(); long getLong(); float getFloat()", body: read),
        Native("double getDouble(); byte get(int); short getShort(int); int getInt(int)", body: read),
        Native("long getLong(int); float getFloat(int); double getDouble(int)", body: read),
        Native("Self put(byte); Self putShort(short); Self putInt(int); Self putLong(long)", body: write),
        Native("Self putFloat(float); Self putDouble(double); Self put(byte[]); Self put(int, byte)", body: write),
        Native("Self putShort(int, short); Self putInt(int, int); Self putLong(int, long)", body: write),
        Native("Self putFloat(int, float); Self putDouble(int, double)", body: write),
        Native("Self put(Self)") { call in
            guard call[0] != call.this else { throw Raised(.illegalArgument, "The source buffer is this buffer") }
            let other: BufferObject = try call.object(BufferObject.self, 0)
            try buffer(call).put(other.remainingBytes(on: call.machine), at: nil)
            other.position = other.limit
            return call.this
        },
        Native("Self get(byte[])") { call in
            let (buffer, target): (BufferObject, ArrayObject) = (try buffer(call), try call.array(0))
            try call.spend(target.count / 16)
            target.bytes = [UInt8](buffer.array.bytes[try buffer.claim(target.count, at: nil, .bufferUnderflow)])
            return call.this
        },
    ]

    private let source: Value
    private let array: ArrayObject
    private var position: Int = 0
    private var limit: Int

    init(wrapping source: Value, on machine: Machine) throws {
        (self.source, array) = (source, try machine.array(source))
        limit = array.bytes.count
        super.init(.byteBuffer)
    }

    override var references: [Value] { [source] }

    func remainingBytes(on machine: Machine) throws -> [UInt8] {
        try machine.spend((limit - position) / 8)
        return [UInt8](array.bytes[position..<limit])
    }

    override func describe(on machine: Machine) -> Text? {
        Text("java.nio.HeapByteBuffer[pos=\(position) lim=\(limit) cap=\(array.count)]")
    }

    override func hashCode(on machine: Machine) throws -> Int? {
        try remainingBytes(on: machine).reversed().reduce(1) { $0 &* 31 &+ Int(Int8(bitPattern: $1)) }
    }

    override func compare(_ other: JavaObject, on machine: Machine) throws -> Int? {
        guard let other = other as? BufferObject else { return nil }
        let (left, right): ([UInt8], [UInt8]) = (try remainingBytes(on: machine), try other.remainingBytes(on: machine))
        for (first, second) in zip(left, right) where first != second {
            return Int(Int8(bitPattern: first)) - Int(Int8(bitPattern: second))
        }
        return left.count - right.count
    }

    /// Returns the range of `count` bytes at `index`, or else at the current position, which it advances.
    private func claim(_ count: Int, at index: Int?, _ failure: JavaClass) throws -> Range<Int> {
        if let index { return try Raised.range(index, index + count, count: limit, .indexOutOfBounds) }
        guard count <= limit - position else { throw Raised(failure) }
        position += count
        return position - count..<position
    }

    private func put(_ bytes: [UInt8], at index: Int?) throws {
        array.bytes.replaceSubrange(try claim(bytes.count, at: index, .bufferOverflow), with: bytes)
    }

    private static func buffer(_ call: Call) throws -> BufferObject { try call.object(BufferObject.self) }

    private static func move(_ call: Call, _ position: Int, _ limit: Int) throws -> Value {
        let buffer: BufferObject = try buffer(call)
        _ = try Raised.range(position, limit, count: buffer.array.bytes.count, .illegalArgument)
        (buffer.position, buffer.limit) = (position, limit)
        return call.this
    }

    private static func read(_ call: Call) throws -> Value {
        let range: Range<Int> = try buffer(call).claim(
            call.resultType.bitCount / 8, at: call.optional(0), .bufferUnderflow)
        return try ValueCodec.read(call.resultType, buffer(call).array.bytes[range])
    }

    private static func write(_ call: Call) throws -> Value {
        let last: Int = call.count - 1
        let bytes: [UInt8] =
            try call.method.parameters[last].primitive.map { ValueCodec.bytes(call[last], $0) } ?? call.array(0).bytes
        try call.spend(6 + bytes.count / 16)
        try buffer(call).put(bytes, at: last == 1 ? call[0] : nil)
        return call.this
    }
}
