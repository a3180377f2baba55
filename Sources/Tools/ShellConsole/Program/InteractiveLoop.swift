import Environment
import Primitives
import Shell

/// The interactive prompt: reads and executes statements until the user exits.
struct InteractiveLoop {
    private enum LineEvent {
        case line(String)
        /// The line so far is to be opened in the external editor.
        case edit(String)
        case interrupted
        case ended
    }

    private let session: ShellSession
    private let terminal: any ShellTerminal
    private let files: any ShellFiles
    private let host: Host
    private var running: InterruptibleWork { session.running }
    private var editor = LineEditor()
    private var screen = LineScreen()
    private var reader = ScriptReader()
    /// Terminal bytes that have been read but belong to later lines.
    private var typed: [UInt8] = []
    private var typedOffset = 0
    /// The lines of the statement that is being typed.
    private var pendingLines: [String] = []
    /// The previous input with its line breaks and comments, for EDIT.
    private var previousInput: String?
    private var historyPath: String?
    /// The entries of the history file, to which other shells also add.
    private var savedHistory: LineHistory = LineHistory()

    /// A single read of this size is a paste, not typing.
    private static let pastePartByteCount: Int = 512
    private static let continuation: String = "   ... "

    init(session: ShellSession, terminal: any ShellTerminal, files: any ShellFiles, host: Host) {
        self.session = session
        self.terminal = terminal
        self.files = files
        self.host = host
    }

    mutating func run() async {
        let running: InterruptibleWork = self.running
        terminal.onInterrupt {
            _ = running.interrupt()
            return true
        }
        await session.printBanner()
        terminal.write("Use HELP for help.\n")
        await loadHistory()
        while true {
            let prompt: String = pendingLines.isEmpty ? await session.prompt : InteractiveLoop.continuation
            switch await readLine(prompt) {
            case .ended:
                terminal.write("\n")
                if let rest = reader.takeRemainder() { await session.reportIncompleteStatement(rest, source: nil) }
                return
            case .interrupted:
                reader = ScriptReader()
                pendingLines = []
            case .edit(let line):
                if await !edit(line) { editor.pastedLines = [line] }
            case .line(let line):
                if await enter(line) { return }
            }
        }
    }

    /// Consumes a line and executes the completed entries. Returns true if the user exits.
    private mutating func enter(_ line: String) async -> Bool {
        let command: ClientCommand? =
            reader.isInsideText ? nil : ClientCommand.parse(String(line.dropLast(line.hasSuffix(";") ? 1 : 0)))
        // No statement contains a backslash, so a shortcut also works inside one. A command word could be a name there.
        let isShortcut: Bool = command != nil && line.first { !$0.isWhitespace } == "\\"
        if command == .edit, terminal.isInputTerminal, isShortcut || !reader.isInsideStatement {
            _ = await edit("")
            return false
        }
        if reader.isInsideStatement, isShortcut {
            var separate: ScriptReader = ScriptReader()
            return await execute(separate.append(line: line))
        }
        let entries: [ScriptReader.Entry] = reader.append(
            line: line, end: terminal.isInputTerminal ? "\n" : session.inputLines.lineEnd)
        pendingLines.append(line)
        if !reader.isInsideStatement {
            await addToHistory()
            pendingLines = []
        }
        if reader.isInsideStatement, command == .exit || command == .help(topics: []) {
            terminal.writeError("A statement is in progress. End it with ; or discard it with Ctrl-C. \\q exits.\n")
        }
        return await execute(entries)
    }

    /// Executes entries in order; true when one of them exits the shell.
    private mutating func execute(_ entries: [ScriptReader.Entry]) async -> Bool {
        let session: ShellSession = self.session
        for (index, entry) in entries.enumerated() {
            if running.takeInterrupt() {
                discardPendingInput(hasMoreEntries: false, cause: "Interrupted")
                terminal.writeError("Interrupted: this statement was not executed.\n")
                break
            }
            let before: Int = await session.stoppingErrorCount
            let (outcome, isInterrupted) = await execute(entry)
            if outcome == .exit { return true }
            let isStopped: Bool = await session.stoppingErrorCount > before
            // With --tty the input can be a pipe, in which case all remaining input is the script.
            if isStopped, !terminal.isInputTerminal {
                discardPendingInput(hasMoreEntries: true, cause: "Stopped")
                return true
            }
            if isInterrupted || isStopped {
                discardPendingInput(
                    hasMoreEntries: index + 1 < entries.count, cause: isInterrupted ? "Interrupted" : "Stopped")
                break
            }
        }
        return false
    }

