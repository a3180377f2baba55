import AdminProtocol
import DataModel
import Environment
import SimulatedHost
import Testing

@testable import NodeCore
@testable import NodeRuntime

/// The way of entries into files: what is kept, what waits, what is lost.
@Suite struct AuditQueueTests {
    private let world = SimulatedWorld(seed: 7)

    private func options(_ settings: [String: String]) throws -> AuditOptions {
        var configuration = NodeConfiguration()
        try configuration.set("data_file_directories", "/data")
        for (key, value) in settings { try configuration.set("audit_logging_options.\(key)", value) }
        return try AuditOptions(configuration)
    }

    private func names(_ host: Host) async throws -> [String] { try await host.disk.list(AuditTrail.directory) }

    @Test func aFileIsBegunWithEachCycleAndStart() throws {
        let host: Host = world.makeHost(name: "a").host
        let options = try options(["roll_cycle": "MINUTELY"])
        try world.run(on: host.loops[0]) {
            let minute: Int64 = 60_000_000
            for _ in 0..<2 {
                let files = AuditFiles(options, on: host.disk)
                try await files.open()
                for time in [0, minute - 1, minute, 3 * minute] { try await files.append([65], at: time) }
                await files.close()
            }
            #expect(
                try await names(host) == [
                    "audit-1970-01-01T0000-000001.log", "audit-1970-01-01T0000-000002.log",
                    "audit-1970-01-01T0001-000001.log", "audit-1970-01-01T0001-000002.log",
                    "audit-1970-01-01T0003-000001.log", "audit-1970-01-01T0003-000002.log",
                ])
        }
    }

    @Test func theOldestFilesGoWhenAllAreTooLarge() throws {
        let host: Host = world.makeHost(name: "a").host
        let options = try options(["max_log_size": "1048576"])
        try world.run(on: host.loops[0]) {
            let files = AuditFiles(options, on: host.disk)
            try await files.open()
            // An eighth of the whole is the size of a file.
            for _ in 0..<20 { try await files.append([UInt8](repeating: 65, count: 100_000), at: 0) }
            await files.close()
            let kept = try await names(host)
            #expect(kept.count == 10)
            #expect(kept.first == "audit-1970-01-01T0000-000011.log")
            #expect(kept.last == "audit-1970-01-01T0000-000020.log")
        }
    }

    @Test(arguments: [true, false])
    func aFullQueueMakesRequestsWaitOrLosesEntries(waits: Bool) throws {
        let machine: SimulatedMachine = world.makeHost(name: "a")
        let host: Host = machine.host
        let options = try options(["max_queue_weight": "100B", "block": "\(waits)"])
        try world.run(on: host.loops[0]) {
            let files = AuditFiles(options, on: host.disk)
            try await files.open()
            let queue = AuditQueue(options, files, on: host, NodeLog.silent(host.time).logger("audit"))
            var faults = DiskFaults()
            faults.failureProbability = 1
            machine.disk.faults = faults
            let line = [UInt8](repeating: 65, count: 49) + [10]
            // The first two fill it.
            let adding = host.background.run("add", on: host.loops[0]) {
                for _ in 0..<5 { await queue.add(line) }
            }
            try await host.time.sleep(for: .seconds(10))
            #expect(queue.droppedCount == (waits ? 0 : 3))
            machine.disk.faults = DiskFaults()
            await adding.wait()
            await queue.close()
            let file: any DiskFile = try await host.disk.open(
                AuditTrail.directory + "/" + (try await names(host).first ?? ""), .read)
            #expect(file.byteCount == (waits ? 250 : 100))
        }
    }

    @Test func loginsAndRefusalsAreEntriesOfTheirOwn() throws {
        let host: Host = world.makeHost(name: "a").host
        let options = try options(["included_keyspaces": "k"])
        try world.run(on: host.loops[0]) {
            let audit = try await AuditLog(options, node: "n", on: host, .silent(host.time))
            let client = SocketAddress(ipv4: 10, 0, 0, 9, port: 5)
            audit.noteLogin(role: "anna", address: client, succeeded: true)
            audit.noteLogin(role: "bob", address: client, succeeded: false, reason: "The password is wrong.")
            audit.noteUnauthorizedAttempt(
                role: "anna", address: client, keyspace: "k", operation: "ALTER USER bob WITH PASSWORD 'x'")
            audit.noteUnauthorizedAttempt(role: "anna", address: client, keyspace: "other", operation: "x")
            await audit.close()
            let entries: [JSONValue] = try await AuditTrail.entries(on: host.disk)
            #expect(AuditTrail.summary(entries) == ["LOGIN_SUCCESS", "LOGIN_ERROR", "UNAUTHORIZED_ATTEMPT k"])
            #expect(entries.map { $0["category"].plainText } == ["AUTH", "AUTH", "AUTH"])
            #expect(
                entries.map { $0["operation"].plainText } == [
                    "LOGIN SUCCESSFUL", "LOGIN FAILURE; The password is wrong.",
                    "ALTER USER bob WITH PASSWORD '*******'",
                ])
            #expect(entries.last?["user"].plainText == "anna" && entries.last?["port"].plainText == "5")
        }
    }

    @Test func requestsInProgressAreShownWithoutPasswords() {
        let request = RunningRequest(1, arrivedNanoseconds: 0)
        request.text = "CREATE ROLE bob WITH PASSWORD = 'secret' AND LOGIN = true"
        #expect(
            RequestInProgress(request, now: 0).text == "CREATE ROLE bob WITH PASSWORD = '*******' AND LOGIN = true")
    }

    @Test func whoeverWaitsIsLetGoWhenTheLogEndsWithoutADisk() throws {
        let machine: SimulatedMachine = world.makeHost(name: "a")
        let host: Host = machine.host
        let options = try options(["max_queue_weight": "10B"])
        try world.run(on: host.loops[0]) {
            let files = AuditFiles(options, on: host.disk)
            try await files.open()
            let queue = AuditQueue(options, files, on: host, NodeLog.silent(host.time).logger("audit"))
            var faults = DiskFaults()
            faults.failureProbability = 1
            machine.disk.faults = faults
            let adding = host.background.run("add", on: host.loops[0]) {
                for _ in 0..<3 { await queue.add([UInt8](repeating: 65, count: 10)) }
            }
            try await host.time.sleep(for: .seconds(1))
            await queue.close()
            await adding.wait()
            try await host.time.sleep(for: .seconds(5))
            #expect(queue.droppedCount == 3)
        }
    }
}
