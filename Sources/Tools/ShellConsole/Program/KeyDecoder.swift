/// A decoded key press.
package enum Key: Equatable, Sendable {
    case character(Character)
    case enter, tab, backspace, delete, escape
    case left, right, up, down, home, end, wordLeft, wordRight, pageUp
    case killToEnd, killToStart, killWordBack, killWordForward, yank, transpose
    case interrupt, endOfInput, search, clearScreen, cancelSearch, suspend, openEditor
    /// The raw bytes of a bracketed paste; nil if it exceeds the size limit.
    case pasted([UInt8]?)
    /// An unrecognized sequence.
    case unknown
}

/// Turns the bytes that a terminal sends into keys: UTF-8, control characters, and the escape sequences of xterm.
package struct KeyDecoder {
    private enum KeyDecoderState {
        case ground
        /// After the Escape character.
        case escape
        /// After Ctrl-X.
        case controlX
        /// Inside `ESC [ … letter`.
        case sequence
        /// After `ESC O`.
        case shortSequence
        /// Inside a multibyte character.
        case character(missing: Int)
        /// Between the bracketed paste markers `ESC [ 200 ~` and `ESC [ 201 ~`.
        case paste
    }

    /// The maximum length of an escape sequence; a longer one is noise.
    private static let sequenceLimit: Int = 32
    private static let pasteByteLimit: Int = 16 << 20
    private static let pasteEnd: [UInt8] = Array("\u{1B}[201~".utf8)

    private var state: KeyDecoderState = .ground
    private var bytes: [UInt8] = []
    private var isPasteTooLong = false
    /// A byte that is not valid UTF-8.
    private var invalidByte: UInt8?

    package init() {}

    /// Takes the invalid byte that preceded the last key, if any.
    package mutating func takeInvalidByte() -> UInt8? {
        invalidByte.take()
    }

    /// Consumes a byte. Returns nil until a key is complete.
    package mutating func feed(_ byte: UInt8) -> Key? {
        switch state {
        case .ground: return start(byte)
        case .escape: return afterEscape(byte)
        case .controlX:
            state = .ground
            return byte == 0x05 ? .openEditor : start(byte)
        case .shortSequence:
            state = .ground
            return KeyDecoder.arrow(byte, modifier: nil)
        case .sequence:
            bytes.append(byte)
            if byte >= 0x40, byte <= 0x7E {
                state = .ground
                guard bytes == Array("200~".utf8) else { return finishSequence() }
                bytes = []
                state = .paste
                return nil
            }
            if bytes.count > KeyDecoder.sequenceLimit {
                state = .ground
                return .unknown
            }
            return nil
        case .character(let missing):
            guard byte & 0xC0 == 0x80 else {
                // The character is truncated, and this byte starts something else.
                invalidByte = bytes.first
                state = .ground
                return start(byte)
            }
            bytes.append(byte)
            if missing > 1 {
                state = .character(missing: missing - 1)
                return nil
            }
            state = .ground
            if let character = String(validating: bytes, as: UTF8.self)?.first { return .character(character) }
            invalidByte = bytes.first
            return nil
        case .paste: return paste(byte)
        }
    }

    private mutating func paste(_ byte: UInt8) -> Key? {
        bytes.append(byte)
        if byte == UInt8(ascii: "~"), bytes.suffix(KeyDecoder.pasteEnd.count).elementsEqual(KeyDecoder.pasteEnd) {
            defer {
                state = .ground
                isPasteTooLong = false
                bytes = []
            }
            return .pasted(isPasteTooLong ? nil : Array(bytes.dropLast(KeyDecoder.pasteEnd.count)))
        }
        if bytes.count > KeyDecoder.pasteByteLimit {
            // Discard the rest of the paste, but keep the tail, which may be the start of the end marker.
            isPasteTooLong = true
            bytes.removeFirst(bytes.count - KeyDecoder.pasteEnd.count)
        }
        return nil
    }

    private mutating func start(_ byte: UInt8) -> Key? {
        switch byte {
        case 0x1B:
            state = .escape
            return nil
        case 0x18:
            state = .controlX
            return nil
        case 0x20..<0x7F: return .character(Character(Unicode.Scalar(byte)))
        case 0xC2...0xDF: return begin(byte, missing: 1)
        case 0xE0...0xEF: return begin(byte, missing: 2)
        case 0xF0...0xF4: return begin(byte, missing: 3)
        case 0x80...:
            invalidByte = byte
            return nil
        default: return KeyDecoder.control(byte)
        }
    }

    private mutating func begin(_ byte: UInt8, missing: Int) -> Key? {
        bytes = [byte]
        state = .character(missing: missing)
        return nil
    }

    private static func control(_ byte: UInt8) -> Key {
        switch byte {
        case 0x01: .home
        case 0x02: .left
        case 0x03: .interrupt
        case 0x04: .endOfInput
        case 0x05: .end
        case 0x06: .right
        case 0x07: .cancelSearch
        case 0x08, 0x7F: .backspace
        case 0x09: .tab
        case 0x0A, 0x0D: .enter
        case 0x0B: .killToEnd
        case 0x0C: .clearScreen
        case 0x0E: .down
        case 0x10: .up
        case 0x12: .search
        case 0x14: .transpose
        case 0x15: .killToStart
        case 0x17: .killWordBack
        case 0x19: .yank
        case 0x1A: .suspend
        default: .unknown
        }
    }

    private mutating func afterEscape(_ byte: UInt8) -> Key? {
        state = .ground
        switch byte {
        case UInt8(ascii: "["):
            bytes = []
            state = .sequence
            return nil
        case UInt8(ascii: "O"):
            state = .shortSequence
            return nil
        case 0x1B: return .escape
        case UInt8(ascii: "b"), UInt8(ascii: "B"): return .wordLeft
        case UInt8(ascii: "f"), UInt8(ascii: "F"): return .wordRight
        case UInt8(ascii: "d"), UInt8(ascii: "D"): return .killWordForward
        case 0x08, 0x7F: return .killWordBack
        default: return .unknown
        }
    }

    private func finishSequence() -> Key {
        guard let last = bytes.last else { return .unknown }
        let numbers: [Substring] = String(decoding: bytes.dropLast(), as: UTF8.self)
            .split(separator: ";", omittingEmptySubsequences: false)
        if last == UInt8(ascii: "~") {
            switch numbers.first {
            case "1", "7": return .home
            case "3": return .delete
            case "5": return .pageUp
            case "4", "8": return .end
            default: return .unknown
            }
        }
        return KeyDecoder.arrow(last, modifier: numbers.count > 1 ? numbers[1] : nil)
    }

    /// - Parameter modifier: `3` for Alt and `5` for Control, with which arrows move by words.
    private static func arrow(_ letter: UInt8, modifier: Substring?) -> Key {
        let movesByWord: Bool = modifier == "3" || modifier == "5"
        return switch letter {
        case UInt8(ascii: "A"): .up
        case UInt8(ascii: "B"): .down
        case UInt8(ascii: "C"): movesByWord ? .wordRight : .right
        case UInt8(ascii: "D"): movesByWord ? .wordLeft : .left
        case UInt8(ascii: "H"): .home
        case UInt8(ascii: "F"): .end
        default: .unknown
        }
    }
}
