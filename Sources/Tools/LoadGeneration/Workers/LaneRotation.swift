/// Chooses the connection for a paced request: round-robin over the nodes, and over each node's connections.
///
/// Hot. A node's requests share one connection until the next flush, so a burst costs one system call per node.
struct LaneRotation {
    /// For each target, the lane index at which the search starts, and whether it was chosen since the last flush.
    private var cursors: [(index: Int, isUsed: Bool)]
    private var target: Int = 0

    init(targetCount: Int) {
        cursors = Array(repeating: (0, false), count: targetCount)
    }

    /// Returns nil if every connection is closed or has `limit` requests in flight.
    mutating func next(of lanes: [LoadLane], limit: Int) -> LoadLane? {
        for _ in cursors.indices {
            target = target + 1 < cursors.count ? target + 1 : 0
            var index: Int = cursors[target].index
            for _ in lanes.indices {
                if index >= lanes.count { index = 0 }
                let lane: LoadLane = lanes[index]
                if lane.target == target, !lane.isBroken, lane.inFlightCount < limit {
                    cursors[target] = (index, true)
                    return lane
                }
                index += 1
            }
        }
        return nil
    }

    mutating func flushed() {
        for target in cursors.indices where cursors[target].isUsed {
            cursors[target] = (cursors[target].index + 1, false)
        }
    }
}
