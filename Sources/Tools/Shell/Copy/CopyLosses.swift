import DataModel

/// Counts the exported values that a CSV file cannot distinguish from null.
package struct CopyLosses {
    /// The null marker, if it is always quoted, so that quotes cannot mark it as a value.
    private let ambiguousMarker: String?
    private var emptyCount: Int = 0
    private var markerCount: Int = 0

    package init(_ options: CopyOptions) {
        self.ambiguousMarker = options.dialect.needsQuotes(options.null) ? options.null : nil
    }

    mutating func note(_ bytes: [UInt8]?, type: CQLType, writtenAs field: CSVField) {
        guard let bytes else { return }
        if (try? CopyLosses.hasEmptyValue(bytes.span.bytes, type)) == true {
            emptyCount += 1
        } else if ambiguousMarker?.utf8.elementsEqual(field.text.utf8) == true {
            markerCount += 1
        }
    }

    /// Lines for standard error.
    package var warnings: [String] {
        var lines: [String] = []
        if emptyCount > 0 {
            lines.append(
                "Warning: zero-length values of types other than text and blob were written as null "
                    + "(fields affected: \(emptyCount)).\n")
        }
        if markerCount > 0 {
            lines.append(
                "Warning: values that equal the NULL marker will be imported as null (fields affected: \(markerCount)). "
                    + "Use a marker that needs no quotes.\n")
        }
        return lines
    }

    private static func hasEmptyValue(_ bytes: RawSpan, _ type: CQLType) throws -> Bool {
        switch type.kind {
        case .text, .ascii, .blob: return false
        case _ where bytes.isEmpty: return true
        case .tuple, .userDefined:
            var reader: TupleReader = TupleReader(bytes)
            for part in type.parts {
                if let field = try reader.next(), try hasEmptyValue(field, part) { return true }
            }
        case .list, .set, .map:
            let parts: [CQLType] = type.parts
            var reader: CollectionReader = try CollectionReader(bytes, isMap: type.kind == .map)
            var index: Int = 0
            while let element = try reader.next() {
                if try hasEmptyValue(element, parts[index % parts.count]) { return true }
                index += 1
            }
        default: break
        }
        return false
    }
}
