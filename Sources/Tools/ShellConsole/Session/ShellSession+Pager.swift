import Environment
import Shell

/// Chooses between `$PAGER` and the built-in pager.
extension ShellSession {
    func startPager(isEnabled: Bool) {
        pager = isEnabled ? Pager(terminal, running: running) : nil
        let command: String = terminal.environmentVariable("PAGER") ?? ""
        heldOutput = pager == nil || command.allSatisfy(\.isWhitespace) ? nil : ExternalPagerBuffer(command: command)
    }

    func finishPager() async {
        await showHeldOutput()
        pager?.finish()
        (pager, heldOutput) = (nil, nil)
    }

    /// Runs `$PAGER` on the collected output, unless that fits the screen.
    func showHeldOutput() async {
        guard let held = heldOutput, let height = pager?.height, held.lineCount > height || held.isWide,
            !Task.isCancelled, await held.show(on: terminal, host.disk)
        else { return releaseHeldOutput() }
        heldOutput = ExternalPagerBuffer(command: held.command)
    }

    /// Leaves the collected output, and the rest of the statement's, to the built-in pager.
    func releaseHeldOutput() {
        guard let held = heldOutput else { return }
        heldOutput = nil
        // After Ctrl-C, skip paging. A short result is still shown, because it may say whether a write was applied.
        if Task.isCancelled, held.lineCount > pager?.height ?? 0 { return }
        _ = pager?.write(held.text, scrollsSideways: held.isWide)
    }
}
