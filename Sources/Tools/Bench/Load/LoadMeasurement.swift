/// What has been measured for one run. In a comparison it is the sum of the run's turns.
struct LoadMeasurement {
    var counts: LoadCounts = LoadCounts(operationCount: 1)
    /// Time advances only during the run's own turns.
    var series: [BenchReport.Sample] = []
    var histogramLines: [String] = []
    var backlog: Int = 0
    private(set) var used: TimeUsed = TimeUsed(elapsedNanoseconds: 0)

    var seconds: Double { Double(used.elapsedNanoseconds) / 1e9 }

    mutating func add(_ turn: TimeUsed) {
        used.elapsedNanoseconds += turn.elapsedNanoseconds
        if let more = turn.serverNanoseconds { used.serverNanoseconds = (used.serverNanoseconds ?? 0) + more }
        if let more = turn.clientNanoseconds { used.clientNanoseconds = (used.clientNanoseconds ?? 0) + more }
        used.disk = [used.disk, turn.disk].compactMap { $0 }.max { $0.share < $1.share }
        used.network = [used.network, turn.network].compactMap { $0 }.max { $0.share < $1.share }
    }
}
