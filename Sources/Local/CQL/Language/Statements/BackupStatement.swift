/// A statement about backups, their jobs or their schedules.
package struct BackupStatement: Hashable, Sendable {
    package enum Scope: Hashable, Sendable {
        case cluster
        case keyspace(String)
        case table(QualifiedName)
    }

    package enum Action: Hashable, Sendable {
        case backup(Scope, to: String)
        /// `target` is of the same kind as the source.
        case restore(Scope, from: String, target: Scope?, asOf: String?)
        case verify(id: String?, in: String)
        case drop(id: String, in: String)
        case list(in: String)
        case listJobs
        case cancelJob(id: String)
        case createSchedule(name: String, Scope, to: String, ifNotExists: Bool)
        case alterSchedule(name: String)
        case dropSchedule(name: String, ifExists: Bool)
        case listSchedules
    }

    package enum Option: String, Sendable {
        case detached, throttle, incremental, backup, overwrite, replication, every, retention, continuous
        case salvage, successor, datacenters, verify
        case archiveInterval = "archive_interval"
        case dryRun = "dry_run"
        case timeOfDay = "time_of_day"
    }

    package var action: Action
    package var options: [Property]

    package init(_ action: Action, options: [Property] = []) {
        self.action = action
        self.options = options
    }

    package var allowedOptions: [Option] {
        switch action {
        case .backup: [.detached, .throttle, .incremental]
        case .restore:
            [.backup, .overwrite, .replication, .detached, .throttle, .datacenters, .dryRun, .salvage, .successor]
        case .verify: [.detached, .throttle]
        case .drop: [.detached]
        case .createSchedule, .alterSchedule:
            [.every, .retention, .continuous, .archiveInterval, .throttle, .timeOfDay, .verify]
        case .list, .listJobs, .cancelJob, .dropSchedule, .listSchedules: []
        }
    }

    package var destination: String? {
        switch action {
        case .backup(_, let url), .restore(_, let url, _, _), .verify(_, let url), .drop(_, let url), .list(let url),
            .createSchedule(_, _, let url, _):
            url
        case .listJobs, .cancelJob, .alterSchedule, .dropSchedule, .listSchedules: nil
        }
    }

    package var startsJob: Bool { allowedOptions.contains(.detached) }

    /// Whether a text begins like one of these statements. Reads and writes are ruled out without an allocation.
    package static func begins(_ text: String) -> Bool {
        let start: Substring.UTF8View = text.utf8.drop(while: Lexer.isWhitespace)
        guard let first = start.first, let second = start.dropFirst().first else { return false }
        switch (Unicode.Scalar(first | 0x20), Unicode.Scalar(second | 0x20)) {
        case ("s", "e"), ("i", "n"), ("u", "p"), ("d", "e"), ("b", "e"): return false
        default: break
        }
        let bytes: [UInt8] = Array(start)
        var offset: Int = 0
        func nextWord() -> String {
            while let end = Lexer.triviaEnd(in: bytes, at: offset), end > offset, end <= bytes.count { offset = end }
            let word: ArraySlice<UInt8> = bytes[offset...].prefix(while: Lexer.isWordByte)
            offset += word.count
            return String(decoding: word, as: UTF8.self).lowercased()
        }
        switch nextWord() {
        case "backup", "restore": return true
        case "show", "list", "verify", "cancel", "create", "alter", "drop":
            return ["backup", "backups"].contains(nextWord())
        default: return false
        }
    }
}
