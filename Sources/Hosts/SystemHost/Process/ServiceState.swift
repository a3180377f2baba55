import CSystemCalls

/// Reports the process's state to the service manager (sd_notify(3)). Does nothing without a service manager.
package enum ServiceState: String, Sendable {
    case ready = "READY=1"
    case stopping = "STOPPING=1"

    package func notifyServiceManager() {
        guard let socket = ProcessResources.environmentVariable("NOTIFY_SOCKET"), !socket.isEmpty else { return }
        // Ignore failures: the manager detects an exit on its own, and there is nowhere else to report them.
        _ = martlet_notify(socket, rawValue)
    }
}
