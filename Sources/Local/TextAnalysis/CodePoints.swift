import CUTF8Proc

/// Case mapping and normalization of code points, using utf8proc. All operations take linear time.
enum CodePoints {
    /// The maximum number of combining marks normalized together. Sorting them takes quadratic time, and no language
    /// has more (Unicode Standard Annex 15, section 13).
    private static let maximumMarkCount: Int = 30

    static var unicodeVersion: String { String(cString: utf8proc_unicode_version()) }

    /// Returns nil for invalid UTF-8.
    static func decode(_ bytes: [UInt8]) -> [Int32]? {
        var points: [Int32] = []
        points.reserveCapacity(bytes.count)
        let hasError: Bool = transcode(bytes.makeIterator(), from: UTF8.self, to: UTF32.self, stoppingOnError: true) {
            points.append(Int32($0))
        }
        return hasError ? nil : points
    }

    /// Returns the code point at `offset` and the offset after it. An invalid byte decodes as U+FFFD.
    @inline(__always)
    static func next(in text: UnsafeRawBufferPointer, at offset: Int) -> (point: Int32, next: Int) {
        if text[offset] < 0x80 { return (Int32(text[offset]), offset &+ 1) }
        var point: Int32 = 0
        let start: UnsafePointer<UInt8>? = unsafe text.baseAddress?.assumingMemoryBound(to: UInt8.self)
        let count: Int = unsafe utf8proc_iterate(start?.advanced(by: offset), text.count - offset, &point)
        return count > 0 ? (point, offset + count) : (0xFFFD, offset + 1)
    }

    /// As in Java, non-breaking spaces are not whitespace.
    static func isWhitespace(_ point: Int32) -> Bool {
        if point < 0x80 { return point == 0x20 || (0x09...0x0D).contains(point) || (0x1C...0x1F).contains(point) }
        let separators: [utf8proc_category_t] = [UTF8PROC_CATEGORY_ZS, UTF8PROC_CATEGORY_ZL, UTF8PROC_CATEGORY_ZP]
        return separators.contains(utf8proc_category(point)) && ![0xA0, 0x2007, 0x202F].contains(point)
    }

    static func isLetterOrMark(_ point: Int32) -> Bool {
        (UTF8PROC_CATEGORY_LU.rawValue...UTF8PROC_CATEGORY_ME.rawValue).contains(utf8proc_category(point).rawValue)
    }

    /// Replaces the Halfwidth and Fullwidth Forms with their usual equivalents.
    static func narrowed(_ points: [Int32]) -> [Int32] {
        let forms: ClosedRange<Int32> = 0xFF01...0xFF9F
        guard points.contains(where: forms.contains) else { return points }
        let options: utf8proc_option_t = .init(rawValue: UTF8PROC_DECOMPOSE.rawValue | UTF8PROC_COMPAT.rawValue)
        return composed(points.flatMap { forms.contains($0) ? expand([$0], options) : [$0] })
    }

    static func encode(_ points: [Int32]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(points.count)
        for point in points {
            if let scalar = Unicode.Scalar(UInt32(point)) { UTF8.encode(scalar) { bytes.append($0) } }
        }
        return bytes
    }

    /// Lowercases with a single form of sigma, so that a word's prefix folds like the word. `ß` stays distinct from
    /// `ss`.
    static func lowercase(_ points: [Int32]) -> [Int32] {
        var lower: [Int32] = []
        lower.reserveCapacity(points.count)
        for point in points {
            switch point {
            case 0x130: lower += [0x69, 0x307]  // İ keeps its dot
            case 0x3C2: lower.append(0x3C3)
            default: lower.append(utf8proc_tolower(point))
            }
        }
        return lower
    }

    /// Upper case after full case folding, so that `ß` becomes `SS`.
    static func uppercase(_ points: [Int32]) -> [Int32] {
        expand(points, UTF8PROC_CASEFOLD).map { utf8proc_toupper($0) }
    }

    /// The canonical decomposition of each code point; marks are not reordered.
    static func decomposed(_ points: [Int32]) -> [Int32] { expand(points, UTF8PROC_DECOMPOSE) }

    /// Normalization Form C.
    static func composed(_ points: [Int32]) -> [Int32] {
        // Nothing below the combining marks changes.
        if points.allSatisfy({ $0 < 0x300 }) { return points }
        var (result, marks): ([Int32], Int) = ([], 0)
        var piece: [Int32] = []
        for point in decomposed(points) {
            let order: Int16 = combiningClass(point)
            marks = order == 0 ? 0 : marks + 1
            if marks > maximumMarkCount {
                result += compose(piece)
                (piece, marks) = ([], 1)
            }
            var index: Int = piece.count
            while order > 0, index > 0, combiningClass(piece[index - 1]) > order { index -= 1 }
            piece.insert(point, at: index)
        }
        return result + compose(piece)
    }

    static func combiningClass(_ point: Int32) -> Int16 { utf8proc_get_property(point).pointee.combining_class }

    private static func compose(_ ordered: [Int32]) -> ArraySlice<Int32> {
        var points: [Int32] = ordered
        let options = utf8proc_option_t(rawValue: UTF8PROC_COMPOSE.rawValue | UTF8PROC_STABLE.rawValue)
        let count: Int = utf8proc_normalize_utf32(&points, ordered.count, options)
        return count < 0 ? ordered[...] : points.prefix(count)
    }

    private static func expand(_ points: [Int32], _ option: utf8proc_option_t) -> [Int32] {
        var expanded: [Int32] = []
        expanded.reserveCapacity(points.count)
        // Case folding and canonical decomposition give at most four code points for one.
        let capacity: Int = 8
        var parts = [Int32](repeating: 0, count: capacity)
        for point in points {
            let count: Int = utf8proc_decompose_char(point, &parts, capacity, option, nil)
            if (1...capacity).contains(count) { expanded += parts.prefix(count) } else { expanded.append(point) }
        }
        return expanded
    }
}
