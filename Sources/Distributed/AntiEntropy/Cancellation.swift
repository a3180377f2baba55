import Environment
import Synchronization

/// Cancels a repair or a pull, and ends its waits for other nodes, which may be slow or hung.
package final class Cancellation: Sendable {
    private let flag = Atomic<Bool>(false)
    /// What ends the waits that are in progress, by their numbers.
    private let waits = Mutex<(count: Int, ends: [Int: @Sendable () -> Void])>((0, [:]))

    package init() {}

    package var isCancelled: Bool { flag.load(ordering: .relaxed) }

    package func cancel() {
        flag.store(true, ordering: .relaxed)
        for (_, end) in waits.withLock({ exchange(&$0.ends, with: [:]) }).sorted(by: { $0.key < $1.key }) { end() }
    }

    /// Returns the result of `work`, or nil as soon as this is canceled. The work then continues in the background.
    func unlessCancelled<Value: Sendable>(on host: Host, _ work: @escaping @Sendable () async -> Value) async -> Value?
    {
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Value?, Never>) in
            let number: Int? = waits.withLock { waits in
                if isCancelled { return nil }
                waits.count += 1
                waits.ends[waits.count] = { continuation.resume(returning: nil) }
                return waits.count
            }
            guard let number else { return continuation.resume(returning: nil) }
            host.background.run("wait for a peer", on: host.loops.first(where: \.isCurrent) ?? host.loops[0]) {
                [self] in
                let value: Value = await work()
                if waits.withLock({ $0.ends.removeValue(forKey: number) }) != nil {
                    continuation.resume(returning: value)
                }
            }
        }
    }
}
