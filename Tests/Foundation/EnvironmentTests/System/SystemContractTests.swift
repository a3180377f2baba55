import Environment
import Glibc
import Synchronization
import SystemHost
import Testing
import UringHost

@Suite struct SystemContractTests {
    @Test(arguments: allRules) func theOperatingSystemKeepsThePromise(rule: Rule) async throws {
        try await withOperatingSystem { host, folder in try await rule.check(host, folder) }
    }

    @Test func workThatYieldsLetsSocketsAndTimersHaveTheirTurn() async throws {
        try await withOperatingSystem { host, _ in
            let loop: any Loop = host.loops[1]
            let pair = try await StreamPair(host)
            let isFired = Notes(loop)
            let end: UInt64 = host.time.monotonicNanoseconds + 5_000_000_000
            let work = (0..<2).map { _ in
                host.background.run("endless", on: loop) {
                    while pair.server.bytes.isEmpty, host.time.monotonicNanoseconds < end { await Task.yield() }
                }
            }
            _ = loop.schedule(after: .milliseconds(1)) { isFired.add(1) }
            await isFired.wait(count: 1)
            await pair.client.send([1])
            for task in work { await task.wait() }
            #expect(host.time.monotonicNanoseconds < end)
            await pair.end()
        }
    }

    @Test(.enabled(if: Uring(capacity: 1) != nil)) func queuedReadsReturnTheirOwnBytes() async throws {
        try await withOperatingSystem { host, folder in
            let (loop, content) = (host.loops[0], (0..<1_050).map { UInt8($0 % 251) })
            let file = try await host.disk.open(folder + "/blocks", .create)
            try await file.write(content, at: 0)
            // The first read opens the queue.
            while await !loop.value({ file.startRead(1, at: 0, on: loop) { _ in } }) {}
            let done = Notes(loop)
            let wrongCount = Mutex(0)
            let startedCount = await loop.value {
                (0..<1_000).reversed().count { offset in
                    file.startRead(100, at: offset, on: loop) { bytes in
                        if !bytes.elementsEqual(content[offset...].prefix(100)) { wrongCount.withLock { $0 += 1 } }
                        done.add(offset)
                    }
                }
            }
            await file.close()
            await done.wait(count: startedCount)
            #expect((511...512).contains(startedCount))
            #expect(wrongCount.withLock { $0 } == 0)
            #expect(await !loop.value { file.startRead(1, at: 0, on: loop) { _ in } })
        }
    }

    @Test func memoryIsTrimmedAfterABurstAndNearTheBudget() {
        var trimmer = MemoryTrimmer(budgetByteCount: 1 << 30, residentByteCount: 30 << 20)
        let decisions = [(31, 0.0), (400, 2), (700, 2), (701, 2), (701, 0), (701, 0)].map { size, cores in
            guard trimmer.shouldTrim(residentByteCount: size << 20, cores: cores) else { return false }
            trimmer.trimmed(to: size << 20)
            return true
        }
        #expect(decisions == [false, false, true, false, true, false])
    }

    @Test func secretsAreForTheirOwnerAlone() async throws {
        try await withOperatingSystem { host, folder in
            let file: any DiskFile = try await host.disk.open(folder + "/secret", .createSecret)
            await file.close()
            var status = stat()
            #expect(stat(folder + "/secret", &status) == 0)
            #expect(status.st_mode & 0o777 == 0o600)
        }
    }

    @Test func workThatKeepsALoopIsNamed() async throws {
        try await withOperatingSystem { host, _ in
            let loop: any Loop = host.loops[0]
            let names = Mutex<[String]>([])
            loop.watchStalls { name, duration in
                #expect(duration >= .milliseconds(10))
                names.withLock { $0.append("\(name)") }
            }
            await host.background.run("slow work", on: loop) { usleep(30_000) }.wait()
            await on(loop) {}
            #expect(names.withLock { $0 }.contains("slow work"))
        }
    }
}

/// Runs `body` with a host of two loops and an empty folder, and takes both away afterwards.
func withOperatingSystem(_ body: (Host, String) async throws -> Void) async throws {
    let system = OperatingSystem(loopCount: 2, diskThreadCount: 2, ring: Uring.self)
    let folder: String = try makeTemporaryFolder()
    do {
        try await body(system.host, folder)
    } catch {
        try await removeEverything(folder, system.host.disk)
        await system.shutdown()
        throw error
    }
    try await removeEverything(folder, system.host.disk)
    await system.shutdown()
}

struct NoTemporaryFolder: Error {}

func makeTemporaryFolder() throws -> String {
    var template: [CChar] = Array("/tmp/martlet-test-XXXXXX".utf8CString)
    guard mkdtemp(&template) != nil else { throw NoTemporaryFolder() }
    return String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
}

func removeEverything(_ path: String, _ disk: any Disk) async throws {
    if try await disk.kind(of: path) == .directory {
        for name in try await disk.list(path) { try await removeEverything("\(path)/\(name)", disk) }
    }
    try await disk.remove(path)
}
