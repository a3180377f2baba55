import ArgumentParser
import Bench
import DevelopmentCluster
import Environment
import LoadGeneration
import ShellConsole
import SystemHost

/// Runs a benchmark for a command line.
struct BenchProgram {
    var plan: BenchPlan
    /// The contact points; nil for the local cluster in the working directory, or else the default address.
    var target: String?
    /// The contact points of a second cluster to compare with.
    var against: String?
    var threads = 1
    /// The server's PIDs, if they are not to be found by address.
    var serverProcesses: [Int32] = []
    var reportFile: ReportFile?
    var stop: BenchStop = BenchStop()
    /// The path of an HdrHistogram log.
    var histogramLog: String?
    /// Earlier runs of the same command, which stay in the log.
    var earlierReports: [BenchReport] = []
    var logProgress: @Sendable (String) -> Void = { line in _ = Terminal.write(line + "\n", to: .error) }

    /// - Parameter summary: returns the text for standard output.
    func run(summary: ([BenchReport]) -> String) async throws -> [BenchReport] {
        if let histogramLog { try ReportFile.checkWritable(histogramLog) }
        ProcessResources.raiseOpenFileLimit()
        let system = OperatingSystem(loopCount: threads, diskThreadCount: 2, securing: TLSSupport.securing)
        let localEndpoints: [LocalEndpoint] = await ClusterFolder.endpoints(system)
        let ports: [String: UInt16] = Dictionary(
            uniqueKeysWithValues: localEndpoints.map { ($0.address, $0.nativePort) })
        var plans: [BenchPlan] = against == nil ? [plan] : [plan, plan]
        if let target = target ?? localEndpoints.first?.address { try plans[0].setTarget(target, ports: ports) }
        if let against { try plans[1].setTarget(against, ports: ports) }
        ProcessSignals.onTermination { [stop] _ in
            // The first signal ends the run with a report; the second exits immediately.
            if stop.request() { ProcessResources.exit(130) }
        }
        let run = BenchRun(plans, on: system.host, clocks: { clocks($0) }, stop: stop, logProgress: logProgress)
        let started: Int64 = system.host.time.wallMicroseconds / 1_000
        var reports: [BenchReport]
        do {
            reports = try await run.run()
        } catch {
            let advice: String = (error as? BenchError)?.needsCredentials == true ? ": \(LoginSources.advice)" : ""
            _ = Terminal.write("martlet bench: \(error)\(advice)\n", to: .error)
            await system.shutdown()
            throw ExitCode(2)
        }
        await system.shutdown()
        let cpuCount: Int = ProcessResources.cpuCount
        for (index, report) in reports.enumerated() {
            reports[index].environment = BenchReport.RunEnvironment(
                startedMilliseconds: started, target: report.setup?.targets.first ?? "", machine: ReportFile.machine,
                cpuCount: cpuCount, threadCount: min(threads, plan.connections))
            // The kernel updates its counters in ticks of up to 10 ms.
            guard report.seconds >= 0.1 else { continue }
            reports[index].warnings += BenchWarnings.bottlenecks(
                report.used, threadCount: min(threads, plan.connections), cpuCount: cpuCount)
        }
        try write(reports, summary: summary(reports))
        return reports
    }

    /// Tries every output, so that one that fails does not lose the others.
    private func write(_ reports: [BenchReport], summary: String) throws {
        var hasFailed: Bool = false
        func attempt(_ name: String, _ body: () throws -> Void) {
            do {
                try body()
            } catch {
                Terminal.write("martlet bench: the \(name) could not be written: \(error)\n", to: .error)
                hasFailed = true
            }
        }
        attempt("report") { try reportFile?.add(reports) }
        attempt("latency log") {
            guard let histogramLog else { return }
            let text: String = HistogramLog.text(of: (earlierReports + reports).flatMap(\.histogramLog))
            try SmallFiles.write(Array(text.utf8), to: histogramLog)
        }
        attempt("result") { _ = try Array(summary.utf8).withUnsafeBytes { try Terminal.writeChecked($0, to: .output) } }
        if hasFailed { throw ExitCode(2) }
    }

    /// Returns why no process was found at an address; nil if the server is on another machine.
    private static func hiddenProcessReason(_ address: SocketAddress) -> String? {
        let table: [UInt8]
        do {
            // A kernel without IPv6 has no second table.
            table = try SmallFiles.read("/proc/net/tcp") + ((try? SmallFiles.read("/proc/net/tcp6")) ?? [])
        } catch { return "the local sockets cannot be listed (\(error))" }
        let isLocal: Bool = !LocalProcess.listeners(String(decoding: table, as: UTF8.self), at: address).isEmpty
        return isLocal ? "its process belongs to another user or container" : nil
    }

    private func clocks(_ addresses: [SocketAddress]) -> CPUClocks {
        var clocks = CPUClocks(client: { ProcessResources.cpuNanoseconds })
        var lookups: [ServerClock.Lookup] = []
        for process in serverProcesses { lookups.append { process } }
        for address in addresses where serverProcesses.isEmpty {
            lookups.append { LocalProcess.listening(at: address) }
            if LocalProcess.listening(at: address) == nil, let reason = Self.hiddenProcessReason(address) {
                clocks.warnings.append(
                    "The CPU time of \(address) is not measured: \(reason). See martlet bench --server-pid.")
            }
        }
        let server: ServerClock = ServerClock(lookups) { process in
            LocalProcess.hasExited(process) ? nil : LocalProcess.cpuNanoseconds(of: process)
        }
        clocks.serverProcesses = server.processes
        if !server.processes.isEmpty { clocks.server = { server.nanoseconds() } }
        let hasServer: Bool = clocks.server != nil
        clocks.devices = {
            DeviceCounters(hasServer: hasServer) { path in
                (try? SmallFiles.read(path, limit: 1 << 20)).map { String(decoding: $0, as: UTF8.self) }
            }
        }
        return clocks
    }
}
