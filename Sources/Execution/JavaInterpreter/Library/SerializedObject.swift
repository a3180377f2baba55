import DataModel
import Primitives

/// A `UUID`, an `InetAddress` or a `Duration`, stored as its validated serialized bytes.
final class SerializedObject: JavaObject {
    static let uuid: [Native] = [
        Native("new(long, long)") {
            try $0.new(SerializedObject(.uuid, ValueCodec.bytes($0[0], .long) + ValueCodec.bytes($0[1], .long)))
        },
        Native("static Self randomUUID()", .usesRandomness) { call in
            // The generator has only the low half of the seed.
            let high: UInt64 = call.machine.random.next() ^ UInt64(call.machine.context.randomSeed >> 64)
            return try call.new(
                SerializedObject(.uuid, UUID.version4(high: high, low: call.machine.random.next()).bytes))
        },
        Native("static Self nameUUIDFromBytes(byte[])") { call in
            try call.spend(100 + call.array(0).count)
            return try call.new(SerializedObject(.uuid, UUID.named(digest: MD5.digest(call.array(0).bytes)).bytes))
        },
        Native("static Self fromString(String)") { call in
            let text: Text = try call.text(0, stepsEach: 6)
            let groups: [ArraySlice<UInt16>] = text.prefix(37).split(separator: 45, omittingEmptySubsequences: false)
            guard groups.count == 5, text.count <= 36 else {
                throw Raised(.illegalArgument, "Invalid UUID string: \(text.string)")
            }
            var bytes: [UInt8] = []
            for (group, count) in zip(groups, [4, 2, 2, 2, 6]) {
                bytes += ValueCodec.bytes(try NumberSyntax.parse(Text(group), as: .long, radix: 16), .long).suffix(
                    count)
            }
            return try call.new(SerializedObject(.uuid, bytes))
        },
        Native("long getMostSignificantBits|getLeastSignificantBits()") {
            try $0.object(SerializedObject.self).numbers()[$0.variant]
        },
        Native("int version()") { try $0.object(SerializedObject.self).identifier?.version ?? 0 },
        Native("long timestamp()") { call in
            guard let identifier = try call.object(SerializedObject.self).identifier, identifier.version == 1 else {
                throw Raised(.unsupportedOperation, "Not a time-based UUID")
            }
            return Int(identifier.timestamp)
        },
    ]

    static let address: [Native] = [
        Native("byte[] getAddress()") { try $0.new(ArrayObject(bytes: $0.object(SerializedObject.self).bytes)) },
        Native("String getHostAddress()") { try $0.string(Text($0.machine.describe($0.this).dropFirst())) },
    ]

    static let duration: [Native] = [
        Native("int getMonths|getDays()") { try $0.object(SerializedObject.self).numbers()[$0.variant] },
        Native("long getNanoseconds()") { try $0.object(SerializedObject.self).numbers()[2] },
        Native("static Self newInstance(int, int, long); static Self from(String)") { call in
            let text: String? = call.count == 1 ? try call.text(0, stepsEach: 20).string : nil
            do {
                let duration: CQLDuration =
                    try text.map { try CQLDuration(text: $0) }
                    ?? CQLDuration(
                        months: Int32(clamping: call[0]), days: Int32(clamping: call[1]), nanoseconds: Int64(call[2]))
                return try call.new(SerializedObject(.duration, duration.valueBytes))
            } catch let error as InvalidValue {
                throw Raised(.illegalArgument, error.message)
            }
        },
    ]

    let bytes: [UInt8]

    init(_ type: JavaClass, _ bytes: [UInt8]) {
        self.bytes = bytes
        super.init(type)
    }

    override var byteCount: Int { 32 + bytes.count }

    override func describe(on machine: Machine) throws -> Text? {
        try machine.spend(100)
        let bytes: [UInt8] = bytes
        if type == .inetAddress { return Text("/" + InternetAddressText.text(bytes)) }
        return (type == .uuid ? CQLType.uuid : .duration).plainText(of: bytes.span.bytes).map { Text($0) }
    }

    override func equals(_ other: JavaObject, on machine: Machine) -> Bool {
        type == other.type && (other as? SerializedObject)?.bytes == bytes
    }

    override func hashCode(on machine: Machine) throws -> Int? {
        let parts: [Int] = try numbers()
        if type == .uuid { return Primitive.long.hashCode(parts[0] ^ parts[1]) }
        if type == .inetAddress {
            if parts.count == 1 { return parts[0] }
            // `Inet6Address` adds up words of signed bytes.
            var hash: Int = 0
            for index in bytes.indices {
                let shift: Int = 24 - index % 4 * 8
                hash += Int(Int8(bitPattern: bytes[index])) << shift
            }
            return hash
        }
        return [parts[0], parts[1], Primitive.long.hashCode(parts[2])].reduce(1) { $0 &* 31 &+ $1 }
    }

    override func compare(_ other: JavaObject, on machine: Machine) throws -> Int? {
        guard type == .uuid, let other = other as? SerializedObject else { return nil }
        return bytes == other.bytes ? 0 : try numbers().lexicographicallyPrecedes(other.numbers()) ? -1 : 1
    }

    private var identifier: UUID? {
        let bytes: [UInt8] = bytes
        return UUID(bytes.span.bytes)
    }

    /// The halves of a UUID, the words of an address, or months, days and nanoseconds.
    private func numbers() throws -> [Int] {
        let bytes: [UInt8] = bytes
        if type == .duration {
            let duration = try CQLDuration(bytes.span.bytes)
            return [Int(duration.months), Int(duration.days), Int(duration.nanoseconds)]
        }
        let (word, size): (Primitive, Int) = type == .uuid ? (.long, 8) : (.int, 4)
        return try stride(from: 0, to: bytes.count, by: size).map {
            try ValueCodec.read(word, bytes[$0...].prefix(size))
        }
    }
}
