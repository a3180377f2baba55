package import Cluster

/// A temporary fault. Nodes are identified by index.
package enum Fault: Sendable, Equatable {
    /// Machines lose power, and are restarted when the fault ends.
    case powerLoss(nodes: [Int])
    /// The process is killed with SIGKILL and then restarted.
    case kill(node: Int)
    /// An operator stops and restarts the node.
    case stop(node: Int)
    /// An operator stops the node and restarts it with a release that supports formats up to the given one.
    case release(node: Int, formats: FormatVersion)
    /// The process is suspended, as by SIGSTOP.
    case pause(node: Int)
    /// The process is suspended for three quarters of every period, as on an overcommitted host.
    case stutter(node: Int, periodMilliseconds: Int)
    /// The network is split between these nodes and the rest.
    case split(nodes: [Int])
    /// Messages from one node to another are dropped. The reverse direction works.
    case oneWay(from: Int, to: Int)
    /// An intermittent split.
    case flapping(node: Int, periodMilliseconds: Int)
    /// Internode connections break repeatedly, losing the data in flight.
    case breakingConnections(nodes: [Int], probability: Double)
    /// The link between two nodes has high and variable latency.
    case slowLink(Int, Int, milliseconds: Int)
    /// Packets between these nodes and the rest take a fixed time longer.
    case distance(nodes: [Int], milliseconds: Int)
    /// A twentieth of the packets between a node and the rest are lost, and retransmitted after 200 ms.
    case packetLoss(node: Int)
    /// All traffic between these nodes and the rest shares one line in each direction.
    case narrowLine(nodes: [Int], bytesPerSecond: Int)
    /// Individual internode messages are lost, duplicated or delayed.
    case unreliableMessages(probability: Double)
    /// The wall clock of a machine jumps.
    case clockJump(node: Int, milliseconds: Int)
    /// The wall clock of a machine runs too fast or too slowly.
    case clockDrift(node: Int, partsPerMillion: Int)
    /// Some disk operations are slow.
    case slowDisk(node: Int, milliseconds: Int)
    /// No disk operation completes.
    case hungDisk(node: Int)
    /// Disk operations fail. The node is restarted when the fault ends.
    case failingDisk(node: Int, probability: Double)
    /// The disk is full. The node is restarted when the fault ends.
    case fullDisk(node: Int)
    /// The process is killed with SIGKILL. Before it restarts, some files get corrupt or unreadable bytes.
    case corruption(node: Int, seed: UInt64)
    /// The memtables are flushed.
    case flush(node: Int)
    /// A major compaction runs.
    case compact(node: Int)
    /// The backup destination fails.
    case objectStore(ObjectStoreFault)

    /// Whether the fault terminates nodes, which lose their in-memory state.
    package var terminatesNodes: Bool {
        switch self {
        case .powerLoss, .kill, .stop, .release, .failingDisk, .fullDisk, .corruption: true
        default: false
        }
    }
}

extension Fault {
    var affectsClock: Bool {
        switch self {
        case .clockJump, .clockDrift: true
        default: false
        }
    }

    /// Whether the fault may prevent nodes from communicating or from processing messages promptly.
    var affectsCommunication: Bool {
        switch self {
        case .clockJump, .clockDrift, .flush, .compact, .objectStore: false
        default: true
        }
    }
}

extension Fault: CustomStringConvertible {
    package var description: String {
        func names(_ nodes: [Int]) -> String { nodes.map { "node\($0 + 1)" }.joined(separator: ",") }
        switch self {
        case .powerLoss(let nodes): return "power loss of \(names(nodes))"
        case .kill(let node): return "kill of \(names([node]))"
        case .stop(let node): return "stop of \(names([node]))"
        case .release(let node, let formats): return "stop of \(names([node])) for the release of formats \(formats)"
        case .pause(let node): return "pause of \(names([node]))"
        case .stutter(let node, let period): return "pauses of \(names([node])) every \(period) ms"
        case .distance(let nodes, let milliseconds): return "links of \(names(nodes)) take \(milliseconds) ms longer"
        case .packetLoss(let node): return "packet loss of \(names([node]))"
        case .narrowLine(let nodes, let rate): return "links of \(names(nodes)) share \(rate) bytes per second"
        case .hungDisk(let node): return "hung disk of \(names([node]))"
        case .split(let nodes): return "split of \(names(nodes)) from the others"
        case .oneWay(let source, let target): return "cut from \(names([source])) to \(names([target]))"
        case .flapping(let node, let period): return "flapping split of \(names([node])) every \(period) ms"
        case .breakingConnections(let nodes, let probability):
            return "breaking connections of \(names(nodes)), \(probability) of pieces"
        case .slowLink(let a, let b, let milliseconds):
            return "slow link between \(names([a])) and \(names([b])), up to \(milliseconds) ms"
        case .unreliableMessages(let probability): return "messages lost, doubled and late, \(probability) of them"
        case .clockJump(let node, let milliseconds): return "clock of \(names([node])) jumps by \(milliseconds) ms"
        case .clockDrift(let node, let parts): return "clock of \(names([node])) runs off by \(parts) ppm"
        case .slowDisk(let node, let milliseconds): return "slow disk of \(names([node])), up to \(milliseconds) ms"
        case .failingDisk(let node, let probability):
            return "failing disk of \(names([node])), \(probability) of operations"
        case .fullDisk(let node): return "full disk of \(names([node]))"
        case .corruption(let node, let seed): return "damaged files of \(names([node])), as \(seed) says"
        case .objectStore(let fault): return "object store: \(fault)"
        case .flush(let node): return "flush of \(names([node]))"
        case .compact(let node): return "compaction of \(names([node]))"
        }
    }
}
