import Shell

/// A script on standard input.
package enum PipedScript {
    /// Executes statements as they arrive through a pipe.
    package static func run(_ session: ShellSession) async -> Bool {
        var reader = ScriptReader()
        let lines: InputLines = session.inputLines
        var hasMore = true
        while hasMore {
            hasMore = lines.wait()
            while let line = lines.buffered() {
                for entry in reader.append(line: line, end: lines.lineEnd) {
                    if await session.stops(atLine: entry.line, of: "<stdin>") { return false }
                    guard await session.submit(entry, source: "<stdin>") else {
                        return await session.errorCount == 0
                    }
                }
            }
            // Unless more input arrives shortly, finish and report the pending statements before blocking on it.
            if !lines.hasMoreSoon { await session.finishStatements() }
        }
        await session.finishStatements()
        if await session.stops(atLine: reader.nextLine, of: "<stdin>") { return false }
        if let fault = lines.fault {
            await session.reportUnreadableInput(fault, fromLine: reader.nextLine)
        } else if let rest = reader.takeRemainder() {
            await session.reportIncompleteStatement(rest, source: "<stdin>")
        }
        return await session.errorCount == 0
    }
}
