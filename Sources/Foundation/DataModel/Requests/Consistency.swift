/// A consistency level. The raw value is its code in the native protocol.
public enum Consistency: UInt16, CaseIterable, Sendable, CustomStringConvertible {
    case any = 0
    case one = 1
    case two = 2
    case three = 3
    case quorum = 4
    case all = 5
    case localQuorum = 6
    case eachQuorum = 7
    case serial = 8
    case localSerial = 9
    case localOne = 10
    case nodeLocal = 11

    /// Whether the level applies to the Paxos phase of lightweight transactions.
    @inlinable public var isSerial: Bool { self == .serial || self == .localSerial }

    /// Whether only replicas of the coordinator's datacenter count.
    @inlinable
    public var isDatacenterLocal: Bool {
        switch self {
        case .localOne, .localQuorum, .localSerial: true
        default: false
        }
    }

    /// The name in CQL, such as `LOCAL_QUORUM`.
    public var name: String {
        switch self {
        case .any: "ANY"
        case .one: "ONE"
        case .two: "TWO"
        case .three: "THREE"
        case .quorum: "QUORUM"
        case .all: "ALL"
        case .localQuorum: "LOCAL_QUORUM"
        case .eachQuorum: "EACH_QUORUM"
        case .serial: "SERIAL"
        case .localSerial: "LOCAL_SERIAL"
        case .localOne: "LOCAL_ONE"
        case .nodeLocal: "NODE_LOCAL"
        }
    }

    public var description: String { name }

    /// Looks up a level by name, ignoring case.
    public init?(named name: String) {
        let upper = name.uppercased()
        guard let found = Consistency.allCases.first(where: { $0.name == upper }) else { return nil }
        self = found
    }
}
