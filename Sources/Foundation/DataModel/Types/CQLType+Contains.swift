package import Primitives

/// The meaning of CONTAINS and CONTAINS KEY.
extension CQLType {
    /// Returns the type of the operand, or nil if this is not a collection.
    package func containedType(inKeys: Bool) -> CQLType? {
        switch self {
        case .list(let element, _), .set(let element, _): element
        case .map(let key, let value, _): inKeys ? key : value
        default: nil
        }
    }

    /// Whether a collection of this type contains `target`, compared using `form`.
    package func collection(
        _ value: [UInt8], contains target: [UInt8], _ form: ByteComparableEncoding, inKeys: Bool
    ) throws(DecodingError) -> Bool {
        let isMap: Bool = if case .map = self { true } else { false }
        var reader: CollectionReader = try CollectionReader(value.span.bytes, isMap: isMap)
        var isKey: Bool = true
        while let element = try reader.next() {
            if !isMap || isKey == inKeys, form.order(element, target.span.bytes) == 0 { return true }
            isKey.toggle()
        }
        return false
    }
}
