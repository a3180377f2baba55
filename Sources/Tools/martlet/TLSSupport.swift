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
    #if !WITHOUT_TLS
    static var securing: any ChannelSecuring { TLSSecuring() }

    static func prepare(forNode arguments: [String]) {}
    #else
    static var securing: any ChannelSecuring { DeferredSecuring() }

    /// Builds TLS before `martlet cluster` starts a node that may need it, because the node's startup timeout is
    /// shorter than the build.
    static func prepare(forNode arguments: [String]) {
        let settings: [String] = arguments + EnvironmentVariables.all.map { "\($0.name)=\($0.value)".lowercased() }
        let isNeeded: Bool = settings.contains { setting in
            setting.contains("encryption_options") || setting.contains("tracing") && setting.contains("=https://")
        }
        if isNeeded { _ = buildAndRestart() }
    }

    /// Returns only if the executable is not in a clone, or the script cannot be started.
    private static func buildAndRestart() -> SecurityFault {
        // The executable is .build-release/TRIPLE/release/martlet.
        let clone: [Substring] = (LocalProcess.ownProgram ?? "").split(separator: "/").dropLast(4)
        let script: String = "/" + (clone + ["tools", "build"]).joined(separator: "/")
        CurrentProcess.replace(with: script, arguments: ["tls", "--run"] + CommandLine.arguments.dropFirst())
        return .unusable("this executable was built without TLS; run tools/build tls in the clone, and use the result")
    }

    private struct DeferredSecuring: ChannelSecuring {
        func make(_ security: ServerSecurity, atSeconds seconds: Int64) throws(SecurityFault) -> any ChannelSecurity {
            throw buildAndRestart()
        }

        func make(_ security: ClientSecurity, atSeconds seconds: Int64) throws(SecurityFault) -> any ChannelSecurity {
            throw buildAndRestart()
        }
    }
    #endif
}
