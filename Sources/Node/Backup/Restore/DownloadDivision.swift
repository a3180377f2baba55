import AdminProtocol
import Cluster
import DataModel
import Primitives

/// Divides the backed-up copies of each token range among the replicas that restore it. A pure value.
///
/// The copies are nearly equal. Each replica downloads its own, and then fetches what differs from the others.
struct DownloadDivision {
    /// Tokens that the same nodes restore.
    struct Group {
        let keyspace: String
        let tokens: TokenRanges
        /// Ascending, and not empty.
        let nodes: [NodeID]
    }

    var groups: [Group] = []

    func limited(to share: RestorePlacement.Share) -> DownloadDivision {
        DownloadDivision(groups: groups.filter { share[$0.keyspace]?.intersection($0.tokens).isEmpty == false })
    }

    /// Returns the tokens that a node downloads of each copy. A node that is left without one takes the first.
    ///
    /// - Parameter copies: the tokens for which each copy is complete, in the order of the backup.
    func tokens(of node: NodeID, in keyspace: String, among copies: [TokenRanges]) -> [TokenRanges] {
        var result: [TokenRanges] = copies.map { _ in TokenRanges.none }
        for group in groups where group.keyspace == keyspace {
            guard let rank = group.nodes.firstIndex(of: node) else { continue }
            // The tokens that the copies so far have covered zero times, once, and so on.
            var layers: [TokenRanges] = [group.tokens]
            for (index, complete) in copies.enumerated() {
                for depth in layers.indices.reversed() {
                    let covered: TokenRanges = layers[depth].intersection(complete)
                    if covered.isEmpty { continue }
                    if depth + 1 == layers.count { layers.append(TokenRanges.none) }
                    (layers[depth], layers[depth + 1]) = (
                        layers[depth].subtracting(covered), layers[depth + 1].union(covered)
                    )
                    if depth % group.nodes.count == rank { result[index] = result[index].union(covered) }
                }
            }
            var rest: TokenRanges = TokenRanges(layers.prefix(rank + 1).flatMap(\.runs))
            for (index, complete) in copies.enumerated() where !rest.isEmpty {
                (result[index], rest) = (result[index].union(rest.intersection(complete)), rest.subtracting(complete))
            }
        }
        return result
    }
}

extension DownloadDivision {
    var json: JSONValue {
        .array(
            groups.map {
                .record(["keyspace": .string($0.keyspace), "tokens": .tokens($0.tokens), "nodes": .nodes($0.nodes)])
            })
    }

    init(json: JSONValue) throws {
        self.groups = try json.elements.map { (element: JSONValue) -> Group in
            let record: JSONRecord = try JSONRecord(element)
            return Group(
                keyspace: try record.text("keyspace"), tokens: try record.tokens("tokens"),
                nodes: try record.nodes("nodes"))
        }
    }
}
