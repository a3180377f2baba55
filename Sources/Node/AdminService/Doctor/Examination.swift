import AdminProtocol
import DataModel

/// One fact that a node has measured. `DoctorRules` decides whether it is a problem.
struct Measurement: Sendable, Equatable {
    /// The raw values are sent between nodes (docs/formats/internode.md). Times are in seconds and sizes in bytes.
    enum Kind: String, Sendable {
        /// `subject` could not be measured, for the reason in `detail`.
        case failure
        /// `detail` is what the node cannot do.
        case impairment
        /// `detail` is how the port `subject` is exposed.
        case exposure
        /// `detail` is the value of the setting `subject`.
        case setting
        /// The clock of the peer `subject` is `value` microseconds ahead.
        case clockOffset
        /// The directory `subject` has `value` free, and the node's tables take `reference`.
        case freeSpace
        /// The free space `value` has fallen steadily by `reference` in `seconds`.
        case spaceTrend
        /// The shard `subject` holds at least `value` and at most `reference`, depending on flushes and compactions.
        case shardSize
        /// A partition of the table `subject` has the size `value`, and should not exceed `reference`.
        case partitionSize
        /// A partition had `value` requests in `seconds`, and its shard had `reference`.
        case partitionRequests
        /// A read of the table `subject` may consult `value` SSTables. `detail` is why they are not compacted, if known.
        case readDepth
        /// A read passed `value` tombstones or rejected rows, and returned `reference` rows. `detail` describes it.
        case tombstoneRead, failedTombstoneRead, filteringRead
        /// `value` of the `reference` ranges of the keyspace `subject` were not verified within `seconds`.
        case overdueRanges
        /// The newest backup of `subject` has the age `value`, and one is due every `reference` (0 without a schedule).
        case backupAge
        /// The same for the newest restorable time.
        case restorableAge
        /// The view `subject` lags by `value`. `detail` is its failure, if any.
        case viewLag
        /// The consumer `subject` lags by `value`, and changes are kept for `reference`. `detail` is set if it is lost.
        case consumerLag
    }

    let kind: Kind
    var subject: String = ""
    var value: Int = 0
    var reference: Int = 0
    var seconds: Int = 0
    var detail: String = ""
    /// The partition, for a caller who may read the table and for one who may not.
    var key: String?
    var token: Int?

    var json: JSONValue {
        .record([
            "kind": .string(kind.rawValue), "subject": .string(subject), "value": .integer(value),
            "reference": .integer(reference), "seconds": .integer(seconds), "detail": .string(detail),
            "key": .optional(key), "token": .optional(token),
        ])
    }

    /// Skips kinds from later releases.
    static func list(in json: JSONValue) throws(MalformedReport) -> [Measurement] {
        var found: [Measurement] = []
        for element in try JSONRecord(json).list("measurements") {
            let record: JSONRecord = try JSONRecord(element)
            guard let kind = Kind(rawValue: try record.text("kind")) else { continue }
            found.append(
                Measurement(
                    kind: kind, subject: try record.text("subject"), value: try record.integer("value"),
                    reference: try record.integer("reference"), seconds: try record.integer("seconds"),
                    detail: try record.text("detail"), key: try record.optionalText("key"),
                    token: try record.optionalInteger("token")))
        }
        return found
    }
}

/// One node's report, or why there is none.
struct Examination: Sendable {
    enum Outcome: Sendable, Equatable {
        case measured([Measurement])
        case down
        /// The node is starting, or its release has no doctor.
        case unsupported
        case failed(String)
    }

    let address: String
    let datacenter: String
    let rack: String
    /// False while the node joins, moves or leaves, when its amount of data means nothing.
    let isSettled: Bool
    let outcome: Outcome

    var measurements: [Measurement]? { if case .measured(let all) = outcome { all } else { nil } }

    subscript(kind: Measurement.Kind) -> [Measurement] { measurements?.filter { $0.kind == kind } ?? [] }
}

/// Where the replicas of a keyspace are. Nodes are indices into the list of examinations.
struct KeyspaceLayout: Sendable {
    let name: String
    let replication: [String: String]
    let replicaSets: [[Int]]
    /// The fraction of the keyspace that each node stores.
    let shares: [Double]
}
