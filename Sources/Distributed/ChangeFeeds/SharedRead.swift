import DataModel

/// Fills one page of changes from several sources: the shards of a node, or the replicas of a range. A pure value.
///
/// Each source first reads a little more than its share. Only those that end before the page is full are asked again, for more each time.
/// So the work follows the size of the page, however many sources there are and however the changes are spread over them.
struct SharedRead {
    /// The last request to each source.
    private(set) var requests: [ReadRequest]
    /// Nil for a source that has not responded.
    private(set) var responses: [ChangeReadResponse?]
    private let limit: Int
    private let byteLimit: Int
    private var roundCount: Int = 1

    private static let roundLimit: Int = 6
    private static let growth: Int = 4

    /// - Parameter sources: a request for the whole page from each, and the fraction of the changes that it is expected to have.
    init(_ sources: [(request: ReadRequest, share: Double)]) {
        limit = sources.first?.request.limit ?? 0
        byteLimit = sources.first?.request.byteLimit ?? 0
        responses = sources.map { _ in nil }
        requests = sources.map { whole, share in
            var request: ReadRequest = whole
            let expected: Double = Double(whole.limit) * share
            request.limit = min(whole.limit, Int(expected + expected.squareRoot()) + 1)
            request.byteLimit = min(whole.byteLimit, Int(Double(whole.byteLimit) * share * 1.5) + 1)
            return request
        }
    }

    /// Adds the response to a source's last request. One that cannot extend the earlier ones ends the read.
    mutating func add(_ response: ChangeReadResponse?, from source: Int) {
        guard let earlier = responses[source] else {
            responses[source] = response
            return
        }
        guard var response, response.incomplete == earlier.incomplete else {
            roundCount = SharedRead.roundLimit
            return
        }
        response.records = earlier.records + response.records
        responses[source] = response
    }

    /// The time at which the changes read so far fill the page. A change counts once, however many replicas have it.
    private var fullTime: Int64? {
        var sizes: [(time: Int64, byteCount: Int)] = []
        for case let response? in responses {
            for record in response.records { sizes.append((record.time, record.bytes.count)) }
        }
        sizes.sort { $0.time < $1.time }
        var (count, byteCount, last): (Int, Int, Int64) = (0, 0, .min)
        for size in sizes where size.time > last {
            (count, byteCount, last) = (count + 1, byteCount + size.byteCount, size.time)
            if count > limit || byteCount >= byteLimit { return size.time }
        }
        return nil
    }

    /// The time up to which the page is complete.
    var through: Int64 { responses.reduce(fullTime ?? .max) { min($0, $1?.through ?? .max) } }

    /// Prepares the next requests, and returns their sources; none if the page is done.
    mutating func nextRound() -> [Int] {
        guard roundCount < SharedRead.roundLimit else { return [] }
        roundCount += 1
        let end: Int64 = fullTime ?? .max
        return requests.indices.filter { source in
            // A source that has filled the page alone is not asked again.
            guard let response = responses[source], response.through < min(end, requests[source].through),
                response.records.count < limit
            else { return false }
            requests[source].start = response.through + 1
            requests[source].through = min(end, requests[source].through)
            requests[source].limit = min(limit, requests[source].limit * SharedRead.growth)
            requests[source].byteLimit = min(byteLimit, requests[source].byteLimit * SharedRead.growth)
            return true
        }
    }
}
