package import Primitives

/// A fault with its start time and duration.
package struct FaultEvent: Sendable, Equatable, CustomStringConvertible {
    package let startMilliseconds: Int
    package let durationMilliseconds: Int
    package let fault: Fault

    package init(startMilliseconds: Int, durationMilliseconds: Int, fault: Fault) {
        self.startMilliseconds = startMilliseconds
        self.durationMilliseconds = durationMilliseconds
        self.fault = fault
    }

    package var description: String {
        "\(startMilliseconds) ms, for \(durationMilliseconds) ms: \(fault)"
    }
}

/// The schedule of faults in a run: a value derived from a seed.
package struct FaultPlan: Sendable, Equatable {
    package let events: [FaultEvent]

    package init(_ events: [FaultEvent]) {
        self.events = events.sorted { $0.startMilliseconds < $1.startMilliseconds }
    }

    package var terminatesNodes: Bool { events.contains { $0.fault.terminatesNodes } }

    package var hasOnlyClockFaults: Bool { events.allSatisfy(\.fault.affectsClock) }

    var hasCorrectClocks: Bool { !events.contains(where: \.fault.affectsClock) }

    /// How long a request that its client has abandoned may still be in flight: the longest delaying fault plus the
    /// duration of a request.
    package var settlingMilliseconds: Int {
        let delayMilliseconds: [Int] = events.map { event in
            switch event.fault {
            case .pause, .split, .oneWay, .flapping, .slowDisk, .failingDisk, .fullDisk, .slowLink, .stutter, .distance,
                .packetLoss, .narrowLine, .hungDisk:
                event.durationMilliseconds
            default: 0
            }
        }
        return 4_000 + (delayMilliseconds.max() ?? 0)
    }

    /// Generates a plan. Each plan uses only a few kinds of faults, so that a run tests their combination and clients
    /// still make progress.
    ///
    /// - Parameter racks: the nodes of each rack.
    package static func drawn(
        _ generator: inout SeededGenerator, nodeCount: Int, racks: [[Int]] = [], lengthMilliseconds: Int
    ) -> FaultPlan {
        var kinds: [Kind] = Kind.allCases
        kinds.shuffle(using: &generator)
        // A third of the plans terminate no process. In those, no in-memory state may be lost.
        let keepsNodesRunning: Bool = generator.oneIn(3)
        if keepsNodesRunning { kinds.removeAll { $0.terminatesNodes } }
        if nodeCount == 1 { kinds.removeAll { $0.needsPeers } }
        if racks.count < 2 { kinds.removeAll(where: \.needsRacks) }
        kinds = Array(kinds.prefix(2 + generator.below(3)))
        var events: [FaultEvent] = []
        for _ in 0..<(4 + generator.below(8)) {
            let kind: Kind = generator.pick(kinds)
            let duration: Int = 200 + generator.below(generator.oneIn(3) ? 6_000 : 2_000)
            let start: Int = generator.below(max(1, lengthMilliseconds - duration))
            events.append(
                FaultEvent(
                    startMilliseconds: start, durationMilliseconds: duration,
                    fault: kind.fault(&generator, nodeCount: nodeCount, racks: racks)))
        }
        for _ in 0..<(2 + generator.below(6)) {
            let node: Int = generator.below(nodeCount)
            let start: Int = generator.below(lengthMilliseconds)
            let fault: Fault = generator.oneIn(2) ? .flush(node: node) : .compact(node: node)
            events.append(FaultEvent(startMilliseconds: start, durationMilliseconds: 0, fault: fault))
        }
        return FaultPlan(events)
    }

    /// Returns the plan plus one corruption of one node's files. Because it hits only one node, once, every quorum
    /// write survives on another node, and either a file or its backup copy stays intact.
    package func addingCorruption(
        _ generator: inout SeededGenerator, nodeCount: Int, lengthMilliseconds: Int
    ) -> FaultPlan {
        let duration: Int = 200 + generator.below(2_000)
        let event = FaultEvent(
            startMilliseconds: generator.below(max(1, lengthMilliseconds - duration)),
            durationMilliseconds: duration,
            fault: .corruption(node: generator.below(nodeCount), seed: generator.next()))
        return FaultPlan(events + [event])
    }

    /// Generates up to three short faults and some compactions, to accompany one operator step.
    ///
    /// There are no clock faults: with short grace periods, a wrong clock may legitimately purge a tombstone early.
    static func burst(_ generator: inout SeededGenerator, nodeCount: Int, lengthMilliseconds: Int) -> FaultPlan {
        let kinds: [Kind] = Kind.allCases.filter { $0 != .clockJump && $0 != .clockDrift && !$0.needsRacks }
        var events: [FaultEvent] = []
        for _ in 0..<generator.below(4) {
            events.append(
                FaultEvent(
                    startMilliseconds: generator.below(lengthMilliseconds),
                    durationMilliseconds: 200 + generator.below(2_800),
                    fault: generator.pick(kinds).fault(&generator, nodeCount: nodeCount)))
        }
        for _ in 0..<generator.below(4) {
            events.append(
                FaultEvent(
                    startMilliseconds: generator.below(lengthMilliseconds), durationMilliseconds: 0,
                    fault: .compact(node: generator.below(nodeCount))))
        }
        return FaultPlan(events)
    }

    private enum Kind: CaseIterable {
        case powerLoss, wholePowerLoss, kill, stop, pause, split, oneWay, flapping, breaking, slowLink, unreliable
        case clockJump, clockDrift, slowDisk, failingDisk, fullDisk, stutter, packetLoss, narrowLine, hungDisk
        case rackPowerLoss, rackSplit

        var needsRacks: Bool { self == .rackPowerLoss || self == .rackSplit }

        var terminatesNodes: Bool {
            switch self {
            case .powerLoss, .wholePowerLoss, .rackPowerLoss, .kill, .stop, .failingDisk, .fullDisk: true
            default: false
            }
        }

        /// Whether the fault affects links between nodes.
        var needsPeers: Bool {
            switch self {
            case .split, .oneWay, .flapping, .breaking, .slowLink, .unreliable, .packetLoss, .narrowLine: true
            default: false
            }
        }

        func fault(_ generator: inout SeededGenerator, nodeCount: Int, racks: [[Int]] = []) -> Fault {
            let node: Int = generator.below(nodeCount)
            let other: Int = (node + 1 + generator.below(max(1, nodeCount - 1))) % nodeCount
            switch self {
            case .powerLoss: return .powerLoss(nodes: [node])
            case .wholePowerLoss: return .powerLoss(nodes: Array(0..<nodeCount))
            case .rackPowerLoss: return .powerLoss(nodes: generator.pick(racks))
            case .rackSplit: return .split(nodes: generator.pick(racks))
            case .kill: return .kill(node: node)
            case .stop: return .stop(node: node)
            case .pause: return .pause(node: node)
            case .split: return .split(nodes: Kind.someNodes(&generator, nodeCount))
            case .oneWay: return .oneWay(from: node, to: other)
            case .flapping: return .flapping(node: node, periodMilliseconds: 50 + generator.below(800))
            case .breaking:
                return .breakingConnections(
                    nodes: Kind.someNodes(&generator, nodeCount), probability: 0.02 + 0.02 * Double(generator.below(5)))
            case .slowLink: return .slowLink(node, other, milliseconds: 5 + generator.below(400))
            case .unreliable: return .unreliableMessages(probability: 0.02 + 0.02 * Double(generator.below(5)))
            case .clockJump:
                let size: Int = generator.oneIn(3) ? 60_000 : 2_000
                return .clockJump(node: node, milliseconds: generator.below(size * 2 + 1) - size)
            case .clockDrift: return .clockDrift(node: node, partsPerMillion: generator.below(200_001) - 100_000)
            case .slowDisk: return .slowDisk(node: node, milliseconds: 10 + generator.below(1_500))
            case .failingDisk: return .failingDisk(node: node, probability: 0.05 + 0.1 * Double(generator.below(5)))
            case .fullDisk: return .fullDisk(node: node)
            case .stutter: return .stutter(node: node, periodMilliseconds: 50 + generator.below(800))
            case .packetLoss: return .packetLoss(node: node)
            case .narrowLine:
                return .narrowLine(
                    nodes: Kind.someNodes(&generator, nodeCount), bytesPerSecond: 10_000 << generator.below(5))
            case .hungDisk: return .hungDisk(node: node)
            }
        }

        /// Picks some nodes, ascending. It never picks all of them unless there is only one.
        private static func someNodes(_ generator: inout SeededGenerator, _ nodeCount: Int) -> [Int] {
            var nodes: [Int] = Array(0..<nodeCount)
            nodes.shuffle(using: &generator)
            return Array(nodes.prefix(1 + generator.below(max(1, nodeCount / 2)))).sorted()
        }
    }
}
