import Primitives

/// The disk of one machine, which outlives its processes. Files are in memory, with durable state tracked separately.
///
///     write ──▶ content ──sync──▶ durable         a kill leaves content, a crash leaves durable
///     create, rename, link, remove ──syncDirectory──▶ durable names
///
/// On a power failure, each unsynced change is independently kept, lost or torn. Processes use the disk through
/// `Host.disk`. This interface is for tests: fault injection, corruption and inspection.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
package final class SimulatedDisk: @unchecked Sendable {
    package var faults = DiskFaults()
    /// If set, the number of operations after which the power fails. It fails as the next operation starts, so that
    /// operation is kept, lost or torn.
    package var crashAfterOperation: Int?
    /// The number of operations started, including failed ones. `readIfCached` and `close` do not count.
    package private(set) var operationCount = 0

    let root = StoredDirectory()
    var pendingNames: [PendingDirectoryChange] = []
    var lockedDirectories: [StoredDirectory] = []
    var openPaths: [(number: Int, path: String, file: StoredFile)] = []
    var generator: SeededGenerator
    /// Cuts the machine's power.
    var stopMachine: () -> Void = {}
    private(set) var lastChange: UInt64 = 0
    private var handleNumber = 0
    private unowned let world: SimulatedWorld

    init(world: SimulatedWorld, generator: SeededGenerator) {
        self.world = world
        self.generator = generator
    }

    // MARK: Operations

    /// The outcome of an operation that starts now.
    enum OperationOutcome {
        case proceeds
        case fails
        case crashes
    }

    func begin(_ name: StaticString, _ path: String) -> OperationOutcome {
        let ordinal: Int = operationCount
        operationCount += 1
        world.record(name, path)
        if let last = crashAfterOperation, ordinal >= last { return .crashes }
        if faults.failingOperation == ordinal { return .fails }
        guard faults.failureProbability > 0 else { return .proceeds }
        if let part = faults.failingPathPart, !part.isEmpty, !path.utf8.contains(part.utf8) { return .proceeds }
        return generator.chance(faults.failureProbability) ? .fails : .proceeds
    }

    func latencyNanoseconds() -> UInt64 { faults.latency.sampleNanoseconds(using: &generator) }

    func nextChange() -> UInt64 {
        lastChange += 1
        return lastChange
    }

    func opened(_ file: StoredFile, at path: String) -> Int {
        handleNumber += 1
        openPaths.append((handleNumber, path, file))
        return handleNumber
    }

    func closed(_ number: Int) {
        openPaths.removeAll { $0.number == number }
    }

    func changeNames(_ change: PendingDirectoryChange.Change) {
        pendingNames.append(PendingDirectoryChange(sequence: nextChange(), change: change))
        switch change {
        case .add(let directory, let name, let entry): directory.names[name] = entry
        case .remove(let directory, let name, _): directory.names[name] = nil
        case .move(let source, let name, let target, let newName, let entry):
            source.names[name] = nil
            target.names[newName] = entry
        }
    }

    func makeNamesDurable(of directory: StoredDirectory, through sequence: UInt64) {
        var kept: [PendingDirectoryChange] = []
        for pending in pendingNames {
            if pending.directory === directory, pending.sequence <= sequence {
                pending.makeDurable()
            } else {
                kept.append(pending)
            }
        }
        pendingNames = kept
    }

    var freeByteCount: Int {
        guard let capacity = faults.capacityByteCount else { return 1 << 42 }
        return max(0, capacity - usedByteCount)
    }

    /// The total size of all files that have a name or an open handle.
    package var usedByteCount: Int {
        var seen: Set<ObjectIdentifier> = []
        var total = 0
        func count(_ file: StoredFile) {
            if seen.insert(ObjectIdentifier(file)).inserted { total += file.content.byteCount }
        }
        forEachFile(below: root, path: "") { _, file in count(file) }
        for handle in openPaths { count(handle.file) }
        return total
    }

    /// Visits files in the order of their paths.
    func forEachFile(below directory: StoredDirectory, path: String, _ visit: (String, StoredFile) -> Void) {
        for name in directory.sortedNames {
            switch directory.names[name] {
            case .file(let file): visit("\(path)/\(name)", file)
            case .directory(let child): forEachFile(below: child, path: "\(path)/\(name)", visit)
            case nil: break
            }
        }
    }

    // MARK: Kills and power failures

    /// Handles the end of the process: its writes remain, and its handles and locks are released.
    func processEnded() {
        openPaths = []
        lockedDirectories = []
    }

    func losePower() {
        let mode: PowerLoss
        switch generator.below(8) {
        case 0, 1: mode = .losesAll
        case 2: mode = .keepsAll
        default: mode = .keepsSome
        }
        for pending in pendingNames {
            let isKept: Bool = mode == .keepsAll || (mode == .keepsSome && generator.oneIn(2))
            if isKept { pending.makeDurable() }
        }
        pendingNames = []
        var visited: Set<ObjectIdentifier> = []
        losePower(root, mode, &visited)
        processEnded()
    }

    private func losePower(_ directory: StoredDirectory, _ mode: PowerLoss, _ visited: inout Set<ObjectIdentifier>) {
        guard visited.insert(ObjectIdentifier(directory)).inserted else { return }
        directory.names = directory.durableNames
        for name in directory.sortedNames {
            switch directory.names[name] {
            case .file(let file):
                if visited.insert(ObjectIdentifier(file)).inserted { file.losePower(mode, &generator) }
            case .directory(let child): losePower(child, mode, &visited)
            case nil: break
            }
        }
    }
}
