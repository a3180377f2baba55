import AntiEntropy

/// Estimates how long a transfer will go on, from its rate over the last one or two minutes. A pure value.
struct TimeEstimate {
    private static let window: Duration = .seconds(60)

    /// At most two, oldest first.
    private var samples: [(time: Duration, volume: StreamVolume)] = []

    /// Returns nil while there is no rate.
    mutating func secondsLeft(_ volume: StreamVolume, now: Duration) -> Int? {
        // Bytes that a restarted receiver reports again were not transferred now.
        if samples.last?.volume.total != volume.total { samples = [] }
        if samples.last.map({ now - $0.time >= TimeEstimate.window }) ?? true {
            samples = samples.suffix(1) + [(now, volume)]
        }
        guard let first = samples.first, volume.done > first.volume.done, now - first.time >= .seconds(1) else {
            return nil
        }
        let rate: Double = Double(volume.done - first.volume.done) / ((now - first.time) / .seconds(1))
        return Int(min(1e9, Double(volume.total - volume.done) / rate).rounded(.up))
    }
}
