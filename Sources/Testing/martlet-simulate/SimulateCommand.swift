import ArgumentParser
import Differential
import Environment
import Simulation
import SystemHost

/// Runs the simulation for a range of seeds and prints the outcome of each.
@main
struct SimulateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "martlet-simulate",
        abstract: "Simulate clusters and clients with fault injection, in one process and in virtual time.",
        discussion: """
            Prints one line per seed; a seed produces the same trace on every run. If an invariant is violated, prints \
            the shortest history that shows the violation and exits with status 1.
            """)

    @Option(help: "The first seed.")
    var seed: UInt64 = 1

    @Option(help: "The number of consecutive seeds to run.")
    var seeds: UInt64 = 1

    @Option(help: "The number of nodes, from 1 to 7. By default the seed chooses it.")
    var nodes: Int?

    @Option(
        help: "The number of extra nodes that join and leave during the run, up to 4. By default the seed chooses it.")
    var spares: Int?

    @Option(help: "The duration of the workload and faults, in seconds of virtual time.")
    var seconds: Int = 20

    @Option(
        help: """
            Comma-separated client workloads: \(WorkloadKind.allCases.map(\.rawValue).joined(separator: ", ")). \
            By default the seed chooses them.
            """)
    var work: String?

    @Option(
        help: """
            The topology: plain (one datacenter, replication factor 3), single (RF 1), many (RF 2 or 5) or datacenters \
            (two, each with RF 3). By default the seed chooses it. With --operator: \
            \(OperatorLayout.allCases.map(\.rawValue).joined(separator: ", ")).
            """)
    var layout: String?

    @Flag(
        name: .customLong("operator"),
        help: "Simulates an operator changing the cluster during the workload and faults.")
    var hasOperator = false

    @Option(
        help: """
            The operator's steps, in order and separated by commas: \(OperatorAction.allCases.map(\.rawValue).joined(separator: ", ")). \
            By default the seed chooses them.
            """)
    var actions: String?

    @Option(help: "How many steps the seed chooses for the operator, from 1 to 20 (default: 4).")
    var steps: Int?

    @Flag(help: "With --operator or --changes: runs without random faults.")
    var noFaults = false

    @Flag(help: "Takes backups and archives writes under faults, restores them, and checks the restored tables.")
    var backups: Bool = false

    @Flag(help: "Prints how often each rare branch has run, after every twenty seeds and at the end.")
    var branches: Bool = false

    @Flag(help: "Keeps one fault in place under steady load, and checks errors, latency and throughput.")
    var availability: Bool = false

    @Option(help: "With --availability: the fault. By default the seed chooses it.")
    var situation: AvailabilityRun.Situation?

    @Flag(help: "Compares the results of random statements with the reference model, without faults.")
    var differential: Bool = false

    @Flag(help: "With --differential or --operator: creates materialized views and checks them.")
    var views: Bool = false

    @Flag(help: "With --differential: the table has a full-text index, and most queries search it.")
    var search: Bool = false

    @Option(help: "With --differential: the kind of history, instead of one for a random table.")
    var topic: DifferentialRun.Topic?

    @Flag(help: "Writes and reads change feeds, and checks them. Also works with --operator and --differential.")
    var changes: Bool = false

    @Flag(help: "With --differential: prints the whole script of a failure instead of shrinking it.")
    var noShrink: Bool = false

    @Option(help: "Enables a planted bug, which a checker should detect.")
    var plant: String?

    @Flag(help: "Corrupts a node's SSTables in every run with at least 3 replicas and no topology change.")
    var damage = false

    @Flag(help: "Lists the planted bugs and exits.")
    var listPlants = false

    @Flag(help: "Prints every fault and the full client history.")
    var verbose = false

    mutating func validate() throws {
        if let nodes, !(1...7).contains(nodes) { throw ValidationError("--nodes must be from 1 to 7.") }
        if let spares, !(0...4).contains(spares) { throw ValidationError("--spares must be from 0 to 4.") }
        if !(1...3_600).contains(seconds) { throw ValidationError("--seconds must be from 1 to 3600.") }
        if work?.split(separator: ",").contains(where: { WorkloadKind(rawValue: String($0)) == nil }) ?? false {
            throw ValidationError("--work takes \(WorkloadKind.allCases.map(\.rawValue).joined(separator: ", ")).")
        }
        if seeds < 1 { throw ValidationError("--seeds must be at least 1.") }
        if views, !differential, !hasOperator { throw ValidationError("--views needs --differential or --operator.") }
        if search, !differential || views { throw ValidationError("--search needs --differential, without --views.") }
        if topic != nil, !differential || views || search || changes || nodes != nil {
            throw ValidationError("--topic needs --differential, without --views, --search, --changes and --nodes.")
        }
        if availability, backups || differential || hasOperator || changes || work != nil || layout != nil || damage {
            throw ValidationError("--availability takes only --seed, --seeds, --situation, --plant and --verbose.")
        }
        if situation != nil, !availability { throw ValidationError("--situation needs --availability.") }
        if backups, differential || hasOperator || changes || work != nil {
            throw ValidationError("--backups cannot be combined with --differential, --operator, --changes or --work.")
        }
        if differential, hasOperator || spares != nil || work != nil || layout != nil || damage {
            throw ValidationError(
                "--differential takes only --seed, --seeds, --nodes, --plant, --views, --changes, --search, --topic and "
                    + "--no-shrink: the seed chooses the rest."
            )
        }
        if hasOperator {
            _ = try operatorOptions()
            return
        }
        if actions != nil || steps != nil { throw ValidationError("--actions and --steps need --operator.") }
        if noFaults, !changes || differential || damage {
            throw ValidationError("--no-faults needs --operator, or --changes without --differential and --damage.")
        }
        if let layout, ClusterShape.Layout(rawValue: layout) == nil {
            throw ValidationError("--layout takes plain, single, many and datacenters.")
        }
    }

    private func operatorOptions() throws -> OperatorOptions {
        if nodes != nil || spares != nil || damage {
            throw ValidationError(
                "--nodes, --spares and --damage do not apply to --operator: use --layout and --actions.")
        }
        if let steps, !(1...20).contains(steps) || actions != nil {
            throw ValidationError("--steps must be from 1 to 20, and cannot be combined with --actions.")
        }
        var options = OperatorOptions()
        options.hasViews = views
        options.stepCount = steps ?? options.stepCount
        options.actions = try actions?.split(separator: ",").map {
            try choice($0, "--actions", OperatorAction.allCases)
        }
        options.layout = try layout.map { try choice($0[...], "--layout", OperatorLayout.allCases) }
        options.workloads = try work?.split(separator: ",").map {
            try choice($0, "--work", OperatorOptions.supportedWorkloads + [.transactions, .search])
        }
        if changes { options.workloads = (options.workloads ?? []) + [.changes] }
        options.hasFaults = !noFaults
        options.keepsLines = verbose
        return options
    }

    private func choice<Value: RawRepresentable<String>>(
        _ name: Substring, _ option: String, _ values: [Value]
    ) throws -> Value {
        if let value = values.first(where: { $0.rawValue == name }) { return value }
        throw ValidationError("With --operator, \(option) takes \(values.map(\.rawValue).joined(separator: ", ")).")
    }

    func run() throws {
        // Otherwise the order of sets and dictionaries, and therefore the trace, would differ between processes.
        CurrentProcess.restart(setting: "SWIFT_DETERMINISTIC_HASHING", to: "1")
        if listPlants { return printInjectedBugs() }
        if let plant { try enableBug(plant) }
        var hasFailed: Bool = ProcessResources.environmentVariable(SimulateCommand.failureVariable) != nil
        let count: UInt64 = min(seeds, SimulateCommand.seedsPerProcess)
        for current in seed..<(seed &+ count) {
            if differential {
                var run: DifferentialRun = DifferentialRun(seed: current, usesSwitches: true)
                run.shrinks = !noShrink
                run.hasViews = views
                run.hasChanges = changes
                run.hasSearch = search
                run.nodeCount = nodes
                run.topic = topic
                let report: DifferentialRun.Report = try run.report()
                CurrentProcess.print(report.text)
                if !report.hasPassed { hasFailed = true }
                continue
            }
            let report: RunReport =
                try availability
                ? report(of: current) : NodeShape(seed: current).withLimits { try self.report(of: current) }
            for line in report.lines { CurrentProcess.print(line) }
            CurrentProcess.print(report.text)
            if !report.hasPassed { hasFailed = true }
        }
        if branches { printRareBranches() }
        if seeds > count { try continueInNewProcess(at: seed &+ count, seeds &- count, hasFailed) }
        if hasFailed { throw ExitCode(1) }
    }

    private func report(of seed: UInt64) throws -> RunReport {
        if hasOperator { return try OperatorRun(seed: seed, options: operatorOptions()).report() }
        if availability { return try AvailabilityRun(seed: seed, situation: situation, keepsLines: verbose).report() }
        var options = RunOptions()
        options.nodeCount = nodes
        options.spareCount = spares
        options.lengthMilliseconds = seconds * 1_000
        options.workloads = work?.split(separator: ",").compactMap { WorkloadKind(rawValue: String($0)) }
        options.layout = layout.flatMap { ClusterShape.Layout(rawValue: $0) }
        if changes { options.workloads = (options.workloads ?? []) + [.changes] }
        if noFaults { (options.plan, options.spareCount) = (FaultPlan([]), spares ?? 0) }
        options.injectsCorruption = damage ? true : nil
        options.keepsLines = verbose
        if backups { return try BackupRun(seed: seed, options: options).report() }
        let run = try SimulationRun(seed: seed, options: options)
        if verbose { for event in run.plan.events { CurrentProcess.print("fault at \(event)") } }
        return try run.report()
    }

    /// The number of seeds per process is limited, because the nodes' unfinished tasks leak when a world ends.
    private static let seedsPerProcess: UInt64 = 20
    /// An environment variable that is set if a seed failed in an earlier process.
    private static let failureVariable = "MARTLET_SIMULATION_FAILED"

    /// Continues with the remaining seeds in a new process.
    private func continueInNewProcess(at next: UInt64, _ remainingCount: UInt64, _ hasFailed: Bool) throws {
        var newArguments: [String] = []
        var arguments: ArraySlice<String> = CommandLine.arguments.dropFirst()
        while let argument = arguments.popFirst() {
            if argument == "--seed" || argument == "--seeds" {
                _ = arguments.popFirst()
            } else if !argument.hasPrefix("--seed=") && !argument.hasPrefix("--seeds=") {
                newArguments.append(argument)
            }
        }
        newArguments += ["--seed", "\(next)", "--seeds", "\(remainingCount)"]
        if hasFailed {
            CurrentProcess.restart(with: newArguments, setting: SimulateCommand.failureVariable, to: "1")
        } else {
            CurrentProcess.restart(with: newArguments, setting: "SWIFT_DETERMINISTIC_HASHING", to: "1")
        }
        throw ValidationError("The simulator could not be restarted at seed \(next).")
    }

    private func printRareBranches() {
        #if PLANTS
        let counts: [RareBranch: Int] = RareBranch.takeCounts()
        for branch in RareBranch.allCases { CurrentProcess.print("branch \(branch.rawValue) \(counts[branch] ?? 0)") }
        #endif
    }

    private func printInjectedBugs() {
        #if PLANTS
        for plant in InjectedBug.allCases { CurrentProcess.print("\(plant.rawValue)\t\(plant.summary)") }
        #endif
    }

    private func enableBug(_ name: String) throws {
        #if PLANTS
        guard let plant = InjectedBug(rawValue: name) else {
            throw ValidationError("There is no planted bug \(name). --list-plants lists them.")
        }
        InjectedBug.active = plant
        #else
        throw ValidationError("This build has no planted bugs: it was built without MARTLET_PLANTS=1.")
        #endif
    }
}

extension DifferentialRun.Topic: ExpressibleByArgument {}
extension AvailabilityRun.Situation: ExpressibleByArgument {}
