import LoadGeneration

/// The measurements of one run. In a comparison, they are the sum of the run's turns.
struct LoadMeasurement {
    var counts: LoadCounts = LoadCounts(operationCount: 1)
    /// Time advances only during the run's own turns.
    var series: [BenchReport.Sample] = []
    var histogramLines: [HistogramLog.Line] = []
    var backlog: Int = 0
    /// The targets that could not be reconnected before a turn.
    var lostTargets: Set<Int> = []
    private(set) var used: ResourceUsage = ResourceUsage(elapsedNanoseconds: 0)

    var seconds: Double { Double(used.elapsedNanoseconds) / 1e9 }

    mutating func add(_ turn: ResourceUsage) {
        used.elapsedNanoseconds += turn.elapsedNanoseconds
        if let nanoseconds = turn.serverNanoseconds {
            used.serverNanoseconds = (used.serverNanoseconds ?? 0) + nanoseconds
        }
        if let nanoseconds = turn.clientNanoseconds {
            used.clientNanoseconds = (used.clientNanoseconds ?? 0) + nanoseconds
        }
        let weight: Double = Double(turn.elapsedNanoseconds) / Double(max(1, used.elapsedNanoseconds))
        used.disk = Self.mean(used.disk, turn.disk, weight: weight)
        used.network = Self.mean(used.network, turn.network, weight: weight)
    }

    /// - Parameter weight: the turn's share of the time so far.
    private static func mean(_ earlier: DeviceUse?, _ turn: DeviceUse?, weight: Double) -> DeviceUse? {
        guard let earlier, let turn else { return earlier ?? turn }
        let (old, new): (Double, Double) = (earlier.share * (1 - weight), turn.share * weight)
        return DeviceUse(name: new > old ? turn.name : earlier.name, share: old + new)
    }
}
