import Environment
import SystemHost

#if !WITHOUT_TLS
import TLSHost
#endif

/// The TLS implementation of this executable.
///
/// Compiling BoringSSL takes minutes, so the first build in a clone leaves it out. On its first use of TLS, such an
/// executable replaces itself with `tools/build`, which builds TLS and runs the same command line again. TLS is always
/// set up before the first request, so no work is repeated.
enum TLSSupport {
    /// Builds TLS before `martlet cluster` starts nodes that may need it, because their startup timeout is shorter than
    /// the build.
    ///
    /// - Parameter settings: the nodes' settings, as key=value.
    static func require(forNodeSettings settings: [String]) {
        let all: [String] = settings + EnvironmentVariables.all.map { "\($0.name)=\($0.value)".lowercased() }
        let isNeeded: Bool = all.contains { setting in
            setting.contains("encryption_options") || setting.contains("admin_tls")
                || setting.contains("tracing_endpoint=https")
        }
        if isNeeded { require() }
    }

    #if !WITHOUT_TLS
    static var securing: any ChannelSecuring { TLSSecuring() }

    static func require() {}
    #else
    static var securing: any ChannelSecuring { DeferredSecuring() }

    /// Builds TLS and restarts the command. Returns only if the executable is not in a clone.
    static func require() {
        // In a clone, the executable is .build-release/TRIPLE/release/martlet.
        let scratch: [Substring] = (LocalProcess.executablePath ?? "").split(separator: "/").dropLast(3)
        guard scratch.last == ".build-release" else { return }
        let script: String = "/" + (scratch.dropLast() + ["tools", "build"]).joined(separator: "/")
        CurrentProcess.replace(with: script, arguments: ["tls", "--run"] + CommandLine.arguments.dropFirst())
    }

    private struct DeferredSecuring: ChannelSecuring {
        private let fault: SecurityFault = .unusable(
            "this executable was built without TLS; run tools/build tls in the clone, and use the new executable")

        func make(_ security: ServerSecurity, atSeconds seconds: Int64) throws(SecurityFault) -> any ChannelSecurity {
            TLSSupport.require()
            throw fault
        }

        func make(_ security: ClientSecurity, atSeconds seconds: Int64) throws(SecurityFault) -> any ChannelSecurity {
            TLSSupport.require()
            throw fault
        }
    }
    #endif
}
