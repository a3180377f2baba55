import SystemHost
import Testing

/// What containers and services leave to a process.
@Suite struct ControlGroupTests {
    private func limits(_ files: [String: String]) -> ControlGroup {
        ControlGroup { files[$0] }
    }

    @Test func theNarrowestGroupCounts() {
        let group: ControlGroup = limits([
            "/proc/self/cgroup": "0::/system.slice/martlet.service\n",
            "/sys/fs/cgroup/system.slice/cpu.max": "400000 100000\n",
            "/sys/fs/cgroup/system.slice/martlet.service/cpu.max": "150000 100000\n",
            "/sys/fs/cgroup/system.slice/martlet.service/memory.max": "max\n",
            "/sys/fs/cgroup/system.slice/memory.max": "1073741824\n",
        ])
        #expect(group.cpuCount == 2 && group.memoryByteCount == 1 << 30)
    }

    @Test(arguments: [("1024", "max"), ("1024", "2048"), ("2048", "1024")])
    func theSmallerMemoryLimitCounts(high: String, maximum: String) {
        let group: ControlGroup = limits([
            "/proc/self/cgroup": "0::/a\n", "/sys/fs/cgroup/a/memory.high": high,
            "/sys/fs/cgroup/a/memory.max": maximum,
        ])
        #expect(group.memoryByteCount == 1_024)
    }

    @Test func theFirstVersionHasAFolderForEachController() {
        let group: ControlGroup = limits([
            "/proc/self/cgroup": "4:memory:/docker/1\n3:cpu,cpuacct:/docker/1\n",
            "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "300000\n", "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
        ])
        #expect(group.cpuCount == 3 && group.memoryByteCount == nil)
    }

    @Test func withoutGroupsThereIsNoLimit() {
        #expect(limits([:]).cpuCount == nil && limits([:]).memoryByteCount == nil)
    }
}
