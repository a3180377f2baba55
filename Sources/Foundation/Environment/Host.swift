/// A node's only access to the world outside the process, passed to it at startup.
///
/// `SystemHost` implements it with the operating system, and `SimulatedHost` deterministically from a seed. No other
/// code reads a clock, draws a random number, or touches a file or a socket.
///
/// It is a class because a struct would be copied, with all its references, on every clock read.
public final class Host: Sendable {
    public let time: any TimeSource
    public let entropy: any Entropy
    public let disk: any Disk
    public let network: any Network
    public let background: any Background
    /// One loop for each shard; never empty.
    public let loops: [any Loop]
    /// Hashes passwords. Nil where no passwords are used.
    public let passwords: (any PasswordHashing)?
    /// The object store service for backups. Nil in a build without S3 support.
    public let objects: (any ObjectService)?
    /// Nil where nothing is encrypted at rest.
    public let cryptography: (any Cryptography)?
    /// The part of the background work that operators see.
    package let jobs: JobList

    public convenience init(
        time: any TimeSource, entropy: any Entropy, disk: any Disk, network: any Network, background: any Background,
        loops: [any Loop], passwords: (any PasswordHashing)? = nil, objects: (any ObjectService)? = nil,
        cryptography: (any Cryptography)? = nil
    ) {
        self.init(
            time: time, entropy: entropy, disk: disk, network: network, background: background, loops: loops,
            passwords: passwords, objects: objects, cryptography: cryptography, jobs: JobList())
    }

    private init(
        time: any TimeSource, entropy: any Entropy, disk: any Disk, network: any Network, background: any Background,
        loops: [any Loop], passwords: (any PasswordHashing)?, objects: (any ObjectService)?,
        cryptography: (any Cryptography)?, jobs: JobList
    ) {
        self.jobs = jobs
        self.cryptography = cryptography
        self.time = time
        self.entropy = entropy
        self.disk = disk
        self.network = network
        self.background = background
        self.loops = loops
        self.passwords = passwords
        self.objects = objects
    }

    package func replacing(disk: (any Disk)? = nil, network: (any Network)? = nil) -> Host {
        Host(
            time: time, entropy: entropy, disk: disk ?? self.disk, network: network ?? self.network,
            background: background, loops: loops, passwords: passwords, objects: objects, cryptography: cryptography,
            jobs: jobs)
    }
}
