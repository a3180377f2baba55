package import Logging
import Synchronization

/// A ring buffer of a node's latest warnings and errors, for users without access to its log.
package final class RecentEvents: Sendable {
    package struct Event: Sendable, Hashable {
        package let microseconds: Int64
        package let level: Logger.Level
        package let label: String
        /// It has no partition keys.
        package let message: String
        package let fullMessage: String
    }

    private struct Ring {
        var events: [Event] = []
        /// The index of the oldest event once the buffer is full.
        var oldest = 0
    }

    package static let keptCount = 1_000
    private static let messageByteCount = 2_048

    private let ring = Mutex(Ring())

    package func add(_ microseconds: Int64, level: Logger.Level, label: String, message: String, fullMessage: String) {
        func truncated(_ text: String) -> String {
            String(decoding: text.utf8.prefix(RecentEvents.messageByteCount), as: UTF8.self)
        }
        let event: Event = Event(
            microseconds: microseconds, level: level, label: label, message: truncated(message),
            fullMessage: truncated(fullMessage))
        ring.withLock { ring in
            guard ring.events.count == RecentEvents.keptCount else { return ring.events.append(event) }
            ring.events[ring.oldest] = event
            ring.oldest = (ring.oldest + 1) % RecentEvents.keptCount
        }
    }

    /// Oldest first.
    package var all: [Event] {
        ring.withLock { Array($0.events[$0.oldest...] + $0.events[..<$0.oldest]) }
    }
}
