import AdminProtocol
import DataModel
import Environment
import Nodetool
import Primitives
import SimulatedHost
import Synchronization
import Testing

/// A port at which the same answer is given to everybody.
private final class AnsweringPort: ConnectionHandler, @unchecked Sendable {
    let requests: RequestLog
    private let answer: @Sendable (HTTPRequest) -> [UInt8]
    private var connection: (any Connection)?

    init(_ requests: RequestLog, _ answer: @escaping @Sendable (HTTPRequest) -> [UInt8]) {
        self.requests = requests
        self.answer = answer
    }

    func opened(_ connection: any Connection) { self.connection = connection }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard case .request(let request, let byteCount) = HTTPRequestParser().next(bytes) else { return 0 }
        requests.all.withLock { $0.append(request) }
        var writer = ByteWriter()
        writer.write(answer(request))
        connection?.send(&writer)
        connection?.close()
        return byteCount
    }

    func receiveCompleted() {}
    func drained() {}
    func closed(_ error: NetworkError?) { connection = nil }
}

private final class RequestLog: Sendable {
    let all = Mutex<[HTTPRequest]>([])
}

/// What a run of the tool wrote, and how it ended.
private struct Run: Equatable, Sendable {
    var status: Int32
    var output = ""
    var errors = ""
    var asked: [String] = []
}

@Suite struct NodetoolProgramTests {
    private let world = SimulatedWorld(seed: 1)

    private func run(
        _ arguments: String..., operands: [String] = [], localNodes: [NodetoolProgram.LocalAdminEndpoint] = [],
        credentialSource: NodetoolCredentials = NodetoolCredentials(),
        isTerminal: Bool = true,
        answer: (@Sendable (HTTPRequest) -> [UInt8])? = nil
    ) throws -> Run {
        let host: Host = world.makeHost(name: "a").host
        let written = Mutex((output: "", errors: ""))
        let requests = RequestLog()
        let shared = Written(written)
        return try world.run {
            if let answer {
                _ = try await host.network.listen(at: .loopback(port: 7_199), on: host.loops) { _ in
                    AnsweringPort(requests, answer)
                }
            }
            let program = NodetoolProgram(
                host: host, localNodes: localNodes, credentialSource: credentialSource, isErrorTerminal: isTerminal
            ) { text in
                shared.text.withLock { $0.output += text }
            } writeError: { text in
                shared.text.withLock { $0.errors += text }
            }
            let status: Int32 = await program.run(arguments + operands)
            let text = shared.text.withLock { $0 }
            let asked: [String] = requests.all.withLock { all in
                all.map { request in
                    let query: String = request.query.map { "\($0.name)=\($0.value)" }.joined(separator: "&")
                    return "\(request.method) \(request.path)" + (query.isEmpty ? "" : "?" + query)
                }
            }
            return Run(status: status, output: text.output, errors: text.errors, asked: asked)
        }
    }

    private final class Written: Sendable {
        let text: Mutex<(output: String, errors: String)>

        init(_ text: consuming sending Mutex<(output: String, errors: String)>) {
            self.text = text
        }
    }

    private static func json(_ status: Int, _ text: String) -> @Sendable (HTTPRequest) -> [UInt8] {
        { _ in HTTPResponse(status: status, body: Array(text.utf8)).bytes(keepsConnection: false) }
    }

    private static let version = json(
        200, "{\"release_version\":\"5.0.4\",\"cql_version\":\"3.4.7\",\"native_protocol_versions\":[3,4,5]}")

