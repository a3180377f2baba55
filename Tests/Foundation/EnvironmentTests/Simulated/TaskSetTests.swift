import Environment
import SimulatedHost
import Synchronization
import Testing

@Suite struct TaskSetTests {
    private final class Events: Sendable {
        let all = Mutex<[String]>([])
    }

    /// Runs `script` with a function that starts a task of one second, and returns how the tasks have ended.
    private func ends(_ script: @escaping @Sendable (TaskSet, (String, String) -> Void) async -> Void) throws
        -> [String]
    {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a", loopCount: 1).host
        let (tasks, events) = (TaskSet(host), Events())
        try world.run(on: host.loops[0]) {
            await script(tasks) { key, label in
                tasks.startJob("test", of: key, key: key) { _ in
                    let isDone = await host.time.tick(.seconds(1))
                    events.all.withLock { $0.append(isDone ? label : label + " canceled") }
                }
            }
            try await host.time.sleep(for: .seconds(5))
        }
        #expect(tasks.count == 0 && host.jobs.all.isEmpty)
        return events.all.withLock { $0.sorted() }
    }

    @Test func aRunningTaskRunsOnceMoreAfterAnyNumberOfStarts() throws {
        let found = try ends { tasks, start in
            for label in ["1", "2", "3"] { start("a", label) }
            #expect(tasks.count == 1 && tasks.job("a")?.subject == "a")
        }
        #expect(found == ["1", "3"])
    }

    @Test func cancelingAffectsOnlyTheEarlierStartsOfItsKey() throws {
        let found = try ends { tasks, start in
            for (key, label) in [("a", "1"), ("a", "2"), ("b", "3"), ("c", "4")] { start(key, label) }
            tasks.cancel { $0 != "c" }
            start("b", "5")
        }
        #expect(found == ["1 canceled", "3 canceled", "4", "5"])
    }

    @Test func aStoppedSetHasEndedItsTasksAndStartsNoMore() throws {
        let found = try ends { tasks, start in
            for label in ["1", "2"] { start("a", label) }
            await tasks.stop()
            #expect(tasks.count == 0)
            start("b", "3")
        }
        #expect(found == ["1 canceled"])
    }
}