    /// Executes one entry. The rows of a COPY may have been pasted or typed with it.
    private mutating func execute(_ entry: ScriptReader.Entry) async -> (ShellSession.Outcome?, isInterrupted: Bool) {
        let session: ShellSession = self.session
        let readsRows: Bool =
            terminal.isInputTerminal && CopyCommand.readsInput(LevelPrefix(entry.text)?.statement ?? entry.text)
        let isPasted: Bool = editor.hasPasted
        if readsRows {
            session.inputLines.restart(typed: isPasted ? [] : Array(typed[typedOffset...]))
            if isPasted { session.inputLines.put(editor.takePastedText()) }
        }
        let (outcome, isInterrupted) = await running.run(on: host) { await session.run(entry, source: nil) }
        if readsRows {
            let rest: [UInt8] = session.inputLines.takeRest()
            if isPasted { editor.restore(pasted: rest) } else { (typed, typedOffset) = (rest, 0) }
        }
        return (outcome, isInterrupted)
    }

    /// Discards what was typed or pasted with the statement.
    private mutating func discardPendingInput(hasMoreEntries: Bool, cause: String) {
        let discardsInput: Bool =
            hasMoreEntries || reader.isInsideStatement || editor.hasPasted || typedOffset < typed.count
        // Without bracketed paste, a long text arrives in parts, and the later ones are still in the terminal.
        if typedOffset < typed.count || typed.count >= InteractiveLoop.pastePartByteCount, terminal.enterRawMode() {
            while terminal.hasInput(withinMilliseconds: 100), !terminal.read().isEmpty {}
            terminal.leaveRawMode()
        }
        editor.dropPasted()
        typed = []
        typedOffset = 0
        reader = ScriptReader()
        pendingLines = []
        if discardsInput {
            terminal.writeError("\(cause): the input after this statement was not executed.\n")
        }
    }

    /// Opens the statement in progress, or else the previous one, in the user's editor, and enters what is saved.
    ///
    /// - Returns: false if nothing was entered. The statement in progress is then kept.
    private mutating func edit(_ line: String) async -> Bool {
        let current: String = (pendingLines + (line.isEmpty ? [] : [line])).joined(separator: "\n")
        let text: String = current.isEmpty ? previousInput ?? editor.history.entries.last ?? "" : current
        let original: [UInt8] = text.isEmpty ? [] : Array((text + "\n").utf8)
        let command: String =
            ["VISUAL", "EDITOR"].compactMap { terminal.environmentVariable($0) }.first { !$0.isEmpty } ?? "vi"
        let problem: String
        do {
            let (status, saved): (Int32, [UInt8]) = try await terminal.edit(original, with: command, on: host.disk)
            _ = running.takeInterrupt()  // it was meant for the editor
            if status == 0, saved != original {
                let lines: [UInt8] = try TextDecoder.decode(saved)
                editor.restore(pasted: lines + (lines.last == 0x0A ? [] : [0x0A]) + editor.takePastedText())
                reader = ScriptReader()
                pendingLines = []
                return true
            }
            problem =
                status == 0
                ? "The text is unchanged" : "The editor '\(command)' ($VISUAL or $EDITOR) exited with status \(status)"
        } catch {
            problem = "Could not edit the statement: \(error)"
        }
        terminal.writeError(problem + ". Nothing was executed.\n")
        return false
    }

    // MARK: History

    private mutating func loadHistory() async {
        guard session.options.keepsHistory, let home = terminal.environmentVariable("HOME"), !home.isEmpty
        else { return }
        let path: String = home + "/.martlet/history"
        historyPath = path
        // A missing file means that there is no history yet.
        if let contents = try? files.read(path) { editor.history = LineHistory(contents: contents) }
        await session.setHistory(editor.history.shown)
    }

    private mutating func addToHistory() async {
        let input: String = pendingLines.joined(separator: "\n")
        let isSecret: Bool = LineHistory.hasPassword(input)
        editor.history.add(input, isSecret: isSecret)
        if !input.allSatisfy(\.isWhitespace) { previousInput = input }
        await session.setHistory(editor.history.shown)
        guard let historyPath, let home = terminal.environmentVariable("HOME") else { return }
        if let contents = try? files.read(historyPath), contents != savedHistory.contents {
            savedHistory = LineHistory(contents: contents)
        }
        if !isSecret { savedHistory.add(input) }
        do {
            try files.write(savedHistory.contents, to: historyPath, isPrivate: true)
        } catch {
            // Create the directory on first use. A failure to save the history is not fatal.
            try? await host.disk.createDirectory(home + "/.martlet")
            try? files.write(savedHistory.contents, to: historyPath, isPrivate: true)
        }
    }

