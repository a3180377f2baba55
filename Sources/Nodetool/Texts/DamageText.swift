import Administration
import DataModel

/// Damaged files, as people read about them.
enum DamageText {
    /// How far the reader of all files is, and what is damaged now.
    static func status(_ json: JSONValue) -> String {
        var text: String
        let window: Int = json["window_seconds"].integerValue
        if window == 0 {
            text = "Files are not read by themselves: sstable_verify_window is 0\n"
        } else {
            let (done, all): (Int, Int) = (json["read_bytes"].integerValue, json["bytes"].integerValue)
            let share: Int = all == 0 ? 100 : Int(Double(done) / Double(all) * 100)
            text = "All files are read every \(RepairText.duration(window * 1_000)): now \(share) % of "
            text += "\(FigureText.byteCount(all))\n"
            let since: JSONValue = json["all_read_since_ms"]
            text += since == .null ? "" : "Every file was read since \(TimestampText.text(Int64(since.integerValue)))\n"
        }
        let damaged: [JSONValue] = json["damaged"].elements
        text += "Damaged files: \(damaged.count); \(json["whole_again"].plainText) are whole again\n"
        for file in damaged {
            let state: String =
                switch file["state"].plainText {
                case "being_read": "what is lost is being found out"
                case "whole": "nothing is lost, and it is written anew"
                default: lost(file) + (file["waits_for"] == .null ? "" : "; \(file["waits_for"].plainText)")
                }
            text += "\(file["table"].plainText): \(file["reason"].plainText); \(state)\n"
        }
        return text
    }

    /// What a scrub made of the damaged files, a line for each.
    static func scrubbed(_ files: [JSONValue]) -> String {
        files.map { file in
            let saved =
                "\(file["saved_rows"].plainText) rows of \(file["saved_partitions"].plainText) partitions are saved"
            let outcome: String =
                switch file["outcome"].plainText {
                case "nothing_lost": "nothing is lost"
                case "mended": "other replicas had what was lost"
                case "waits": "\(lost(file)) until other replicas can be asked: \(file["waits_for"].plainText)"
                case "accepted": "the loss was accepted; writes may be missing, and deleted rows may be back"
                case "lost_with_deletions": "\(lost(file)), where deleted rows may be back; \(saved)"
                default: "\(lost(file)); \(saved)"
                }
            return "\(file["file"].plainText) of \(file["table"].plainText) was damaged: \(outcome)\n"
        }.joined()
    }

    private static func lost(_ file: JSONValue) -> String {
        let ranges: [String] = file["lost"].elements.map {
            "\($0["first_token"].plainText) to \($0["last_token"].plainText)"
        }
        return "lost are tokens \(ranges.joined(separator: ", "))"
    }
}
