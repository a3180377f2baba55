/// Everything outside the process, in one bundle: what a node is given at start and never goes around.
///
/// `SystemHost` fills it with the operating system, `SimulatedHost` with a seed. No other code reads a clock, draws a
/// random number, or touches a file or a socket.
///
/// A class, because a value would be copied whole, with all its references, for each look at the clock.
public final class Host: Sendable {
    public let time: any TimeSource
    public let entropy: any Entropy
    public let disk: any Disk
    public let network: any Network
    public let background: any Background
    /// One loop for each shard; never empty.
    public let loops: [any Loop]
    /// Works out what is kept of passwords; nil where nobody asks for any.
    public let passwords: (any PasswordHashing)?
    /// Where backups go; nil in a program without S3 support.
    public let objects: (any ObjectService)?

    public init(
        time: any TimeSource, entropy: any Entropy, disk: any Disk, network: any Network, background: any Background,
        loops: [any Loop], passwords: (any PasswordHashing)? = nil, objects: (any ObjectService)? = nil
    ) {
        self.time = time
        self.entropy = entropy
        self.disk = disk
        self.network = network
        self.background = background
        self.loops = loops
        self.passwords = passwords
        self.objects = objects
    }
}
