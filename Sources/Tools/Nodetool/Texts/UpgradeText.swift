import AdminProtocol

/// Formats the upgrade status: the nodes, the format being written, what blocks the upgrade, and rollback safety.
enum UpgradeText {
    static func text(_ report: UpgradeReport, withPorts: Bool) -> String {
        var table = TextTable(separator: "  ")
        table.add("Node", "Status", "Release", "Newest format")
        for node in report.nodes {
            let release: String = node.release ?? (node.formats == nil ? "?" : "earlier")
            table.add(
                node.endpoint.text(withPort: withPorts), node.isUp ? "up" : "down", release,
                node.formats.map { "\($0)" } ?? "?")
        }
        return table.text() + "\n" + statusLines(report, withPorts).map { $0 + "\n" }.joined()
    }

    private static func statusLines(_ report: UpgradeReport, _ withPorts: Bool) -> [String] {
        guard report.canRollBack else {
            return [
                "The cluster writes format version \(report.written), the newest that its nodes support. A node "
                    + "can run any release that supports it."
            ]
        }
        var sentences: [String] = [
            "The cluster writes format version \(report.written): each node can be rolled back to the previous release."
        ]
        if let time = report.switchTime {
            sentences.append(
                "It switches to the newer format at \(time), unless a node starts or stops first. After that, rollback is impossible."
            )
        }
        let waiting: [UpgradeReport.Node] = report.nodes.filter(\.blocksUpgrade)
        if !waiting.isEmpty {
            let names: [String] = waiting.map { node in
                node.endpoint.text(withPort: withPorts) + (node.isUp ? "" : " (down)")
            }
            sentences.append(
                "It switches to format version \(report.newest) automatically when all nodes are up and support it. Waiting for "
                    + names.joined(separator: ", ") + ".")
        }
        return sentences
    }
}
