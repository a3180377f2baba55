package import Environment
import SystemHost

#if TLS
import TLSHost
#endif

/// The event loops and sockets of all sessions of a process.
package enum ClientSystem {
    /// One loop handles hundreds of thousands of requests per second. Nodes are spread over the loops.
    private static let loopCount: Int = 2

    /// Created when the first session connects; lives until the process exits.
    private static let system = OperatingSystem(loopCount: loopCount, diskThreadCount: 1, securing: securing)

    private static var securing: (any ChannelSecuring)? {
        #if TLS
        return TLSSecuring()
        #else
        return nil
        #endif
    }

    package static var host: Host { system.host }
}

/// TLS was requested, but the package was built without the `TLS` trait.
public struct TLSMissing: Error, CustomStringConvertible {
    public var description: String {
        "TLS is not part of this build: add traits: [\"TLS\"] to the dependency on the package martlet"
    }
}
