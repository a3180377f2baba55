import Environment
import Synchronization

/// Shares temporary credentials among requests, and renews them well before they expire. Its methods block.
final class CredentialCache: Sendable {
    private struct Entry {
        var lease: CredentialFetcher.Lease?
        var renewalSeconds: Int64 = .min
        var failure: AttemptFailure?
    }

    private final class Slot: Sendable {
        let entry: Mutex<Entry> = Mutex(Entry())
        let fetching: Mutex<Void> = Mutex(())
    }

    private let slots: Mutex<[CredentialSource: Slot]> = Mutex([:])

    /// Credentials are renewed this long before their end, or after half of a shorter life.
    private static let leadSeconds: Int64 = 900
    private static let retrySeconds: Int64 = 10

    /// While a renewal runs or fails, the former credentials serve until their end.
    func credentials(from source: CredentialSource, _ fetcher: CredentialFetcher) throws(AttemptFailure)
        -> S3Credentials
    {
        if case .fixed(let credentials) = source { return credentials }
        let slot: Slot = slots.withLock { slots in
            let slot: Slot = slots[source] ?? Slot()
            slots[source] = slot
            return slot
        }
        func valid() -> S3Credentials? {
            slot.entry.withLock { $0.lease.flatMap { $0.endSeconds > fetcher.time.wallSeconds ? $0.credentials : nil } }
        }
        if valid() == nil {
            slot.fetching.withLock { _ in renew(slot, source, fetcher) }
        } else {
            slot.fetching.withLockIfAvailable { _ in renew(slot, source, fetcher) }
        }
        if let credentials = valid() { return credentials }
        let failure: AttemptFailure =
            slot.entry.withLock(\.failure) ?? AttemptFailure(.credentials, "They have expired; check the node's clock.")
        throw AttemptFailure(failure.kind, "Cannot get credentials from \(source). \(failure.reason)")
    }

    /// Has credentials that a server has rejected renewed by the next request.
    func reject(_ credentials: S3Credentials, from source: CredentialSource) {
        slots.withLock { $0[source] }?.entry.withLock {
            if $0.lease?.credentials == credentials, $0.failure == nil { $0.renewalSeconds = .min }
        }
    }

    private func renew(_ slot: Slot, _ source: CredentialSource, _ fetcher: CredentialFetcher) {
        let start: Int64 = fetcher.time.wallSeconds
        guard start >= slot.entry.withLock(\.renewalSeconds) else { return }
        let result: Result<CredentialFetcher.Lease, AttemptFailure> = Result { () throws(AttemptFailure) in
            try fetcher.fetch(source)
        }
        let now: Int64 = fetcher.time.wallSeconds
        slot.entry.withLock { entry in
            switch result {
            case .success(let lease):
                entry = Entry(
                    lease: lease,
                    renewalSeconds: max(
                        now + 1, lease.endSeconds - min(CredentialCache.leadSeconds, (lease.endSeconds - now) / 2)))
            case .failure(let failure):
                // A source that hangs holds up one request, so it is asked less often.
                let pause: Int64 = max(CredentialCache.retrySeconds, 4 * (now - start))
                (entry.failure, entry.renewalSeconds) = (
                    failure, max(now + 1, min(now + pause, entry.lease?.endSeconds ?? now))
                )
            }
        }
    }
}
