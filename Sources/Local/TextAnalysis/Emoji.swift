/// Finds emoji with their modifiers, and sequences of them (Unicode Technical Standard 51, section 1.4).
enum Emoji {
    private static let flagLetters: ClosedRange<Int32> = 0x1F1E6...0x1F1FF
    private static let joiner: Int32 = 0x200D
    private static let keycap: Int32 = 0x20E3
    private static let emojiStyle: Int32 = 0xFE0F
    private static let textStyle: Int32 = 0xFE0E

    /// Returns the end of the emoji at an offset, or that offset if there is none.
    @inline(__always)
    static func end(in text: UnsafeRawBufferPointer, from start: Int) -> Int {
        text[start] < 0x80 && text[start] != UInt8(ascii: "#") && text[start] != UInt8(ascii: "*")
            ? start : sequenceEnd(in: text, from: start)
    }

    @inline(never)
    private static func sequenceEnd(in text: UnsafeRawBufferPointer, from start: Int) -> Int {
        var (last, end): (Int32, Int) = CodePoints.next(in: text, at: start)
        func accept(_ isWanted: (Int32) -> Bool) -> Bool {
            guard end < text.count, case let next = CodePoints.next(in: text, at: end), isWanted(next.point) else {
                return false
            }
            (last, end) = next
            return true
        }
        if last < 0x80 {
            _ = accept { $0 == emojiStyle }
            return accept { $0 == keycap } ? end : start
        }
        if flagLetters.contains(last) { return accept { flagLetters.contains($0) } ? end : start }
        guard isPictograph(last) else { return start }
        while last == joiner && accept(isPictograph) || accept({ $0 != textStyle && WordBreak($0) == .extend }) {}
        return end
    }

    /// The ranges include code points that are reserved for emoji, so that terms do not change with the version of Unicode.
    private static func isPictograph(_ point: Int32) -> Bool {
        switch point {
        case 0x2600...0x2605, 0x2607...0x2612, 0x2614...0x2685, 0x2690...0x2705, 0x2708...0x2712, 0x2763...0x2767,
            0x1F000...0x1F0FF,
            0x1F300...0x1F53D, 0x1F546...0x1F64F, 0x1F680...0x1F6FF, 0x1F7D5...0x1F7FF, 0x1F90C...0x1FAFF:
            true
        default: point >= 0x80 && Unicode.Scalar(UInt32(point))?.properties.isEmoji == true
        }
    }
}
