import CQL
import Driver
package import Environment
package import Shell

/// The query shell, from its options to its exit status.
package enum ShellProgram {
    /// Every statement succeeded.
    package static let succeeded: Int32 = 0
    /// The shell could not connect, or was invoked incorrectly.
    package static let couldNotStart: Int32 = 1
    /// A statement of `-e`, `-f` or a pipe failed.
    package static let statementFailed: Int32 = 2

    /// Connects and executes the script or the interactive input to its end.
    ///
    /// - Returns: the exit status of the process.
    package static func run(
        options: ShellOptions, terminal: any ShellTerminal, files: any ShellFiles, host: Host
    ) async -> Int32 {
        for warning in options.warnings { terminal.writeError("Warning: \(warning)\n") }
        let hasScript: Bool = options.statements != nil || options.file != nil
        // The prompt outlives errors, so a pipe that must stop at one is run as a script.
        let isInteractive: Bool =
            !hasScript && (terminal.isInputTerminal || options.isTerminalForced && !options.stopsOnError)
        let session = ShellSession(
            options: options, isInteractive: isInteractive, terminal: terminal, files: files, host: host)
        do {
            try await session.connect()
        } catch {
            terminal.writeError("Connection error: \(message(on: error, options))\n")
            return couldNotStart
        }
        let status: Int32
        if isInteractive {
            var loop = InteractiveLoop(session: session, terminal: terminal, files: files, host: host)
            await loop.run()
            status = await session.stoppingErrorCount > 0 && !terminal.isInputTerminal ? statementFailed : succeeded
        } else {
            let script: InterruptibleWork = session.running
            // The first Ctrl-C waits for statements in flight; the second exits immediately.
            terminal.onInterrupt { script.interrupt() }
            status =
                await script.run(on: host) { await runScript(options, session, terminal, files) }.value
                ?? statementFailed
        }
        await session.finish()
        return status
    }

    /// Returns the message for a connection error, with advice.
    package static func message(on error: any Error, _ options: ShellOptions) -> String {
        switch error {
        case let fault as ShellOptions.ConfigurationFault: return fault.message
        case ClientError.authenticationRequired:
            return "the server requires authentication: \(LoginSources.advice)"
        case CQLError.badCredentials:
            let origin: String? = options.login.origin
            return ErrorText.text(error) + (origin.map { "; the password came from \($0)" } ?? "")
        case let error as ClientError:
            let errorText: String = error.description
            return errorText.contains("TLS") && !options.usesTLS ? errorText + "; use --ssl" : errorText
        default: return ErrorText.text(error)
        }
    }

    private static func runScript(
        _ options: ShellOptions, _ session: ShellSession, _ terminal: any ShellTerminal, _ files: any ShellFiles
    ) async -> Int32 {
        var didSucceed: Bool
        if let statements = options.statements {
            didSucceed =
                await session.runScript(
                    Array(statements.utf8), source: "<stdin>", isArgument: true) != .failed
        } else if let path = options.file {
            let contents: [UInt8]
            do {
                contents = try files.read(path)
            } catch {
                terminal.writeError("Can't open '\(path)': \(error)\n")
                return couldNotStart
            }
            didSucceed = await session.runScript(contents, source: path, isArgument: false) != .failed
        } else {
            didSucceed = await PipedScript.run(session)
        }
        return didSucceed ? succeeded : statementFailed
    }
}
