import ArgumentParser
import DevelopmentCluster
import Nodetool
import ShellConsole
import SystemHost

/// `martlet nodetool`: the administration tool.
struct NodetoolCommand: AsyncParsableCommand {
    // The tool has its own help command, and -h is the host, as in Cassandra's nodetool.
    static let configuration = CommandConfiguration(
        commandName: "nodetool", abstract: "Inspect and manage a node and its cluster through the admin port.",
        helpNames: [])

    @Argument(parsing: .captureForPassthrough, help: "The same commands as Cassandra's nodetool; 'help' lists them.")
    var arguments: [String] = []

    func run() async throws {
        let system = OperatingSystem(loopCount: 1, diskThreadCount: 1, securing: TLSSupport.securing)
        let interruptionMessage: String? = NodetoolProgram.interruptionMessage(arguments)
        ProcessSignals.onTermination { signal in
            if case .interrupt = signal, let interruptionMessage {
                Terminal.write("\n\(interruptionMessage)\n", to: .error)
            }
            ProcessResources.exit(signal == .interrupt ? 130 : 143)
        }
        let localNodes: [NodetoolProgram.LocalAdminEndpoint] = await ClusterFolder.endpoints(system).map {
            NodetoolProgram.LocalAdminEndpoint(host: $0.address, port: $0.adminPort)
        }
        let credentialSource = NodetoolCredentials(
            user: ProcessResources.environmentVariable(LoginSources.userVariable),
            password: ProcessResources.environmentVariable(LoginSources.passwordVariable)
        ) { question, isSecret in
            Terminal.prompt(question, isSecret: isSecret)
        }
        let program = NodetoolProgram(
            host: system.host, localNodes: localNodes, credentialSource: credentialSource,
            isErrorTerminal: Terminal.isTerminal(.error)
        ) { text in
            Terminal.write(text, to: .output)
        } writeError: { text in
            Terminal.write(text, to: .error)
        }
        ProcessResources.exit(await program.run(arguments))
    }
}
