import Synchronization

/// Counts the changes of users that wait for an earlier one, so that the metadata's listener can leave slow work for later.
package final class BlockedChanges: Sendable {
    private let count = Atomic<Int>(0)

    package var isEmpty: Bool { count.load(ordering: .relaxed) == 0 }

    func counting<Value>(if isCounted: Bool, _ wait: () async -> Value) async -> Value {
        count.add(isCounted ? 1 : 0, ordering: .relaxed)
        defer { count.subtract(isCounted ? 1 : 0, ordering: .relaxed) }
        return await wait()
    }
}
