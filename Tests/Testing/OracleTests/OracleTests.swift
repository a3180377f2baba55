import Foundation
import SimulatedHost
import Simulation
import Testing

/// What Cassandra answers to the statements of `Tests/Oracle`, and whether a node answers the same.
///
/// `MARTLET_ORACLE=lwt,write` runs these scripts alone, and shows open differences too.
@Suite struct OracleTests {
    /// Scripts that wait for something that nodes do not do yet.
    static let waiting: [String: String] = [:]

    /// What nodes are set to for a script.
    static func settings(of script: String) throws -> [String: String] {
        // The Cassandra that was asked had its own standard.
        var settings: [String: String] = ["default_compaction": "SizeTieredCompactionStrategy"]
        if users[script] != nil {
            settings["authenticator"] = "PasswordAuthenticator"
            settings["initial_password"] = "cassandra"
        }
        let file: URL = OracleScript.folder.appending(path: script + ".yaml")
        guard FileManager.default.fileExists(atPath: file.path) else { return settings }
        for line in try String(contentsOf: file, encoding: .utf8).split(separator: "\n") {
            let parts: [Substring] = line.split(separator: ": ", maxSplits: 1)
            try #require(parts.count == 2, "\(script).yaml has one setting on each line")
            settings[String(parts[0])] = parts[1].filter { !"[]\"".contains($0) }
        }
        return settings
    }

    /// Who gives the statements of a script that name nobody; nobody in particular where it is missing.
    static let users: [String: OracleUser] = ["roles": superuser, "guardrails": superuser]
    private static let superuser = OracleUser(name: "cassandra", password: "cassandra")

    static let chosen: Set<String> = Set(
        (ProcessInfo.processInfo.environment["MARTLET_ORACLE"] ?? "").split(separator: ",").map { String($0) })

    static let scripts: [String] = {
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: OracleScript.folder.path)) ?? []
        return names.filter { $0.hasSuffix(".cqltest") }.map { String($0.dropLast(".cqltest".count)) }.sorted()
    }()

    static let running: [String] = scripts.filter { chosen.isEmpty ? waiting[$0] == nil : chosen.contains($0) }

    @Test func scriptsThatWaitAreThere() {
        #expect(Set(Self.waiting.keys).isSubset(of: Self.scripts))
        #expect(Self.chosen.isSubset(of: Self.scripts))
    }

    @Test(arguments: ["@flsh", "@flush 1", "@on 3", "@down", "@up 0", "@consistency MOST", "@nodes 3", "@set a b"])
    func aMalformedOrMisplacedDirectiveIsRefused(directive: String) {
        #expect(throws: MalformedDirective(line: 4, text: directive)) {
            try OracleScript(name: "test", text: "@nodes 2\n> USE k\nok\n\(directive)\n")
        }
    }

    @Test(arguments: running) func answersAreThoseOfCassandra(script name: String) throws {
        let script = try OracleScript(reading: name)
        let open = OpenDifferences(script: name)
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: script.nodeCount, shardCount: 2,
            settings: try Self.settings(of: name).merging(script.settings) { $1 })
        // The scripts hold times that were past when Cassandra was asked.
        for node in cluster.nodes { node.machine.time.jump(byMicroseconds: 365 * 86_400 * 1_000_000) }
        try cluster.start()
        let answers: [[String]] = try cluster.run(timeLimit: .seconds(100_000)) { cluster in
            let client = OracleClient(cluster: cluster, keyspace: "cqltest_" + name, user: Self.users[name])
            try await client.createKeyspace()
            var answers: [[String]] = []
            for statement in script.statements {
                for event in statement.events { try await client.carryOut(event) }
                answers.append(await client.answer(to: statement))
            }
            return answers
        }
        var differing: Set<String> = []
        for (statement, answer) in zip(script.statements, answers) {
            let isOpen: Bool = open.names.contains(statement.name)
            if answer.map(OracleText.compared) != statement.expected.map(OracleText.compared) {
                differing.insert(statement.name)
                if isOpen, Self.chosen.isEmpty { continue }
                report(Difference(statement, answer, isOpen: isOpen).description, at: statement, of: script)
            } else if isOpen, !OpenDifferences.isShrinking {
                report("is right now: take it out of \(name).open", at: statement, of: script)
            }
        }
        let gone: [String] = open.names.subtracting(script.statements.map(\.name)).sorted()
        #expect(gone.isEmpty || OpenDifferences.isShrinking, "\(name).open has statements that the script has not")
        if OpenDifferences.isShrinking {
            try open.keep(script.statements.map(\.name).filter { differing.contains($0) })
        }
    }

    private func report(_ words: String, at statement: OracleStatement, of script: OracleScript) {
        let location = SourceLocation(
            fileID: "Oracle/\(script.name).cqltest", filePath: script.path, line: statement.line, column: 1)
        Issue.record("\(statement.text.prefix(500))\n\(words)", sourceLocation: location)
    }
}

/// A statement that is answered differently.
struct Difference: CustomStringConvertible {
    let description: String

    /// Shows the answers from the first line on that differs.
    init(_ statement: OracleStatement, _ answer: [String], isOpen: Bool) {
        let expected: [String] = statement.expected
        let start: Int = zip(expected, answer).prefix { $0 == $1 }.count
        func shown(_ lines: [String]) -> String {
            let rest: ArraySlice<String> = lines.dropFirst(start)
            let text: String = rest.isEmpty ? "(no more)" : rest.prefix(4).joined(separator: "\n          ")
            return rest.count > 4 ? text + "\n          …" : text
        }
        self.description =
            "expected: \(shown(expected))\ngiven:    \(shown(answer))" + (isOpen ? "\n(known, and open)" : "")
    }
}

/// The statements of a script that have known, unfixed differences, listed in `NAME.open` beside it.
///
/// The list can only become shorter. With `MARTLET_ORACLE_SHRINK=1` a run takes out what is right by now.
struct OpenDifferences {
    static let isShrinking: Bool = ProcessInfo.processInfo.environment["MARTLET_ORACLE_SHRINK"] != nil

    let names: Set<String>
    private let file: URL

    init(script: String) {
        self.file = OracleScript.folder.appending(path: script + ".open")
        let text: String = (try? String(contentsOf: file, encoding: .utf8)) ?? ""
        self.names = Set(text.split(separator: "\n").map { String($0) })
    }

    /// Writes those of the known differences that are left.
    func keep(_ differing: [String]) throws {
        let left: [String] = differing.filter { names.contains($0) }
        guard !left.isEmpty else {
            try? FileManager.default.removeItem(at: file)
            return
        }
        try (left.joined(separator: "\n") + "\n").write(to: file, atomically: true, encoding: .utf8)
    }
}
