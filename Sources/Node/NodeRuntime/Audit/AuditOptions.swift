/// The validated `audit_logging_options`: what is audited and where it is written.
package struct AuditOptions: Sendable, Equatable {
    package enum AuditDestination: Sendable {
        case files, nodeLog, nowhere
    }

    package let isEnabled: Bool
    package let destination: AuditDestination
    package let filter: AuditFilter
    package let directory: String
    let cycle: AuditCycle
    /// If false, entries are dropped when the queue is full.
    let blocksWhenFull: Bool
    let queueByteLimit: Int
    /// The limit on the total size of all files.
    let fileByteLimit: Int

    private static let smallestFileByteLimit = 1 << 20

    /// - Throws: an error that names the key of an invalid limit.
    package init(
        isEnabled: Bool, destination: AuditDestination, filter: AuditFilter, directory: String, cycle: AuditCycle,
        blocksWhenFull: Bool, queueByteLimit: Int, fileByteLimit: Int
    ) throws(ConfigurationError) {
        self.isEnabled = isEnabled
        self.destination = destination
        self.filter = filter
        self.directory = directory
        self.cycle = cycle
        self.blocksWhenFull = blocksWhenFull
        self.queueByteLimit = queueByteLimit
        self.fileByteLimit = fileByteLimit
        guard queueByteLimit > 0 else {
            throw ConfigurationError("The setting audit_logging_options.max_queue_weight is 0: no entry would be kept.")
        }
        guard fileByteLimit >= AuditOptions.smallestFileByteLimit else {
            throw ConfigurationError("The setting audit_logging_options.max_log_size is less than 1MiB.")
        }
    }
}

/// How often the audit log rolls over to a new file.
package enum AuditCycle: String, CaseIterable, Sendable {
    case minutely = "MINUTELY"
    case hourly = "HOURLY"
    case daily = "DAILY"

    /// Returns the start of the cycle that contains a time, both in microseconds since the Unix epoch.
    func start(of microseconds: Int64) -> Int64 {
        let length: Int64 =
            switch self {
            case .minutely: 60_000_000
            case .hourly: 3_600_000_000
            case .daily: 86_400_000_000
            }
        return microseconds - microseconds % length
    }
}

/// Include and exclude lists of names. An empty include list matches every name, and exclusion wins.
package struct NameFilter: Sendable, Equatable {
    let included: Set<String>
    let excluded: Set<String>

    /// Takes comma-separated lists of names.
    package init(included: String = "", excluded: String = "") {
        self.included = NameFilter.names(included)
        self.excluded = NameFilter.names(excluded)
    }

    func admits(_ name: String) -> Bool {
        !excluded.contains(name) && (included.isEmpty || included.contains(name))
    }

    private static func names(_ text: String) -> Set<String> {
        Set(text.split { $0 == "," || $0.isWhitespace }.map { String($0) })
    }
}

/// Selects the entries that are written.
package struct AuditFilter: Sendable, Equatable {
    private let keyspaces: NameFilter
    private let categories: NameFilter
    private let users: NameFilter

    /// - Throws: on an unknown category, so that a typo cannot silently drop entries.
    package init(
        keyspaces: NameFilter = NameFilter(), categories: NameFilter = NameFilter(), users: NameFilter = NameFilter()
    ) throws(ConfigurationError) {
        self.keyspaces = keyspaces
        self.categories = categories
        self.users = users
        let known: [String] = AuditCategory.allCases.map(\.rawValue)
        for name in categories.included.union(categories.excluded).sorted() where !known.contains(name) {
            throw ConfigurationError(
                "Unknown audit log category \(name): expected one of \(known.joined(separator: ", ")).")
        }
    }

    /// The keyspace filter does not apply to entries without a keyspace, such as logins.
    package func admits(_ entry: AuditEntry) -> Bool {
        categories.admits(entry.kind.category.rawValue) && users.admits(entry.user)
            && (entry.keyspace.map(keyspaces.admits) ?? true)
    }

    /// Whether reads, writes or failed requests are audited.
    var admitsRequests: Bool {
        [AuditCategory.query, .dml, .error].contains { categories.admits($0.rawValue) }
    }
}
