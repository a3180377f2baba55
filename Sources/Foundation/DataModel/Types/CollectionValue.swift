import Primitives

/// Serializes collections, tuples and vectors from their serialized elements.
///
/// As in Cassandra, sets and maps are sorted by element or key and have no duplicates.
public enum CollectionValue {
    public static func list(_ elements: [[UInt8]]) -> [UInt8] {
        var writer = ByteWriter(capacity: elements.reduce(4) { $0 + 4 + $1.count })
        writer.write(Int32(truncatingIfNeeded: elements.count))
        for element in elements { writer.writeElement(element.span.bytes) }
        return writer.array()
    }

    /// Serializes a set. Sorts the elements by their type's order and keeps the first of any duplicates.
    public static func set(_ elements: [[UInt8]], of type: CQLType) -> [UInt8] {
        set(elements, form: ByteComparableEncoding(type))
    }

    static func set(_ elements: [[UInt8]], form: ByteComparableEncoding) -> [UInt8] {
        let sorted: [[UInt8]] = stablySorted(elements) { form.order($0, $1) }
        var kept: [[UInt8]] = []
        for element in sorted {
            if let last = kept.last, form.order(last, element) == 0 { continue }
            kept.append(element)
        }
        return list(kept)
    }

    /// Serializes a map sorted by key. For duplicate keys, it keeps the first key and the last value.
    public static func map(_ entries: [(key: [UInt8], value: [UInt8])], keyType: CQLType) -> [UInt8] {
        map(entries, keyForm: ByteComparableEncoding(keyType))
    }

    static func map(_ entries: [(key: [UInt8], value: [UInt8])], keyForm form: ByteComparableEncoding) -> [UInt8] {
        let sorted = stablySorted(entries) { form.order($0.key, $1.key) }
        var kept: [(key: [UInt8], value: [UInt8])] = []
        for entry in sorted {
            if let last = kept.last, form.order(last.key, entry.key) == 0 {
                kept[kept.count - 1].value = entry.value
            } else {
                kept.append(entry)
            }
        }
        var writer = ByteWriter()
        writer.write(Int32(truncatingIfNeeded: kept.count))
        for (key, value) in kept {
            writer.writeElement(key.span.bytes)
            writer.writeElement(value.span.bytes)
        }
        return writer.array()
    }

    /// Serializes a tuple or user-defined type. Nil fields are null.
    public static func tuple(_ fields: [[UInt8]?]) -> [UInt8] {
        var writer = ByteWriter()
        for field in fields {
            if let field { writer.writeElement(field.span.bytes) } else { writer.writeNullElement() }
        }
        return writer.array()
    }

    /// - Throws: `InvalidValue` if an element of a fixed-size type has the wrong size.
    public static func vector(_ elements: [[UInt8]], of type: CQLType) throws(InvalidValue) -> [UInt8] {
        let elementByteCount: Int? = type.vectorElementByteCount
        var writer = ByteWriter()
        for element in elements {
            if let elementByteCount, element.count != elementByteCount {
                throw InvalidValue("Expected \(elementByteCount) bytes for an element of a vector (\(element.count))")
            }
            writer.writeVectorElement(element.span.bytes, hasLength: elementByteCount == nil)
        }
        return writer.array()
    }

    /// Returns the value with all nested sets and maps sorted and deduplicated.
    ///
    /// - Throws: `InvalidValue` if the bytes are not a value of the type.
    @available(*, deprecated, message: "Use ByteComparableEncoding(type).normal(bytes).")
    public static func canonical(_ bytes: RawSpan, as type: CQLType) throws(InvalidValue) -> [UInt8] {
        try ByteComparableEncoding(type).normal(bytes)
    }

    /// A stable sort, which the standard library does not guarantee.
    private static func stablySorted<Element>(
        _ elements: [Element], by order: (Element, Element) -> Int
    ) -> [Element] {
        let indices: [Int] = elements.indices.sorted { left, right in
            let result: Int = order(elements[left], elements[right])
            return result == 0 ? left < right : result < 0
        }
        return indices.map { elements[$0] }
    }
}
