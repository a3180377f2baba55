import AdminProtocol
import DataModel

/// Formats the streams in `netstats` as Cassandra does.
enum StreamText {
    static func running(_ json: JSONValue, isHuman: Bool, withPorts: Bool) -> String {
        let streams: [JSONValue] = json["streams"].elements.filter { !$0["is_done"].isTrue }
        if streams.isEmpty { return "Not sending any streams.\n" }
        return operations(streams, isHuman: isHuman, withPorts: withPorts)
    }

    /// Formats the active and the recently finished streams.
    static func all(_ json: JSONValue, isHuman: Bool, withPorts: Bool) -> String {
        let streams: [JSONValue] = json["streams"].elements
        if streams.isEmpty { return "There are no streams.\n" }
        return operations(streams, isHuman: isHuman, withPorts: withPorts)
    }

    /// Formats one block for each operation, with a section for each peer.
    private static func operations(_ streams: [JSONValue], isHuman: Bool, withPorts: Bool) -> String {
        var text = ""
        for stream in distinct(streams, by: ["id", "title"]) {
            text += "\(stream["title"].plainText) \(stream["id"].plainText)\n"
            let operationStreams: [JSONValue] = streams.filter {
                $0["id"] == stream["id"] && $0["title"] == stream["title"]
            }
            for peer in distinct(operationStreams, by: ["peer", "port"]) {
                text += "    /\(address(peer, withPorts))\n"
                let withPeer: [JSONValue] = operationStreams.filter {
                    $0["peer"] == peer["peer"] && $0["port"] == peer["port"]
                }
                for (direction, verbs) in [("receiving", ("Receiving", "received")), ("sending", ("Sending", "sent"))] {
                    let sessions: [JSONValue] = withPeer.filter { $0["direction"] == .string(direction) }
                    if !sessions.isEmpty { text += Totals(sessions).text(verbs.0, verbs.1, isHuman: isHuman) }
                }
            }
        }
        return text
    }

    private static func distinct(_ streams: [JSONValue], by names: [String]) -> [JSONValue] {
        var found: [JSONValue] = []
        for stream in streams where !found.contains(where: { known in names.allSatisfy { known[$0] == stream[$0] } }) {
            found.append(stream)
        }
        return found
    }

    private static func address(_ stream: JSONValue, _ withPorts: Bool) -> String {
        Endpoint(stream["peer"].plainText, stream["port"].integerValue)
            .text(withPort: withPorts && stream["port"] != .null)
    }

    /// The totals of one operation, peer and direction. A sending node has one stream for each table.
    private struct Totals {
        var files = 0
        var fileTotal = 0
        var bytes = 0
        var byteTotal = 0
        var rows = 0
        var tables = 0
        var tableTotal = 0
        var names: [String] = []
        var failure: String?
        var isDone = true

        init(_ sessions: [JSONValue]) {
            for session in sessions {
                files += session["files"].integerValue
                fileTotal += session["files_total"].integerValue
                bytes += session["bytes"].integerValue
                byteTotal += session["bytes_total"].integerValue
                rows += session["rows"].integerValue
                tables += session["tables"].integerValue
                tableTotal += session["tables_total"].integerValue
                if session["table"] != .null { names.append(session["table"].plainText) }
                if session["failure"] != .null { failure = session["failure"].plainText }
                if !session["is_done"].isTrue { isDone = false }
            }
        }

        func text(_ verb: String, _ participle: String, isHuman: Bool) -> String {
            // The totals are estimates, which the transferred amounts may exceed.
            let expectedBytes: Int = max(bytes, byteTotal)
            let expectedFiles: Int = max(files, fileTotal)
            func size(_ count: Int) -> String { isHuman ? NumberText.byteCount(count) : "\(count) bytes" }
            var text: String = "        \(verb) \(expectedFiles) files, \(size(expectedBytes)) total. "
            text += "Already \(participle) \(files) files (\(percent(files, expectedFiles))), "
            text += "\(size(bytes)) total (\(percent(bytes, expectedBytes)))\n"
            var details: [String] = []
            if tableTotal > 0 { details.append("\(tables) of \(tableTotal) tables") }
            if rows > 0 { details.append("\(rows) rows \(participle)") }
            details += names
            if isDone { details.append(failure ?? "done") }
            return details.isEmpty ? text : text + "            \(details.joined(separator: ", "))\n"
        }

        private func percent(_ part: Int, _ whole: Int) -> String {
            NumberText.percent(whole == 0 ? 1 : Double(part) / Double(whole), places: 2)
        }
    }
}