    // MARK: Lines

    private mutating func readLine(_ prompt: String) async -> LineEvent {
        editor.begin()
        // Not in raw mode, where Ctrl-C would be read only after the whole paste.
        if let action = editor.insertNextPastedLine(), let event = await react(to: action, prompt) { return event }
        guard terminal.isInputTerminal, terminal.enterRawMode() else { return await readPlainLine(prompt) }
        // Enable bracketed paste while reading, so that pasted tabs do not trigger completion.
        terminal.write("\u{1B}[?2004h")
        defer {
            terminal.write("\u{1B}[?2004l")
            terminal.leaveRawMode()
        }
        draw(prompt)
        while true {
            if typedOffset >= typed.count {
                typed = terminal.read()
                _ = running.takeInterrupt()  // it came before these keys
                typedOffset = 0
                if typed.isEmpty { return .ended }
            }
            while typedOffset < typed.count {
                let byte: UInt8 = typed[typedOffset]
                typedOffset += 1
                guard let action = editor.feed(byte) else { continue }
                if let event = await react(to: action, prompt) { return event }
            }
            draw(prompt)
        }
    }

    private mutating func react(to action: LineEditor.Action, _ prompt: String) async -> LineEvent? {
        switch action {
        case .accepted(let line):
            // Text typed since the last redraw is not on the screen yet.
            let shown: [Character] = Array(line)
            terminal.write(
                screen.draw(prompt: prompt, text: shown, cursor: shown.count, columns: terminal.columnCount ?? 80))
            terminal.write(screen.finish())
            return .line(line)
        case .rejected(let message):
            draw(prompt)
            terminal.write(screen.finish())
            terminal.writeError(message + "\n")
            return nil
        case .interrupted:
            terminal.write(screen.finish())
            return .interrupted
        case .ended: return .ended
        case .clearScreen:
            terminal.write("\u{1B}[H\u{1B}[2J")
            screen.reset()
            return nil
        case .openEditor:
            draw(prompt)
            terminal.write(screen.finish())
            return .edit(String(editor.text))
        case .suspend:
            terminal.write(screen.finish() + "\u{1B}[?2004l")
            terminal.leaveRawMode()
            terminal.suspend()
            _ = terminal.enterRawMode()
            terminal.write("\u{1B}[?2004h")
            return nil
        case .wantsCompletion:
            draw(prompt)
            await complete()
            return nil
        }
    }

    /// Prompts and reads a line without editing, for input that is not a terminal.
    private func readPlainLine(_ prompt: String) async -> LineEvent {
        terminal.write(prompt)
        defer { _ = running.takeInterrupt() }
        if let line = session.inputLines.next() { return .line(line) }
        if let fault = session.inputLines.fault {
            await session.reportUnreadableInput(fault, fromLine: reader.nextLine)
        }
        return .ended
    }

    private mutating func draw(_ prompt: String) {
        terminal.write(
            screen.draw(
                prompt: editor.searchPrompt ?? prompt, text: editor.text, cursor: editor.cursor,
                columns: terminal.columnCount ?? 80))
    }

    private mutating func complete() async {
        let statement: String = (pendingLines + [editor.textBeforeCursor]).joined(separator: "\n")
        let completion = Completion(text: statement, following: String(editor.text[editor.cursor...]))
        let candidates: [String] = completion.matching(
            await session.candidates(for: completion.subject, startingWith: completion.prefix))
        guard let first = candidates.first else { return }
        if candidates.count == 1 {
            // A keyspace or directory name continues; a file name ends with its closing quote.
            let isOpen: Bool = first.hasSuffix(".") || first.hasSuffix("/")
            let end: String = isOpen ? "" : completion.isInString ? "' " : " "
            editor.replaceBeforeCursor(completion.prefix.count, with: first + end)
            return
        }
        let common: String = Completion.commonPrefix(candidates)
        if common.count > completion.prefix.count {
            editor.replaceBeforeCursor(completion.prefix.count, with: common)
            return
        }
        let names: String = NameColumns.drawn(candidates, lineWidth: terminal.columnCount ?? 80)
        terminal.write(screen.finish() + names)
    }
}
