package import DataModel

/// The ranges that nodes gave up without proof that the new owners have their rows.
///
/// A range leaves a node through a ring change. When the change streamed it, that is the proof, and the node deletes
/// it. Everything else is recorded here, in the same metadata edit that takes the range away.
package struct RetainedRanges: Hashable, Sendable {
    package struct Key: Hashable, Sendable {
        package let keyspace: String
        package let node: NodeID
    }

    package struct Entry: Hashable, Sendable {
        /// Ranges of which the new owners may have no data. Only `nodetool cleanup --force` deletes them.
        package var unstreamed = TokenRanges.none
        /// Ranges that the new owners got from other replicas while this one was down, or that moved before the
        /// metadata recorded retained ranges. `nodetool cleanup` deletes them, and so does the node before it owns them
        /// again. If it gains them without streaming while it is down, it deletes them at startup (`MissedRanges`).
        package var unconfirmed = TokenRanges.none

        package static let none = Entry()

        package var isEmpty: Bool { unstreamed.isEmpty && unconfirmed.isEmpty }

        /// The unstreamed ranges of which the node was only a pending replica, so it may lack older rows. They are in both lists.
        package var partial: TokenRanges { unstreamed.intersection(unconfirmed) }

        /// The ranges that `nodetool cleanup` deletes without `--force`.
        package var deletable: TokenRanges { unconfirmed.subtracting(unstreamed) }

        package mutating func addUnstreamed(_ ranges: TokenRanges, isPartial: Bool) {
            if isPartial { unconfirmed = unconfirmed.union(ranges.subtracting(unstreamed)) }
            unstreamed = unstreamed.union(ranges)
        }

        package mutating func subtract(_ ranges: TokenRanges) {
            unstreamed = unstreamed.subtracting(ranges)
            unconfirmed = unconfirmed.subtracting(ranges)
        }
    }

    package private(set) var entries: [Key: Entry] = [:]

    package init() {}

    package subscript(keyspace: String, node: NodeID) -> Entry {
        get { entries[Key(keyspace: keyspace, node: node)] ?? Entry() }
        set { entries[Key(keyspace: keyspace, node: node)] = newValue.isEmpty ? nil : newValue }
    }

    /// The ranges of a keyspace that any node retains as unstreamed.
    package func unstreamed(of keyspace: String) -> TokenRanges {
        TokenRanges(entries.filter { $0.key.keyspace == keyspace }.flatMap(\.value.unstreamed.runs))
    }

    mutating func forget(keyspace: String) { entries = entries.filter { $0.key.keyspace != keyspace } }

    mutating func forget(_ node: NodeID) { entries = entries.filter { $0.key.node != node } }
}