    @Test func printsTheAnswerAsText() throws {
        let plain: Run = try run("version", answer: NodetoolProgramTests.version)
        #expect(plain == Run(status: 0, output: "ReleaseVersion: 5.0.4\n", asked: ["GET /version"]))
        let verbose: Run = try run("version", "-v", answer: NodetoolProgramTests.version)
        #expect(
            verbose.output
                == "ReleaseVersion: 5.0.4\nCQLVersion: 3.4.7\nNativeProtocolVersions: 3/v3, 4/v4, 5/v5\n")
    }

    @Test func printsTheAnswerAsJSON() throws {
        let result: Run = try run("-F", "json", "version", answer: NodetoolProgramTests.version)
        #expect(result.status == 0)
        let json = try JSONValue(parsing: result.output)
        #expect(try VersionReport(json: json).protocols == [3, 4, 5])
    }

    @Test func asksForWhatTheOperandsName() throws {
        let replicas = NodetoolProgramTests.json(
            200, "{\"token\":\"1\",\"endpoints\":[{\"address\":\"127.0.0.2\",\"port\":7000}]}")
        let result: Run = try run("getendpoints", "k", "t", "a b", answer: replicas)
        #expect(result == Run(status: 0, output: "127.0.0.2\n", asked: ["GET /endpoints?keyspace=k&table=t&key=a b"]))
        let done = NodetoolProgramTests.json(200, "{}")
        #expect(try run("disablehandoff", answer: done) == Run(status: 0, asked: ["POST /hints/disable"]))
        #expect(
            try run("truncatehints", "127.0.0.2", "127.0.0.3", answer: done)
                == Run(
                    status: 0, asked: ["POST /hints/truncate?node=127.0.0.2", "POST /hints/truncate?node=127.0.0.3"]))
        #expect(try run("truncatehints", answer: done) == Run(status: 0, asked: ["POST /hints/truncate"]))
    }

    @Test func turnsTheAuditLogOnWithWhatIsGiven() throws {
        let done = NodetoolProgramTests.json(200, "{\"enabled\":true,\"logger\":\"FileAuditLogger\"}")
        let on: Run = try run(
            "enableauditlog", "--included-categories", "DDL,DCL", "--excluded-users=", "--blocking", "false",
            answer: done)
        #expect(
            on
                == Run(
                    status: 0,
                    asked: ["POST /auditlog/enable?included_categories=DDL,DCL&excluded_users=&block=false"]))
        let shown: Run = try run("getauditlog", answer: done)
        #expect(shown.output.contains("enabled true") && shown.asked == ["GET /auditlog"])
        let archiving: Run = try run("enableauditlog", "--archive-command", "gzip %path", answer: done)
        #expect(archiving.status == 1 && archiving.asked.isEmpty)
    }

    @Test func tellsThatNobodyListens() throws {
        let result: Run = try run("-h", "127.0.0.1", "status")
        #expect(result.status == 2)
        #expect(
            result.errors
                == "nodetool: Failed to connect to 127.0.0.1:7199: connection refused; is the node running, and is that its "
                + "admin port?\n")
        let unknown: Run = try run("-h", "nowhere", "status")
        #expect(unknown == Run(status: 2, errors: "nodetool: The host nowhere is not known.\n"))
    }

    @Test func takesThePortOfANodeOfTheClusterNearbyUnlessOneIsGiven() throws {
        let localNodes: [NodetoolProgram.LocalAdminEndpoint] = ["127.0.0.2", "127.0.0.3"].map {
            NodetoolProgram.LocalAdminEndpoint(host: $0, port: 24_199)
        }
        let unnamed: Run = try run("status", localNodes: localNodes)
        #expect(unnamed.errors.contains(" 127.0.0.2:24199: connection refused"))
        let named: Run = try run("-h", "127.0.0.3", "status", localNodes: localNodes)
        #expect(named.errors.contains(" 127.0.0.3:24199: connection refused"))
        let given: Run = try run("-h", "127.0.0.3", "-p", "5", "status", localNodes: localNodes)
        #expect(given.errors.contains(" 127.0.0.3:5: connection refused"))
        let other: Run = try run("-h", "127.0.0.4", "status", localNodes: localNodes)
        #expect(other.errors.contains(" 127.0.0.4:7199: connection refused"))
    }

    // MARK: Passwords

    /// Wants to know who asks: anna with the password secret.
    private static func locked(_ request: HTTPRequest) -> [UInt8] {
        let header: String? = request.header("authorization")
        if header.flatMap({ BasicCredentials.parse($0) }).map({ $0 == ("anna", "secret") }) == true {
            return version(request)
        }
        let reason: String =
            header == nil ? "A username and a password are required." : "The username or password is incorrect."
        return json(401, "{\"error\":\"\(reason)\"}")(request)
    }

    @Test func asksWhoItIsWhenTheNodeWantsToKnow() throws {
        let asked = RequestLog()
        let credentialSource = NodetoolCredentials { question, isSecret in
            asked.all.withLock { $0.append(HTTPRequest(method: question, path: "/\(isSecret)")) }
            return isSecret ? "secret" : "anna"
        }
        #expect(try run("version", credentialSource: credentialSource, answer: NodetoolProgramTests.locked).status == 0)
        #expect(asked.all.withLock { $0.map { $0.method + $0.path } } == ["Username: /false", "Password: /true"])
        asked.all.withLock { $0 = [] }
        #expect(
            try run("version", credentialSource: credentialSource, answer: NodetoolProgramTests.version).status == 0)
        #expect(asked.all.withLock { $0.isEmpty })
    }

    @Test func takesNameAndPasswordOfTheEnvironment() throws {
        let credentialSource = NodetoolCredentials(user: "anna", password: "secret")
        let locked: @Sendable (HTTPRequest) -> [UInt8] = NodetoolProgramTests.locked
        #expect(try run("version", credentialSource: credentialSource, answer: locked).status == 0)
        #expect(
            try run("-u", "anna", "version", credentialSource: credentialSource, answer: locked).asked == [
                "GET /version"
            ])
        // It is not the password of others.
        #expect(try run("-u", "bob", "version", credentialSource: credentialSource, answer: locked).asked == [])
        let wrong: Run = try run(
            "version", credentialSource: NodetoolCredentials(user: "anna", password: "x"), answer: locked)
        #expect(wrong.status == 1 && wrong.errors == "nodetool: The username or password is incorrect.\n")
    }

    @Test func saysHowToGiveNameAndPassword() throws {
        let result: Run = try run("version", answer: NodetoolProgramTests.locked)
        #expect(result.status == 1)
        #expect(
            result.errors.hasPrefix("nodetool: A username and a password are required. Use -u NAME and -pwf FILE"))
        #expect(try run("-pw", "x", "version").errors == "nodetool: A password requires a username: -u NAME.\n")
    }

    // MARK: Repairs

    /// A repair that says how far it is, and then ends.
    private static func repairing(_ request: HTTPRequest) -> [UInt8] {
        guard request.path == "/repair" else {
            return HTTPResponse(status: 200, body: Array("{\"id\":\"r-1\",\"state\":\"running\"}".utf8))
                .bytes(keepsConnection: false)
        }
        var report = OperationReport(id: "o-1", name: "repair", state: .running, done: 1, total: 2, unit: "ranges")
        var lines: String = report.json.compactText + "\n"
        report.activity = "r-1 500 10 2 99"
        lines += report.json.compactText + "\n"
        report.state = .done
        report.activity = nil
        report.result = .record(["id": .string("r-1"), "state": .string("completed")])
        lines += report.json.compactText + "\n"
        return HTTPResponse.streamHead(contentType: HTTPResponse.lineStreamType) + Array(lines.utf8)
    }

    @Test func aRepairInTheBackgroundIsNamedAsRepairAdminKnowsIt() throws {
        let result: Run = try run("repair", "--background", "k", answer: NodetoolProgramTests.repairing)
        #expect(result.status == 0)
        #expect(result.output.hasPrefix("The repair r-1 has started: 'nodetool repair_admin summarize r-1' shows "))
        #expect(result.asked == ["POST /repair?keyspace=k", "GET /repairs?id=r-1"])
        let json: Run = try run("-F", "json", "repair", "--background", answer: NodetoolProgramTests.repairing)
        #expect(try JSONValue(parsing: json.output)["id"] == .string("r-1"))
    }

    @Test func aRepairSaysInAFileHowFarItIsIfThatIsWanted() throws {
        let silent: Run = try run("repair", isTerminal: false, answer: NodetoolProgramTests.repairing)
        #expect(silent.status == 0 && silent.errors == "")
        let told: Run = try run("repair", "--progress", isTerminal: false, answer: NodetoolProgramTests.repairing)
        #expect(told.status == 0)
        #expect(told.errors.hasPrefix("[###############...............] 1/2 ranges, 10 rows compared, 2 streamed ("))
        #expect(told.errors.hasSuffix(")\n") && !told.errors.contains("\r"))
    }

    private static func operation(_ activities: [String], result: JSONValue?) -> @Sendable (HTTPRequest) -> [UInt8] {
        var report = OperationReport(id: "o-1", name: "work", state: .running, done: 1, total: 2, unit: "ranges")
        var lines = ""
        for activity in activities {
            report.activity = activity
            lines += report.json.compactText + "\n"
        }
        if let result {
            (report.state, report.activity, report.result) = (.done, nil, result)
            lines += report.json.compactText + "\n"
        }
        return { [lines] _ in HTTPResponse.streamHead(contentType: HTTPResponse.lineStreamType) + Array(lines.utf8) }
    }

    @Test func theBarOfAClusterRepairStaysOnOneLine() throws {
        let answer = Self.operation(["r 1 123456789012 123456789 99 86400000", "r 2 1 1 1"], result: .object([]))
        let result: Run = try run("repair", "--cluster", "k", answer: answer)
        #expect(result.asked == ["POST /repair/cluster?keyspace=k"])
        #expect(result.errors.contains("24 h 0 min left") && !result.errors.contains("\n"))
        #expect(result.errors.split(separator: "\r").map(\.count) == [79, 79, 79])
    }

    @Test func aLostCoordinatorEndsWithHowToResume() throws {
        let result: Run = try run("repair", "--cluster", answer: Self.operation(["r 2 1 1 1"], result: nil))
        #expect(result.status == 2 && result.errors.contains("repair --resume"))
    }

    @Test(arguments: [("differences", 3), ("wrong_hashes", 3), ("rows_compared", 0)])
    func aPreviewFailsOnDifferencesIfAskedTo(name: String, status: Int) throws {
        let answer = Self.operation([], result: .record([name: .integer(1)]))
        let result: Run = try run("repair", "--validate", "--fail-on-differences", answer: answer)
        #expect(Int(result.status) == status && result.output.contains("Differences"))
    }

    @Test(arguments: [
        ("--resume", "k"), ("--resume", "--preview"), ("--cluster", "--off"), ("--fail-on-differences", "k"),
        ("--details", "k"), ("--on", "--off"), ("--off", "k"), ("--status", "--off"), ("--status", "-pr"),
        ("-hosts", ""),
    ])
    func repairOptionsThatWouldBeIgnoredAreRefused(first: String, second: String) throws {
        let result: Run = try run("repair", first, second, answer: Self.repairing)
        #expect(result.status == 1 && result.asked == [])
    }

    @Test(arguments: [("not_selected", 0, 2), ("not_replica", 0, 2), ("single_replica", 0, 0), ("not_selected", 1, 0)])
    func aCheckFailsIfItsSelectionLeavesNothing(cause: String, rangeCount: Int, status: Int) throws {
        let skipped: JSONValue = .array([.record(["cause": .string(cause), "reason": .string("the cause")])])
        let answer = Self.operation([], result: .record(["ranges": .integer(rangeCount), "skipped": skipped]))
        let result: Run = try run("repair", "--preview", "--fail-on-differences", answer: answer)
        #expect(Int(result.status) == status && (result.output + result.errors).contains("the cause"))
    }

    @Test(arguments: ["--cluster", "--resume"]) func anOlderNodeIsNamedAsSuch(option: String) throws {
        let result: Run = try run("repair", option) { request in
            let body: String = #"{"error":"There is no endpoint \#(request.path)."}"#
            return Array("HTTP/1.1 404 Not Found\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)".utf8)
        }
        #expect(result.status == 1 && result.errors.contains("earlier release"))
    }

    @Test func aCheckThatMaySkipRangesIsRefused() throws {
        let result: Run = try run("repair", "--preview", "--force", "--fail-on-differences", answer: Self.repairing)
        #expect(result.status == 1 && result.asked == [])
    }

    private static func directories(_ count: Int) -> [String] {
        (0..<count).map { "/restore/node \($0)/data/shop/orders-5e770000000011f18000000000000019/snapshots/a&b" }
    }

    @Test(arguments: [1, 5_000]) func allDirectoriesAreImportedInOneOperation(count: Int) throws {
        let paths: [String] = Self.directories(count)
        let result: Run = try run("import", operands: paths, answer: Self.operation([], result: .object([])))
        #expect(result.status == 0)
        #expect(result.asked == ["POST /import?directory=" + paths.joined(separator: "&directory=")])
    }

    @Test func tooManyDirectoriesAreNotSent() throws {
        let result: Run = try run("import", operands: Self.directories(10_000), answer: Self.json(200, "{}"))
        #expect(result.asked.isEmpty && result.errors.contains("exceeds 1 MiB"))
    }

    @Test(arguments: [
        (400, "/import takes no request body: put parameters in the query string."),
        (413, "The request body is too long."),
    ])
    func anEarlierReleaseGetsDirectoriesInGroups(status: Int, reason: String) throws {
        let (done, refused) = (Self.operation([], result: .object([])), Self.json(status, #"{"error":"\#(reason)"}"#))
        let result: Run = try run("import", operands: Self.directories(200)) { request in
            request.header("content-length") == "0" ? done(request) : refused(request)
        }
        #expect(result.status == 0 && result.errors.contains("earlier release"))
        #expect(result.asked.dropFirst().joined().ranges(of: "directory=").count == 200)
    }

    @Test func progressIsNotRepeated() throws {
        let answer = Self.operation(["k.t", "k.t", "k.u", "k.u"], result: .object([]))
        #expect(try run("import", "--progress", "/restore", answer: answer).errors.split(separator: "\n").count == 3)
    }

    @Test func recoveringVotersSaysWhatWasDone() throws {
        let result: Run = try run("recovervoters", "127.0.0.2", answer: Self.json(200, "{}"))
        #expect(result.status == 0 && result.output.hasPrefix("New metadata voters were chosen without 127.0.0.2;"))
    }

    @Test func passesOnWhatTheNodeSays() throws {
        let refused = NodetoolProgramTests.json(400, "{\"error\":\"There is no keyspace k.\"}")
        #expect(
            try run("status", "k", answer: refused)
                == Run(status: 1, errors: "nodetool: There is no keyspace k.\n", asked: ["GET /status?keyspace=k"]))
        let unable = NodetoolProgramTests.json(503, "{\"error\":\"The node is starting.\"}")
        #expect(
            try run("info", answer: unable)
                == Run(status: 2, errors: "nodetool: The node is starting.\n", asked: ["GET /info"]))
    }

    @Test(arguments: ["SSH-2.0-OpenSSH_9\r\n\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]", "x"])
    func tellsThatSomethingElseAnswers(bytes: String) throws {
        let result: Run = try run("info") { _ in Array(bytes.utf8) }
        #expect(result.status == 2)
        #expect(result.errors.hasPrefix("nodetool: 127.0.0.1:7199 is not a node's admin port. "))
    }

    @Test func givesUpOnANodeThatIsSilent() throws {
        let result: Run = try run("info") { _ in [] }
        #expect(result.status == 2)
    }

    @Test func helpsAndRefusesWithoutAskingAnybody() throws {
        let help: Run = try run("help")
        #expect(help.status == 0)
        for command in NodetoolCommand.all { #expect(help.output.contains("    \(command.name) ")) }
        #expect(try run("help", "info").output.hasPrefix("usage: nodetool [OPTIONS] info [-T | --tokens]\n"))
        let wrong: Run = try run("stauts")
        #expect(wrong.status == 1)
        #expect(wrong.errors.hasPrefix("nodetool: There is no command stauts. Did you mean status?\n"))
    }
}
