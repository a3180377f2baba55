import Primitives

/// The normal form in which sets and maps are stored, compared and hashed: sorted and deduplicated at every depth.
///
/// Clients may send elements unsorted or duplicated. Bound values are normalized before any other use, or equal keys
/// would map to different partitions.
extension ByteComparableEncoding {
    /// Whether a value is already in normal form, as most are.
    ///
    /// Hot: runs for every bound value of a type that contains sets or maps. Allocates nothing.
    public func isNormal(_ value: RawSpan) -> Bool {
        guard hasUnorderedParts, value.byteCount > 0 else { return true }
        do throws(DecodingError) {
            switch kind {
            case .set, .map: return try isInOrder(value)
            case .list:
                var reader = try CollectionReader(value)
                while let element = try reader.next() {
                    if !parts[0].isNormal(element) { return false }
                }
            case .vector:
                var reader = VectorReader(value, elementByteCount: elementByteCount, dimension: dimension)
                while let element = try reader.next() {
                    if !parts[0].isNormal(element) { return false }
                }
            default:
                var reader = TupleReader(value)
                for part in parts {
                    if let field = try reader.next(), !part.isNormal(field) { return false }
                }
            }
            return true
        } catch {
            return true  // malformed; validation rejects it
        }
    }

    /// Whether the elements or keys are strictly ascending and all nested values are in normal form.
    private func isInOrder(_ value: RawSpan) throws(DecodingError) -> Bool {
        let isMap: Bool = kind == .map
        var ahead = try CollectionReader(value, isMap: isMap)
        var behind = try CollectionReader(value, isMap: isMap)
        var isFirst = true
        while let later = try ahead.next() {
            if !parts[0].isNormal(later) { return false }
            if !isFirst {
                guard let earlier = try behind.next() else { return true }
                if parts[0].order(earlier, later) >= 0 { return false }
                if isMap { _ = try behind.next() }
            }
            isFirst = false
            if isMap, let entryValue = try ahead.next(), !parts[1].isNormal(entryValue) { return false }
        }
        return true
    }

    /// Returns the value in normal form.
    ///
    /// - Throws: `InvalidValue` if the bytes are not a value of the type.
    public func normal(_ value: RawSpan) throws(InvalidValue) -> [UInt8] {
        guard hasUnorderedParts, value.byteCount > 0 else { return [UInt8](copying: value) }
        do {
            switch kind {
            case .set: return CollectionValue.set(try normalElements(value), form: parts[0])
            case .list: return CollectionValue.list(try normalElements(value))
            case .map: return try normalMap(value)
            case .vector: return try normalVector(value)
            default: return try normalFields(value)
            }
        } catch let error as InvalidValue {
            throw error
        } catch {
            throw InvalidValue("Not enough bytes to read a \(kind)")
        }
    }

    private func normalElements(_ value: RawSpan) throws -> [[UInt8]] {
        var reader = try CollectionReader(value)
        var elements: [[UInt8]] = []
        while let element = try reader.next() { elements.append(try parts[0].normal(element)) }
        return elements
    }

    private func normalMap(_ value: RawSpan) throws -> [UInt8] {
        var reader = try CollectionReader(value, isMap: true)
        var entries: [(key: [UInt8], value: [UInt8])] = []
        while let key = try reader.next() {
            let normalKey: [UInt8] = try parts[0].normal(key)
            guard let entryValue = try reader.next() else { break }
            entries.append((key: normalKey, value: try parts[1].normal(entryValue)))
        }
        return CollectionValue.map(entries, keyForm: parts[0])
    }

    private func normalVector(_ value: RawSpan) throws -> [UInt8] {
        var reader = VectorReader(value, elementByteCount: elementByteCount, dimension: dimension)
        var writer = ByteWriter(capacity: value.byteCount)
        while let element = try reader.next() {
            let normalElement: [UInt8] = try parts[0].normal(element)
            writer.writeVectorElement(normalElement.span.bytes, hasLength: elementByteCount == 0)
        }
        return writer.array()
    }

    private func normalFields(_ value: RawSpan) throws -> [UInt8] {
        var reader = TupleReader(value)
        var fields: [[UInt8]?] = []
        for part in parts where !reader.isAtEnd {
            if let field = try reader.next() { fields.append(try part.normal(field)) } else { fields.append(nil) }
        }
        return CollectionValue.tuple(fields)
    }
}
