import NodeMetrics
import RingChanges

/// An event of the cluster, with all nodes that have recorded it.
struct ObservedEvent: Sendable, Equatable {
    let event: HistoryEvent
    private(set) var observers: [String]

    /// How far apart the failure detectors of two nodes may report the same change.
    private static let detectionSeconds: UInt64 = 30

    /// Merges the records of several nodes, oldest first. An event has the time of its first observation.
    static func merge(_ records: [(observer: String, event: HistoryEvent)]) -> [ObservedEvent] {
        var merged: [ObservedEvent] = []
        var repetitions: [HistoryEvent: [Int]] = [:]
        for (observer, event) in records.sorted(by: { $0.event.seconds < $1.event.seconds }) {
            var key: HistoryEvent = event
            key.seconds = 0
            // A node that was cut off learns of metadata changes at any later time.
            let isMetadata: Bool = event.kind == .schema || event.kind == .ring
            // One node may have recorded several repetitions before another records the first.
            let unseen: [Int] = repetitions[key, default: []].filter { !merged[$0].observers.contains(observer) }
            let recent: Int? = unseen.first { event.seconds - merged[$0].event.seconds <= detectionSeconds }
            if let index: Int = recent ?? (isMetadata ? unseen.last : nil) {
                merged[index].observers.append(observer)
            } else {
                repetitions[key, default: []].append(merged.count)
                merged.append(ObservedEvent(event: event, observers: [observer]))
            }
        }
        return merged
    }
}
