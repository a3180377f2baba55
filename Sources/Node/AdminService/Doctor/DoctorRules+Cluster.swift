import AdminProtocol
import Cluster
import NodeCore

/// The rules that compare nodes or shards with each other.
extension DoctorRules {
    /// A node is uneven if it owns this multiple of the others' mean. Four nodes in three racks reach 1.5.
    private static let ownershipFactor: Double = 1.6
    /// A node or shard is uneven if it holds twice the others' mean, and this much more.
    private static let excessByteCount: Int = 64 << 20

    var clusterSymptoms: [Symptom] {
        var found: [Symptom] = skewedClocks + differingSettings + nodes.flatMap(unevenShards)
        for (datacenter, members) in Dictionary(grouping: nodes.indices, by: { nodes[$0].datacenter }) {
            found += keyspaces.compactMap { weakness(of: $0, in: datacenter, members) }
            if members.count > 1, members.allSatisfy({ nodes[$0].isSettled }) { found += unevenNodes(members) }
        }
        return found
    }

    /// A wrong clock sees all others as wrong. Of two nodes that disagree, the one that more nodes report is the culprit.
    private var skewedClocks: [Symptom] {
        let reports: [String: [Measurement]] = Dictionary(grouping: nodes.flatMap { $0[.clockOffset] }, by: \.subject)
        return nodes.flatMap { node in
            node[.clockOffset].filter {
                reports[$0.subject, default: []].count >= reports[node.address, default: []].count
            }.map { fact in
                var symptom: Symptom = Symptom(
                    .clockSkew, fact.subject,
                    "Compared with \(node.address), its clock is \(ClockSkew.describeOffset(Int64(fact.value))).",
                    isCritical: true)
                symptom.node = node.address
                return symptom
            }
        }
    }

    private var differingSettings: [Symptom] {
        var addresses: [String: [String: [String]]] = [:]
        for node in nodes {
            for fact in node[.setting] {
                addresses[fact.subject, default: [:]][fact.detail, default: []].append(node.address)
            }
        }
        return addresses.compactMap { name, byValue in
            // 1s and 1000ms are the same value.
            let meanings: [String] = byValue.keys.map { text in
                (SettingText.duration(text) ?? SettingText.size(text) ?? SettingText.rate(text)).map { "\($0)" } ?? text
            }
            guard Set(meanings).count > 1 else { return nil }
            let groups: [(key: String, value: [String])] = byValue.sorted {
                ($1.value.count, $0.key) < ($0.value.count, $1.key)
            }
            let values: [String] = groups.map { "\($0.key.isEmpty ? "unset" : $0.key) on \(Self.list($0.value))" }
            return Symptom(
                .settingsDiffer, "\(name) on \(Self.list(groups.dropFirst().flatMap(\.value)))",
                "It is \(values.joined(separator: "; ")).")
        }
    }

    /// Finds a node or rack without which some range has no quorum in a datacenter.
    private func weakness(of keyspace: KeyspaceLayout, in datacenter: String, _ members: [Int]) -> Symptom? {
        let sets: [[Int]] = keyspace.replicaSets.map { $0.filter { nodes[$0].datacenter == datacenter } }
        guard sets.contains(where: { !$0.isEmpty }), let count = sets.map(\.count).min() else { return nil }
        let simpleFactor: String? = members.count == nodes.count ? keyspace.replication["replication_factor"] : nil
        let factor: Int = (keyspace.replication[datacenter] ?? simpleFactor).flatMap { Int($0) } ?? count
        let quorum: Int = factor / 2 + 1
        let culprit: String = "keyspace \(keyspace.name) in \(datacenter)"
        if count > 0, count < quorum {
            return Symptom(
                .replication, culprit, "A quorum needs \(quorum) replicas, but there are nodes for only \(count).",
                isCritical: true)
        }
        // A single node is not meant to survive a failure.
        if nodes.count == 1 { return nil }
        if keyspace.replicaSets.contains(where: { $0.count == 1 }) {
            return Symptom(
                .replication, culprit, "It has one replica, so the loss of one node loses data.", isCritical: true)
        }
        if count == 0 {
            return Symptom(
                .replication, culprit, "Some ranges have no replica there, because SimpleStrategy ignores datacenters.")
        }
        if count <= quorum {
            return Symptom(
                .replication, culprit,
                "A quorum needs \(quorum) of \(count) replicas, so it fails while one node is down.")
        }
        // A single rack means that racks are not configured.
        let racks: [String] = Set(members.map { nodes[$0].rack }).sorted()
        let vital: [String] = racks.filter { rack in sets.contains { $0.count { nodes[$0].rack != rack } < quorum } }
        guard racks.count > 1, !vital.isEmpty else { return nil }
        return Symptom(
            .rackLayout, culprit, "Some ranges have no quorum while rack \(vital.joined(separator: " or ")) is down.")
    }

    private func unevenNodes(_ members: [Int]) -> [Symptom] {
        var found: [Symptom] = []
        for keyspace in keyspaces {
            let total: Double = members.reduce(0) { $0 + keyspace.shares[$1] }
            for member in members {
                let share: Double = keyspace.shares[member]
                let others: Double = (total - share) / Double(members.count - 1)
                guard share > Self.ownershipFactor * others else { continue }
                found.append(
                    Symptom(
                        .unevenNodes, nodes[member].address,
                        "It owns \(NumberText.percent(share, places: 0)) of keyspace \(keyspace.name), "
                            + "and the other nodes \(NumberText.percent(others, places: 0)) on average."))
            }
        }
        let sizes: [Measurement] = members.map { nodes[$0] }.filter { !$0[.shardSize].isEmpty }.map { node in
            Measurement(
                kind: .shardSize, subject: node.address, value: node[.shardSize].reduce(0) { $0 + $1.value },
                reference: node[.shardSize].reduce(0) { $0 + $1.reference })
        }
        return found + oversized(sizes).map { Symptom(.unevenNodes, $0.name, $0.evidence) }
    }

    private func unevenShards(of node: Examination) -> [Symptom] {
        oversized(node.isSettled ? node[.shardSize] : []).map {
            Symptom(.unevenShards, "shard \($0.name) of \(node.address)", $0.evidence)
        }
    }

    /// Compares each lower bound with the others' upper bounds, so that the timing of compactions causes no finding.
    private func oversized(_ sizes: [Measurement]) -> [(name: String, evidence: String)] {
        guard sizes.count > 1 else { return [] }
        let total: Int = sizes.reduce(0) { $0 + $1.reference }
        return sizes.compactMap { size in
            let others: Int = (total - size.reference) / (sizes.count - 1)
            guard size.value > others + max(others, Self.excessByteCount) else { return nil }
            let table: String = size.detail.isEmpty ? "" : " Its largest table is \(size.detail)."
            return (
                size.subject,
                "It holds \(NumberText.byteCount(size.reference)), and the others \(NumberText.byteCount(others)) on average.\(table)"
            )
        }
    }
}
