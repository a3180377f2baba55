import ArgumentParser
import DevelopmentCluster
import Environment
import Shell
import ShellConsole
import SystemHost

/// The login, TLS and timeout flags of the commands that read cqlshrc.
struct ConnectionArguments: ParsableArguments {
    @OptionGroup var login: LoginArguments

    @Option(name: .long, help: "The native protocol version: 3, 4 or 5 (default: the highest supported).")
    var protocolVersion: UInt8?

    @Option(name: .long, help: "The request timeout in seconds (default: 10).")
    var requestTimeout: Double?

    @Option(name: .long, help: "The connection timeout in seconds (default: 5).")
    var connectTimeout: Double?

    @Option(name: .long, help: "The configuration file (default: ~/.cassandra/cqlshrc, if it exists).")
    var cqlshrc: String?

    @Flag(name: .long, help: "Connect with TLS; the server certificate must be valid for HOST.")
    var ssl = false

    @Option(
        name: .long,
        help: "With --ssl: trust the CA certificates in this PEM file (certfile in the [ssl] section of cqlshrc).")
    var cafile: String?

    @Option(help: "With --ssl: the client certificate, in PEM.")
    var cert: String?

    @Option(help: "The client's private key, in PEM (default: the --cert file).")
    var key: String?

    /// Combines cqlshrc, the environment and the flags.
    func shellOptions(findZone: (String) -> DisplayZone.Offset?) throws -> ShellOptions {
        var options = ShellOptions()
        let path: String =
            cqlshrc ?? (ProcessResources.environmentVariable("HOME") ?? "") + "/.cassandra/cqlshrc"
        options.localZone = ProcessZone.current
        do {
            let file: ShellConfiguration? = try configuration(path, warnings: &options.warnings)
            if let file { try options.apply(file, findZone: findZone) }
            options.login = try login.find(file, at: path)
        } catch let fault as ShellOptions.ConfigurationFault {
            throw ValidationError(fault.message)
        } catch {
            throw ValidationError("\(error)")
        }
        try applySecurity(to: &options)
        if let requestTimeout { options.requestTimeout = try seconds(requestTimeout, "--request-timeout") }
        if let connectTimeout { options.connectTimeout = try seconds(connectTimeout, "--connect-timeout") }
        if let protocolVersion, !options.readVersion(protocolVersion) {
            throw ValidationError("protocol version \(protocolVersion) is not supported; use 3, 4 or 5")
        }
        return options
    }

    /// Sets the host and port from the arguments, the environment, or else the working directory's local cluster.
    static func locate(_ options: inout ShellOptions, host: String?, port: UInt16?, _ system: OperatingSystem)
        async throws
    {
        if let port = ProcessResources.environmentVariable("CQLSH_PORT").flatMap({ UInt16($0) }) { options.port = port }
        if let name = host ?? ProcessResources.environmentVariable("CQLSH_HOST"), !options.readHost(name) {
            throw ValidationError("'\(name)' is not HOST or HOST:PORT")
        }
        if let port { options.port = port }
        if !isPortGiven(host: host, port: port), options.configuration["connection", "port"] == nil {
            let isHostGiven: Bool =
                (host ?? ProcessResources.environmentVariable("CQLSH_HOST")
                    ?? options.configuration["connection", "hostname"]) != nil
            let localEndpoint: LocalEndpoint? = await ClusterFolder.endpoints(system).first {
                !isHostGiven || $0.address == options.hostName
            }
            if let localEndpoint {
                (options.hostName, options.port) = (localEndpoint.address, localEndpoint.nativePort)
            }
        }
    }

    private static func isPortGiven(host: String?, port: UInt16?) -> Bool {
        var parsed = ShellOptions()
        parsed.port = 0
        if let name = host ?? ProcessResources.environmentVariable("CQLSH_HOST") { _ = parsed.readHost(name) }
        return port != nil || parsed.port != 0 || ProcessResources.environmentVariable("CQLSH_PORT") != nil
    }

    private func applySecurity(to options: inout ShellOptions) throws {
        if ssl { options.usesTLS = true }
        if let name = ProcessResources.environmentVariable("SSL_CERTFILE") { options.security.trust(name) }
        if let word = ProcessResources.environmentVariable("SSL_VALIDATE") { options.security.readValidate(word) }
        if let cafile {
            guard options.usesTLS else { throw ValidationError("--cafile requires --ssl") }
            options.security.trust(cafile)
            options.security.readValidate("true")
        }
        if cert != nil || key != nil {
            guard options.usesTLS else { throw ValidationError("--cert and --key require --ssl") }
            options.security.identify(certificate: cert, key: key)
        }
    }

    /// Reads cqlshrc. Only an explicitly named file must exist and be readable.
    private func configuration(_ path: String, warnings: inout [String]) throws -> ShellConfiguration? {
        do {
            return try ShellConfiguration(contents: try SmallFiles.read(path))
        } catch DiskError.notFound where cqlshrc == nil {
            return nil
        } catch let error as DiskError {
            guard cqlshrc == nil else { throw error }
            warnings.append("cqlshrc is not used: \(error).")
            return nil
        } catch {
            // Without its settings, the shell could connect to another host, or without TLS.
            throw ValidationError("\(path): \(error); save the file as UTF-8")
        }
    }

    private func seconds(_ number: Double, _ name: String) throws -> Duration {
        guard number > 0, number < 1_000_000 else { throw ValidationError("\(name) must be more than 0 seconds") }
        return .seconds(number)
    }
}