extension ClusterMetadata {
    /// Records what nodes retain when ranges of keyspaces change their replicas.
    ///
    /// - Parameters:
    ///   - isStreamed: whether the new owners have fetched the ranges from enough replicas.
    ///   - bypassed: nodes that could not be streamed from.
    mutating func retain(_ moves: [RangeMove], of keyspaces: [String], isStreamed: Bool, bypassed: Set<NodeID>) {
        guard formats >= .replicationChanges else { return }
        var moved: [NodeID: [RingRange]] = [:]
        var unstreamed: [NodeID: [RingRange]] = [:]
        var unconfirmed: [NodeID: [RingRange]] = [:]
        for move in moves {
            for node in move.gainers + move.losers { moved[node, default: []].append(move.range) }
            for node in move.losers {
                if !isStreamed || move.after.allSatisfy(lostNodes.contains)
                    || move.before.allSatisfy(lostNodes.contains)
                {
                    unstreamed[node, default: []].append(move.range)
                } else if bypassed.contains(node) {
                    unconfirmed[node, default: []].append(move.range)
                }
            }
        }
        for keyspace in keyspaces where !ClusterMetadata.builtInKeyspaces.contains(keyspace) {
            if schema.keyspaces[keyspace]?.tables.isEmpty != false { continue }
            for (node, ranges) in moved where member(node)?.state != .left {
                var entry: RetainedRanges.Entry = retained[keyspace, node]
                // A node that has not yet learned that it gained a range has only stale rows in it.
                let gained: TokenRanges = gainedRanges(of: keyspace, by: node)
                // Streams from the other replicas do not carry rows that only the bypassed node has.
                let skipped: TokenRanges = TokenRanges(unconfirmed[node] ?? [])
                let undelivered: TokenRanges = entry.unstreamed.intersection(skipped)
                let kept: TokenRanges = TokenRanges(unstreamed[node] ?? [])
                // The node could never heal these, and no rebuild fetches from an incomplete range.
                let keptAgain: TokenRanges = entry.unstreamed.intersection(skipped.union(kept))
                entry.subtract(TokenRanges(ranges).subtracting(undelivered))
                missed[keyspace, node] = missed[keyspace, node].subtracting(keptAgain.subtracting(gained))
                entry.unconfirmed = entry.unconfirmed.union(gained)
                entry.unstreamed = entry.unstreamed.union(kept.subtracting(gained))
                retained[keyspace, node] = entry
                retainUnconfirmed(skipped.subtracting(undelivered), of: keyspace, by: node)
            }
        }
    }

    /// Makes a former owner keep ranges until an operator runs cleanup. The writes that it missed there no longer
    /// matter, and a range that stayed listed as missed would count as gained and be discarded.
    package mutating func retainUnconfirmed(_ ranges: TokenRanges, of keyspace: String, by node: NodeID) {
        var entry: RetainedRanges.Entry = retained[keyspace, node]
        missed[keyspace, node] = missed[keyspace, node].subtracting(ranges.subtracting(entry.unconfirmed))
        entry.unconfirmed = entry.unconfirmed.union(ranges)
        entry.unstreamed = entry.unstreamed.subtracting(ranges)
        retained[keyspace, node] = entry
    }

    /// Makes successors retain the ranges that an abort takes from them, if they may hold rows that no other node has:
    /// writes that they acknowledged in place of a dead node, or all rows of a sole replica that the abort does not
    /// wait for.
    ///
    /// - Parameter before: the metadata in which the change is in progress.
    mutating func retain(givenBackBy change: RingChange, in before: ClusterMetadata) {
        guard formats >= .replicationChanges else { return }
        let topology: Topology = Topology(before, local: .none)
        for (strategy, keyspaces) in before.keyspaces(movedBy: change) {
            var rangesByNode: [NodeID: [RingRange]] = [:]
            for move in topology.moves(of: change.id, strategy)
            where change.dead != nil || (change.isForced || change.isWithoutData) && move.before.count == 1 {
                for node in move.gainers { rangesByNode[node, default: []].append(move.range) }
            }
            for (node, ranges) in rangesByNode {
                let handedOver: TokenRanges = TokenRanges(ranges).intersection(change.handedOver)
                for keyspace in keyspacesWithData(among: keyspaces) {
                    // A node that has not yet learned that it gained a range has only stale rows in it.
                    let kept: TokenRanges = handedOver.subtracting(gainedRanges(of: keyspace, by: node))
                    retained[keyspace, node].unstreamed = retained[keyspace, node].unstreamed.union(kept)
                }
            }
        }
    }

    /// Makes all nodes retain their data, because earlier formats do not record how ranges changed owners. Under those
    /// formats, no node was asked to clear ranges for the changes in progress either.
    mutating func retainEverything() {
        for var change in changes where change.memberState != .joining {
            change.uncleared = members.filter { $0.state != .left }.map(\.id)
            set(change)
        }
        for keyspace in schema.keyspaces.keys where !ClusterMetadata.builtInKeyspaces.contains(keyspace) {
            for member in members where member.state != .left {
                retained[keyspace, member.id].unconfirmed = .wholeRing
            }
        }
    }
}
