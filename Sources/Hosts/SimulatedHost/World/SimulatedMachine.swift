import CryptoHost
package import Environment
import Primitives

/// The lifetime of one process on a machine.
///
/// The process's loops, open files and connections refer to it. After it ends, nothing that the process awaits returns,
/// and nothing that it does has an effect.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
final class ProcessLifetime: @unchecked Sendable {
    let loopLanes: [Lane]
    let diskLane: Lane
    let clockLane: Lane
    private(set) var hasEnded = false

    init(loopCount: Int, world: SimulatedWorld) {
        self.loopLanes = (0..<loopCount).map { _ in world.makeLane() }
        self.diskLane = world.makeLane()
        self.clockLane = world.makeLane()
    }

    var lanes: [Lane] { loopLanes + [diskLane, clockLane] }

    func end(in world: SimulatedWorld) {
        hasEnded = true
        world.drop(lanes)
    }
}

/// A machine in a world: a disk that outlives its processes, a clock, an address, and the current process.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
package final class SimulatedMachine: @unchecked Sendable {
    package enum State: Sendable {
        case running
        /// The process is gone, but the machine is up and refuses connections.
        case killed
        /// The machine is powered off and does not respond.
        case off
    }

    package let name: String
    package let disk: SimulatedDisk
    package let time: SimulatedTime
    /// The host of the current process. `restart()` replaces it.
    package private(set) var host: Host
    package private(set) var state: State = .running
    /// Whether the process is stopped, as after SIGSTOP.
    package private(set) var isSuspended = false
    /// The machine's number in its world, starting at 1.
    package let number: Int
    let hostAddress: [UInt8]
    private unowned let world: SimulatedWorld
    private let loopCount: Int
    private var process: ProcessLifetime

    init(world: SimulatedWorld, number: Int, name: String, loopCount: Int, host: [UInt8]) {
        require(loopCount > 0, "a machine has at least one loop")
        self.world = world
        self.number = number
        self.name = name
        self.loopCount = loopCount
        self.hostAddress = host
        let process = ProcessLifetime(loopCount: loopCount, world: world)
        self.process = process
        let disk = SimulatedDisk(world: world, generator: world.makeGenerator())
        self.disk = disk
        let time = SimulatedTime(world: world, lane: process.clockLane)
        self.time = time
        let interface = MachineInterface(number: number, name: name, host: host)
        world.network.attach(interface)
        self.host = SimulatedMachine.makeHost(
            world: world, process: process, disk: disk, time: time, interface: interface)
        disk.stopMachine = { [weak self] in self?.crashFromDiskFault() }
    }

    package func address(port: UInt16) -> SocketAddress {
        SocketAddress(host: hostAddress, port: port)
    }

    /// Kills the process like SIGKILL: its writes remain, its connections are reset, and its locks are released.
    package func kill() {
        guard state == .running else { return }
        world.record("kill \(name)")
        endProcess()
        state = .killed
        world.network.processEnded(on: number, silently: false)
    }

    /// Simulates a power failure. The process ends, the seed decides whether unsynced changes are kept, lost or torn,
    /// and peers are not notified.
    package func crash() {
        guard state != .off else { return }
        world.record("crash \(name)")
        if state == .running { endProcess() }
        state = .off
        world.network.processEnded(on: number, silently: true)
        disk.losePower()
    }

    /// Stops the process like SIGSTOP: its connections stay open and its due timers accumulate.
    package func suspend() {
        guard state == .running, !isSuspended else { return }
        world.record("suspend \(name)")
        isSuspended = true
        world.suspend(process.lanes)
    }

    /// Continues the process like SIGCONT.
    package func resume() {
        guard isSuspended else { return }
        world.record("resume \(name)")
        isSuspended = false
        world.resume(process.lanes)
    }

    /// Starts a new process on the same disk, first killing the running one, if any.
    @discardableResult
    package func restart() -> Host {
        if state == .running { kill() }
        world.record("restart \(name)")
        let next = ProcessLifetime(loopCount: loopCount, world: world)
        process = next
        time.move(to: next.clockLane)
        let interface = MachineInterface(number: number, name: name, host: hostAddress)
        world.network.attach(interface)
        world.network.processStarted(on: number)
        host = SimulatedMachine.makeHost(world: world, process: next, disk: disk, time: time, interface: interface)
        state = .running
        return host
    }

    private func crashFromDiskFault() {
        world.crashedMachineNames.append(name)
        crash()
    }

    private func endProcess() {
        isSuspended = false
        process.end(in: world)
        disk.processEnded()
    }

    private static func makeHost(
        world: SimulatedWorld, process: ProcessLifetime, disk: SimulatedDisk, time: SimulatedTime,
        interface: MachineInterface
    ) -> Host {
        var loops: [any Loop] = []
        for (index, lane) in process.loopLanes.enumerated() {
            loops.append(SimulatedLoop(index: index, lane: lane, world: world))
        }
        return Host(
            time: time, entropy: SeededEntropy(generator: world.makeGenerator()),
            disk: MountedDisk(disk: disk, process: process, world: world),
            network: MachineNetwork(interface: interface, process: process, world: world),
            background: SimulatedBackground(world: world), loops: loops,
            passwords: SimulatedPasswordHashing(time: time),
            objects: SimulatedObjectService(
                objects: world.objects, machine: interface.name, process: process, time: time),
            cryptography: Libcrypto())
    }
}

extension SimulatedWorld {
    package func crash(_ machine: SimulatedMachine) {
        machine.crash()
    }

    package func kill(_ machine: SimulatedMachine) {
        machine.kill()
    }
}
