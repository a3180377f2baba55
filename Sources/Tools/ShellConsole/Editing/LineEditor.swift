/// Edits one line: consumes terminal bytes and returns actions.
///
/// A pure value without access to the terminal: `LineScreen` draws the line, and `InteractiveLoop` does the I/O. The key
/// bindings are those of Emacs and readline.
package struct LineEditor: Sendable {
    package enum Action: Equatable, Sendable {
        case accepted(String)
        /// The line or a paste was rejected, with a message for the user.
        case rejected(String)
        /// Ctrl-C: the line is dropped.
        case interrupted
        /// Ctrl-D on an empty line.
        case ended
        /// Tab: the caller may insert a completion.
        case wantsCompletion
        case clearScreen
        /// Ctrl-Z.
        case suspend
        /// Ctrl-X Ctrl-E.
        case openEditor
    }

    private struct Search: Equatable {
        var query = ""
        var index: Int?
    }

    package var history: LineHistory
    package private(set) var text: [Character] = []
    /// The index of the character after the cursor.
    package private(set) var cursor = 0
    private var decoder = KeyDecoder()
    /// The index of the displayed history entry; nil for the new line.
    private var historyIndex: Int?
    /// The new line, saved while a history entry is displayed.
    private var stash: [Character] = []
    private var killed: [Character] = []
    private var isKilling = false
    private var search: Search?
    /// An invalid UTF-8 byte, which `replacementCharacter` represents in the line.
    private var invalidByte: UInt8?
    /// Whether characters were dropped because the line was full.
    private var isOverfull = false
    /// The pending pasted lines, in reverse order.
    var pastedLines: [String] = []
    /// The text that followed the cursor when a multi-line paste began.
    var pastedTail: [Character] = []

    /// The maximum length of a line.
    private static let characterLimit: Int = 1 << 20
    private static let replacementCharacter: Character = "\u{FFFD}"

    package init(history: LineHistory = LineHistory()) {
        self.history = history
    }

    /// Starts an empty line.
    package mutating func begin() {
        text = []
        cursor = 0
        historyIndex = nil
        stash = []
        isKilling = false
        search = nil
        invalidByte = nil
        isOverfull = false
    }

    /// The prompt during a history search.
    package var searchPrompt: String? {
        guard let search else { return nil }
        let isFailed: Bool = search.index == nil && !search.query.isEmpty
        return "(\(isFailed ? "failed " : "")reverse-i-search)`\(search.query)': "
    }

    package var textBeforeCursor: String { String(text[..<cursor]) }

    /// Consumes a byte from the terminal.
    package mutating func feed(_ byte: UInt8) -> Action? {
        let key: Key? = decoder.feed(byte)
        if let found = decoder.takeInvalidByte() {
            _ = press(.character(LineEditor.replacementCharacter))
            invalidByte = found
        }
        return key.flatMap { press($0) }
    }

    package mutating func press(_ key: Key) -> Action? {
        if search != nil, !pressInSearch(key) { return nil }
        let wasKilling: Bool = isKilling
        isKilling = false
        switch key {
        case .character(let character): insert([character])
        case .enter: return accept()
        case .tab: return .wantsCompletion
        case .interrupt: return .interrupted
        case .clearScreen: return .clearScreen
        case .suspend: return .suspend
        case .openEditor: return .openEditor
        case .endOfInput:
            if text.isEmpty { return .ended }
            removeForward()
        case .search:
            if historyIndex == nil { stash = text }
            search = Search()
        case .up: showHistory(older: true)
        case .down: showHistory(older: false)
        case .left, .right, .home, .end, .wordLeft, .wordRight: move(key)
        case .killToEnd, .killToStart, .killWordBack, .killWordForward: kill(key, continuing: wasKilling)
        case .backspace:
            guard cursor > 0 else { break }
            cursor -= 1
            text.remove(at: cursor)
        case .delete: removeForward()
        case .yank: insert(killed)
        case .transpose: transpose()
        case .pasted(let bytes): return paste(bytes)
        case .escape, .cancelSearch, .pageUp, .unknown: break
        }
        return nil
    }

    /// Replaces the `count` characters before the cursor, to complete a word.
    package mutating func replaceBeforeCursor(_ count: Int, with replacement: String) {
        let start: Int = max(0, cursor - count)
        text.removeSubrange(start..<cursor)
        cursor = start
        insert(Array(replacement))
    }

    // MARK: Editing

    mutating func insert(_ characters: [Character]) {
        guard text.count + characters.count <= LineEditor.characterLimit else {
            isOverfull = true
            return
        }
        for character in characters {
            // A combining mark joins the preceding character.
            if cursor > 0, let joined = LineEditor.joined(text[cursor - 1], character) {
                text[cursor - 1] = joined
            } else {
                text.insert(character, at: cursor)
                cursor += 1
            }
        }
    }

    /// Removes and returns the text after the cursor.
    mutating func cutTail() -> [Character] {
        defer { text.removeSubrange(cursor...) }
        return Array(text[cursor...])
    }

    /// Appends characters without moving the cursor.
    mutating func append(_ tail: [Character]) {
        text += tail
    }

    private static func joined(_ left: Character, _ right: Character) -> Character? {
        if left.isASCII && right.isASCII { return nil }
        let both: String = String(left) + String(right)
        return both.count == 1 ? both.first : nil
    }

    private mutating func removeForward() {
        if cursor < text.count { text.remove(at: cursor) }
    }

    private mutating func transpose() {
        guard text.count > 1, cursor > 0 else { return }
        let right: Int = cursor == text.count ? cursor - 1 : cursor
        text.swapAt(right - 1, right)
        cursor = right + 1
    }

    mutating func accept() -> Action {
        if isOverfull {
            begin()
            dropPasted()
            return .rejected(
                "The line has more than \(LineEditor.characterLimit) characters and was discarded. Save it in a "
                    + "file and use SOURCE '<file>'.")
        }
        if let invalidByte, text.contains(LineEditor.replacementCharacter) {
            dropPasted()
            return .rejected(
                "The line was not accepted: the byte \(LineEditor.digits(invalidByte)), shown as \(LineEditor.replacementCharacter), "
                    + "is not UTF-8. Correct it, and set the terminal to UTF-8.")
        }
        let line = String(text)
        begin()
        return .accepted(line)
    }

    private static func digits(_ byte: UInt8) -> String {
        "0x" + String(byte, radix: 16, uppercase: true)
    }

    private mutating func move(_ key: Key) {
        switch key {
        case .left: cursor = max(0, cursor - 1)
        case .right: cursor = min(text.count, cursor + 1)
        case .home: cursor = 0
        case .end: cursor = text.count
        case .wordLeft: cursor = wordStart()
        default: cursor = wordEnd()
        }
    }

    private func isWord(_ character: Character) -> Bool {
        character.isLetter || character.isNumber || character == "_"
    }

    private func wordStart() -> Int {
        var index: Int = cursor
        while index > 0, !isWord(text[index - 1]) { index -= 1 }
        while index > 0, isWord(text[index - 1]) { index -= 1 }
        return index
    }

    private func wordEnd() -> Int {
        var index: Int = cursor
        while index < text.count, !isWord(text[index]) { index += 1 }
        while index < text.count, isWord(text[index]) { index += 1 }
        return index
    }

    /// Cuts part of the line. Consecutive cuts are yanked together.
    private mutating func kill(_ key: Key, continuing: Bool) {
        let range: Range<Int>
        switch key {
        case .killToEnd: range = cursor..<text.count
        case .killToStart: range = 0..<cursor
        case .killWordBack:
            // Both Ctrl-W and Alt-Backspace cut back to the preceding whitespace, as only Ctrl-W does in shells.
            var start: Int = cursor
            while start > 0, text[start - 1].isWhitespace { start -= 1 }
            while start > 0, !text[start - 1].isWhitespace { start -= 1 }
            range = start..<cursor
        default: range = cursor..<wordEnd()
        }
        let cut: [Character] = Array(text[range])
        let isForward: Bool = range.lowerBound == cursor
        if continuing {
            killed = isForward ? killed + cut : cut + killed
        } else if !cut.isEmpty {
            killed = cut
        }
        text.removeSubrange(range)
        cursor = range.lowerBound
        isKilling = true
    }

    // MARK: History

    private mutating func showHistory(older: Bool) {
        let count: Int = history.entries.count
        let current: Int = historyIndex ?? count
        let targetIndex: Int = older ? current - 1 : current + 1
        guard targetIndex >= 0, targetIndex <= count, targetIndex != current else { return }
        if historyIndex == nil { stash = text }
        historyIndex = targetIndex == count ? nil : targetIndex
        text = targetIndex == count ? stash : Array(history.entries[targetIndex])
        cursor = text.count
    }

    /// Handles a key during a history search. Returns true if the key still needs normal handling.
    private mutating func pressInSearch(_ key: Key) -> Bool {
        guard var current = search else { return true }
        switch key {
        case .character(let character): current.query.append(character)
        case .pasted(let bytes?) where !bytes.contains(where: { $0 < 0x20 }):
            current.query += String(decoding: bytes, as: UTF8.self)
        case .backspace: current.query = String(current.query.dropLast())
        case .search:
            let end: Int = current.index ?? history.entries.count
            if let older = history.lastIndex(containing: current.query, before: end) { current.index = older }
            show(current)
            return false
        case .escape, .cancelSearch:
            search = nil
            historyIndex = nil
            text = stash
            cursor = text.count
            return false
        default:
            search = nil
            return true
        }
        current.index = history.lastIndex(containing: current.query, before: history.entries.count)
        show(current)
        return false
    }

    private mutating func show(_ current: Search) {
        search = current
        guard let index = current.index else { return }
        text = Array(history.entries[index])
        cursor = text.count
        historyIndex = index
    }
}
