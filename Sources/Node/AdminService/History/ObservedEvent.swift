/// An event of the cluster, with all nodes that have recorded it.
struct ObservedEvent: Sendable, Equatable {
    let event: HistoryEvent
    private(set) var observers: [String]

    /// How far apart the failure detectors of two nodes may report the same change.
    private static let detectionSeconds: UInt64 = 30

    /// Merges the records of several nodes, oldest first. An event has the time of its first observation.
    static func merge(_ records: [(observer: String, event: HistoryEvent)]) -> [ObservedEvent] {
        var merged: [ObservedEvent] = []
        var latest: [HistoryEvent: Int] = [:]
        for (observer, event) in records.sorted(by: { $0.event.seconds < $1.event.seconds }) {
            var key: HistoryEvent = event
            key.seconds = 0
            // A node that was cut off learns of metadata changes at any later time.
            let isMetadata: Bool = event.kind == .schema || event.kind == .ring
            if let index: Int = latest[key], !merged[index].observers.contains(observer),
                isMetadata || event.seconds - merged[index].event.seconds <= detectionSeconds
            {
                merged[index].observers.append(observer)
            } else {
                latest[key] = merged.count
                merged.append(ObservedEvent(event: event, observers: [observer]))
            }
        }
        return merged
    }
}
