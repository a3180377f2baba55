import AdminProtocol
import DataModel
import Testing

@testable import Nodetool

/// What operators read about damaged files.
@Suite struct CorruptionTextTests {
    private static func parse(_ text: String) throws -> JSONValue { try JSONValue(parsing: text) }

    @Test func theStatusSaysHowFarTheReaderIsAndWhatIsDamaged() throws {
        let json = try Self.parse(
            """
            {"window_seconds": 604800, "read_bytes": 250, "bytes": 1000, "all_read_since_ms": null, "found": 1,
             "whole_again": 2, "damaged": [
              {"file": "/d/1.sst", "table": "k.t", "reason": "file /d/1.sst is damaged at offset 9: it is short",
               "lost": [{"first_token": "-5", "last_token": "7"}], "state": "incomplete"}]}
            """)
        let text: String = CorruptionText.status(json)
        #expect(text.contains("every 168 h 0 min: now 25 % of"))
        #expect(text.contains("Corrupt SSTables: 1; repaired: 2"))
        #expect(text.contains("k.t: file /d/1.sst is damaged at offset 9: it is short; lost tokens -5 to 7"))
    }

    @Test func aScrubSaysWhatWasSavedAndWhatIsMissing() throws {
        let files = try Self.parse(
            """
            [{"file": "/d/1.sst", "table": "k.t", "lost": [{"first_token": "1", "last_token": "2"}],
              "outcome": "lost_with_deletions", "waits_for": null, "saved_partitions": 3, "saved_rows": 40},
             {"file": "/d/2.sst", "table": "k.t", "lost": [], "outcome": "nothing_lost", "waits_for": null,
              "saved_partitions": 3, "saved_rows": 40}]
            """)
        let lines = CorruptionText.scrubbed(files.elements).split(separator: "\n")
        #expect(lines.count == 2)
        #expect(lines[0].hasSuffix("deleted rows may reappear; recovered 40 rows in 3 partitions"))
        #expect(lines[1] == "/d/2.sst of k.t was corrupt: no data lost")
    }
}
