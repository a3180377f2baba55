import CSystemCalls
import Glibc

/// Handles the signals that ask the process to terminate (SIGINT, SIGTERM) or to reload its files (SIGHUP).
package enum ProcessSignals {
    package enum Termination: Sendable {
        /// Ctrl-C.
        case interrupt
        case terminate
        /// The terminal was closed, or a reload was requested.
        case hangUp
    }

    /// Calls `handler` on a dedicated thread for every signal, and ignores SIGPIPE from now on. Call it only once.
    ///
    /// - Parameter catchesHangUp: whether SIGHUP is also reported. Otherwise it terminates the process as usual.
    /// - Returns: whether the handlers were installed.
    @discardableResult
    package static func onTermination(
        catchesHangUp: Bool = false, _ handler: @escaping @Sendable (Termination) -> Void
    ) -> Bool {
        let descriptor: Int32 = martlet_catch_termination(catchesHangUp ? 1 : 0)
        guard descriptor >= 0 else { return false }
        let reader = SignalReader(descriptor: descriptor, handler: handler)
        var thread = pthread_t()
        let context: UnsafeMutableRawPointer = Unmanaged.passRetained(reader).toOpaque()
        let status: Int32 = pthread_create(
            &thread, nil,
            { context in
                guard let context else { return nil }
                martlet_name_thread("martlet-signals")
                Unmanaged<SignalReader>.fromOpaque(context).takeRetainedValue().serve()
                return nil
            }, context)
        if status == 0 {
            pthread_detach(thread)
        } else {
            Unmanaged<SignalReader>.fromOpaque(context).release()
        }
        return status == 0
    }

    private final class SignalReader: Sendable {
        private let descriptor: Int32
        private let handler: @Sendable (Termination) -> Void

        init(descriptor: Int32, handler: @escaping @Sendable (Termination) -> Void) {
            self.descriptor = descriptor
            self.handler = handler
        }

        func serve() {
            var number: UInt8 = 0
            while retrying({ read(descriptor, &number, 1) }) == 1 {
                switch Int32(number) {
                case SIGINT: handler(.interrupt)
                case SIGHUP: handler(.hangUp)
                default: handler(.terminate)
                }
            }
        }
    }
}
