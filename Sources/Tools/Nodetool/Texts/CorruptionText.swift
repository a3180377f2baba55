import AdminProtocol
import DataModel

/// Formats reports about corrupt SSTables.
enum CorruptionText {
    /// Formats the progress of background verification and the SSTables that are currently corrupt.
    static func status(_ json: JSONValue) -> String {
        var text: String
        let window: Int = json["window_seconds"].integerValue
        if window == 0 {
            text = "Background verification is disabled: sstable_verify_window is 0\n"
        } else {
            let (done, all): (Int, Int) = (json["read_bytes"].integerValue, json["bytes"].integerValue)
            let share: Int = all == 0 ? 100 : Int(Double(done) / Double(all) * 100)
            text = "All SSTables are verified every \(RepairText.duration(window * 1_000)): now \(share) % of "
            text += "\(NumberText.byteCount(all))\n"
            let since: JSONValue = json["all_read_since_ms"]
            text +=
                since == .null
                ? "" : "All SSTables have been verified since \(TimestampText.text(Int64(since.integerValue)))\n"
        }
        let corrupt: [JSONValue] = json["damaged"].elements
        text += "Corrupt SSTables: \(corrupt.count); repaired: \(json["whole_again"].plainText)\n"
        for file in corrupt {
            let state: String =
                switch file["state"].plainText {
                case "being_read": "assessing data loss"
                case "whole": "no data lost; rewriting the SSTable"
                default: lost(file) + (file["waits_for"] == .null ? "" : "; \(file["waits_for"].plainText)")
                }
            text += "\(file["table"].plainText): \(file["reason"].plainText); \(state)\n"
        }
        return text
    }

    /// Formats the outcome of a scrub, with one line for each corrupt SSTable.
    static func scrubbed(_ files: [JSONValue]) -> String {
        files.map { file in
            let saved =
                "recovered \(file["saved_rows"].plainText) rows in \(file["saved_partitions"].plainText) partitions"
            let outcome: String =
                switch file["outcome"].plainText {
                case "nothing_lost": "no data lost"
                case "mended": "restored from other replicas"
                case "waits": "\(lost(file)) until other replicas are available: \(file["waits_for"].plainText)"
                case "accepted": "the loss was accepted; writes may be missing, and deleted rows may reappear"
                case "lost_with_deletions": "\(lost(file)), where deleted rows may reappear; \(saved)"
                default: "\(lost(file)); \(saved)"
                }
            return "\(file["file"].plainText) of \(file["table"].plainText) was corrupt: \(outcome)\n"
        }.joined()
    }

    private static func lost(_ file: JSONValue) -> String {
        let ranges: [String] = file["lost"].elements.map {
            "\($0["first_token"].plainText) to \($0["last_token"].plainText)"
        }
        return "lost tokens \(ranges.joined(separator: ", "))"
    }
}
