// swift-tools-version: 6.2
// The manifest is the architecture: one table of targets, ordered from the lowest layer up, with the imports of each.
// `swift build --explicit-target-dependency-import-check error` checks the code against it; docs/ARCHITECTURE.md draws it.
import PackageDescription

let nio: [Target.Dependency] = [
    .product(name: "NIOCore", package: "swift-nio"),
    .product(name: "NIOPosix", package: "swift-nio"),
]
let security: [Target.Dependency] = [
    .product(name: "NIOSSL", package: "swift-nio-ssl"),
    .product(name: "NIOTLS", package: "swift-nio"),
]
let foundation: [Target.Dependency] = ["Environment", "DataModel", "Primitives"]
let storageParts: [Target.Dependency] = ["Indexes", "Tables", "CommitLog", "TextAnalysis"]
let arguments: Target.Dependency = .product(name: "ArgumentParser", package: "swift-argument-parser")
let logging: Target.Dependency = .product(name: "Logging", package: "swift-log")
let histogram: Target.Dependency = .product(name: "Histogram", package: "hdrhistogram-swift")
let metrics: Target.Dependency = .product(name: "Metrics", package: "swift-metrics")
let tracing: Target.Dependency = .product(name: "Tracing", package: "swift-distributed-tracing")

/// Names of targets, separated by commas: with MARTLET_ONLY set, the manifest holds these and their dependencies, so
/// that one layer and its tests build alone (docs/TESTING.md).
let wanted: [String] = Context.environment["MARTLET_ONLY"]?.split(separator: ",").map(String.init) ?? []

/// TLS for the client library, only with the trait, because BoringSSL takes minutes to build.
let clientSecurity: [Target.Dependency] =
    wanted.isEmpty || wanted.contains("TLSHost") ? [.target(name: "TLSHost", condition: .when(traits: ["TLS"]))] : []

/// Deliberate bugs that the simulation has to find: in debug builds and in the simulator, never in what is shipped
/// (docs/simulation.md).
let plants: SwiftSetting =
    Context.environment["MARTLET_PLANTS"] == nil
    ? .define("PLANTS", .when(configuration: .debug)) : .define("PLANTS")

/// Settings of every Swift target.
let settings: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableExperimentalFeature("Lifetimes"),
    .define("EXPENSIVE_CHECKS", .when(configuration: .debug)),
    plants,
    .treatAllWarnings(as: .error),
]

/// Set by `tools/test`: a debug build, with its assertions and planted bugs, whose product code is optimised.
let isTestGate: Bool = Context.environment["MARTLET_TEST_GATE"] != nil

/// Whole-module compilation is a quarter faster for a clean debug build, and much slower after a small change.
let wholeModules: [SwiftSetting] =
    !isTestGate && Context.environment["MARTLET_WHOLE_MODULES"] == nil
    ? []
    : [
        .unsafeFlags([
            "-whole-module-optimization", "-disable-batch-mode", "-num-threads", "2", "-no-emit-module-separately-wmo",
        ])
    ]

/// For code that runs per request, row or block. With assertions on, copy propagation crashes the Swift 6.3 optimiser.
let optimised: [SwiftSetting] =
    isTestGate ? [.unsafeFlags(["-O", "-assert-config", "Debug", "-Xllvm", "-sil-disable-pass=copy-propagation"])] : []

/// For code that is never hot, which compiles several times faster without the optimiser. Only the project's own release
/// builds set the variable: packages that depend on this one cannot use unsafe flags.
let unoptimised: [SwiftSetting] =
    Context.environment["MARTLET_OWN_RELEASE"] == nil ? [] : [.unsafeFlags(["-Onone"])]

/// Set by `tools/build` until the executable first needs TLS (docs/decisions/tls-host.md).
let omitsTLS: Bool = Context.environment["MARTLET_WITHOUT_TLS"] != nil

/// The folders of Sources and Tests, which are the rows of the diagram in docs/ARCHITECTURE.md, and what each holds.
let groups: [String: [String]] = [
    "Foundation": ["Primitives", "Environment", "DataModel", "YAML"],
    "Local": [
        "CQL", "TextAnalysis", "CommitLog", "Tables", "Indexes", "Storage", "Aging", "Cluster", "CassandraFiles",
    ],
    "Distributed": ["Coordination", "Consensus", "AntiEntropy", "RingChanges", "Views", "ChangeFeeds"],
    "Execution": ["JavaRegex", "JavaInterpreter", "Query", "Definitions", "SSTableTools"],
    "Node": [
        "AdminProtocol", "Archiving", "Backup", "NodeRuntime", "NodeCore", "NativeTransport", "NodeMetrics",
        "LiveImport",
        "AdminService", "Server", "EndToEnd",
    ],
    "Hosts": [
        "SystemHost", "TLSHost", "PasswordHost", "S3Host", "KafkaHost", "UringHost", "CryptoHost", "SimulatedHost",
    ],
    "Libraries": ["Driver", "MartletClient", "MartletEmbedded"],
    "Tools": [
        "Shell", "ShellConsole", "LoadGeneration", "Bench", "Nodetool", "DevelopmentCluster", "ChangeExport",
        "Migration", "martlet",
    ],
    "Testing": ["Simulation", "ReferenceModel", "Differential", "Oracle", "TestSupport", "martlet-simulate"],
]

/// The folder of a target below Sources or Tests. Tests are in the group of what they test.
func path(_ top: String, _ name: String) -> String {
    let group: String? = groups.first { $0.value.contains { name == $0 || name == $0 + "Tests" } }?.key
    return [top, group, name].compactMap(\.self).joined(separator: "/")
}

/// One layer of the architecture: a target, and the targets and packages it may import.
func layer(_ name: String, imports: [Target.Dependency] = [], _ optimisation: [SwiftSetting] = optimised) -> Target {
    .target(
        name: name, dependencies: imports, path: path("Sources", name),
        swiftSettings: settings + wholeModules + optimisation)
}

func program(_ name: String, imports: [Target.Dependency], _ more: [SwiftSetting] = []) -> Target {
    .executableTarget(
        name: name, dependencies: imports, path: path("Sources", name), swiftSettings: settings + wholeModules + more)
}

func tests(_ name: String, imports: [Target.Dependency], excluding: [String] = [], _ more: [SwiftSetting] = [])
    -> Target
{
    .testTarget(
        name: name, dependencies: imports, path: path("Tests", name), exclude: excluding,
        swiftSettings: settings + wholeModules + more)
}

func benchmark(_ name: String, in folder: String, imports: [Target.Dependency]) -> Target {
    .executableTarget(
        name: "martlet-" + name, dependencies: imports, path: "Benchmarks/" + folder, swiftSettings: settings)
}

let cLibraries: [Target] = [
    .target(name: "CChecksums", path: "Sources/C/CChecksums"),
    .target(name: "CVectors", path: "Sources/C/CVectors"),
    .target(name: "CSystemCalls", path: "Sources/C/CSystemCalls"),
    .target(name: "CCurl", path: "Sources/C/CCurl"),
    .target(name: "CKafka", path: "Sources/C/CKafka"),
    .target(name: "CWebAssets", path: "Sources/C/CWebAssets", exclude: ["Pages"]),
    .systemLibrary(name: "CPrefetch", path: "Sources/C/CPrefetch"),
    .systemLibrary(name: "CLZ4", path: "Sources/C/CLZ4", pkgConfig: "liblz4", providers: [.apt(["liblz4-dev"])]),
    .systemLibrary(name: "CZstd", path: "Sources/C/CZstd", pkgConfig: "libzstd", providers: [.apt(["libzstd-dev"])]),
    .systemLibrary(name: "CZlib", path: "Sources/C/CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
    .systemLibrary(
        name: "CCrypt", path: "Sources/C/CCrypt", pkgConfig: "libcrypt", providers: [.apt(["libcrypt-dev"])]),
    .systemLibrary(name: "CYAML", path: "Sources/C/CYAML", pkgConfig: "yaml-0.1", providers: [.apt(["libyaml-dev"])]),
    .systemLibrary(
        name: "CPCRE2", path: "Sources/C/CPCRE2", pkgConfig: "libpcre2-8", providers: [.apt(["libpcre2-dev"])]),
    .systemLibrary(name: "CUring", path: "Sources/C/CUring", providers: [.apt(["liburing-dev"])]),
    // Without pkg-config: utf8proc's file sets a macro meant for building the library, and libstemmer has none.
    .systemLibrary(name: "CUTF8Proc", path: "Sources/C/CUTF8Proc", providers: [.apt(["libutf8proc-dev"])]),
    .systemLibrary(name: "CStemmer", path: "Sources/C/CStemmer", providers: [.apt(["libstemmer-dev"])]),
]

let layers: [Target] = [
    // Foundation.
    layer("Primitives", imports: ["CChecksums"]),
    layer("Environment", imports: ["Primitives"]),
    layer("YAML", imports: ["CYAML"]),
    layer("DataModel", imports: ["Primitives", "CVectors"]),
    // Local.
    layer("CQL", imports: ["DataModel", "Primitives", "CLZ4"]),
    // Turns texts into terms.
    layer("TextAnalysis", imports: ["DataModel", "CPrefetch", "CUTF8Proc", "CStemmer"]),
    // The write-ahead log, with encryption and the small files that all of storage uses.
    layer("CommitLog", imports: foundation),
    // Blocks, SSTables, memtables and the cursors that merge them.
    layer("Tables", imports: ["CommitLog", "CLZ4", "CZstd", "CPrefetch"] + foundation),
    // Term, vector and full-text indexes.
    layer("Indexes", imports: ["Tables", "CommitLog", "TextAnalysis"] + foundation),
    // The engine: shards, flushes, compaction, ranges and streams. It exports the four targets above.
    layer("Storage", imports: storageParts + foundation),
    layer("Cluster", imports: ["Environment", "DataModel", "Primitives", "CLZ4"]),
    // Reads Apache Cassandra's SSTables.
    layer("CassandraFiles", imports: ["Environment", "DataModel", "Primitives", "CLZ4", "CZstd", "CZlib"]),
    // Distributed.
    layer("Coordination", imports: ["Cluster", "Storage", "Environment", "DataModel", "Primitives"]),
    // Paxos, and the transactions that are built on it.
    layer("Consensus", imports: ["Coordination", "Cluster", "Storage"] + foundation),
    // Repair and streaming.
    layer(
        "AntiEntropy", imports: ["Coordination", "Cluster", "Storage", "Environment", "DataModel", "Primitives"]),
    layer(
        "RingChanges", imports: ["AntiEntropy", "Coordination", "Cluster", "Environment", "DataModel", "Primitives"],
        unoptimised),
    // Updating, building and checking materialized views.
    layer(
        "Views",
        imports: ["Coordination", "Cluster", "Storage", "Environment", "DataModel", "Primitives", logging]),
    // Reading, publishing and expiring change feeds.
    layer(
        "ChangeFeeds",
        imports: ["Coordination", "Cluster", "Storage", "Environment", "DataModel", "Primitives", logging]),
    // Admin reports and their HTTP transport.
    layer("AdminProtocol", imports: ["Environment", "DataModel", "Primitives"], unoptimised),
    // Captures, encodes and replays archived writes.
    layer("Archiving", imports: ["Coordination", "Cluster", "Storage", "DataModel", "Primitives"]),
    // Cluster-wide backup and restore jobs, and what they store in a destination.
    layer(
        "Backup",
        imports: [
            "Archiving", "AdminProtocol", "AntiEntropy", "Consensus", "Coordination", "Cluster", "Storage",
            "Environment",
            "DataModel", "Primitives", logging,
        ], unoptimised),
    // Java's regular expressions, on PCRE2.
    layer("JavaRegex", imports: ["CPCRE2"]),
    // The bodies of user-defined functions.
    layer("JavaInterpreter", imports: ["JavaRegex", "DataModel", "Primitives"]),
    // Plans and executes statements.
    layer(
        "Query",
        imports: [
            "CQL", "Coordination", "Storage", "Cluster", "Environment", "DataModel", "Primitives", "CPCRE2",
            "JavaRegex", "JavaInterpreter", "ChangeFeeds", "Consensus",
        ]),
    // Schema, role and DESCRIBE statements.
    layer(
        "Definitions",
        imports: ["Query", "Coordination", "Cluster", "Storage", "CQL", "DataModel", "Environment", "Primitives"],
        unoptimised),
    // Inspects, verifies and imports directories of SSTables.
    layer(
        "SSTableTools",
        imports: [
            "Definitions", "CassandraFiles", "Query", "CQL", "Cluster", "Storage", "Environment", "DataModel",
            "Primitives",
        ]),
    // What a node runs for each request or message.
    layer(
        "NodeRuntime",
        imports: [
            "Query", "AdminProtocol", "AntiEntropy", "CQL", "Coordination", "Storage", "Cluster", "Environment",
            "DataModel", "Primitives", logging,
        ]),
    // One node: its core, its CQL and admin ports, and Server, which assembles them.
    layer(
        "NodeCore",
        imports: [
            "NodeRuntime", "Definitions", "Query", "AdminProtocol", "AntiEntropy", "CQL", "Coordination", "Storage",
            "Cluster", "Environment", "Backup", "Views", "ChangeFeeds", "RingChanges", "Consensus", "DataModel",
            "Primitives",
            logging,
        ], unoptimised),
    layer(
        "NativeTransport",
        imports: [
            "NodeRuntime", "NodeCore", "Query", "CQL", "Coordination", "Storage", "Cluster", "Environment", "DataModel",
            "Primitives", logging,
        ]),
    // Formats metrics and keeps their history.
    layer("NodeMetrics", imports: ["Cluster", "Storage", "CQL", "DataModel", "Environment", "Primitives"]),
    // Writes imported partitions to the cluster.
    layer(
        "LiveImport",
        imports: [
            "NodeRuntime", "NodeCore", "SSTableTools", "Definitions", "Query", "Backup", "AdminProtocol", "Views",
            "AntiEntropy", "Coordination", "CassandraFiles", "Cluster", "Storage", "CQL", "DataModel", "Environment",
            "Primitives",
        ]),
    layer(
        "AdminService",
        imports: [
            "NodeRuntime", "LiveImport", "NodeMetrics", "Definitions", "NodeCore", "SSTableTools", "CassandraFiles",
            "Query", "AdminProtocol", "AntiEntropy", "CQL", "Coordination", "Backup", "Views", "Storage", "Cluster",
            "Environment", "DataModel", "Primitives", "RingChanges", "Consensus", "CWebAssets", logging,
        ], unoptimised),
    layer("Server", imports: ["NodeRuntime", "NativeTransport", "AdminService", "NodeCore", "Environment"]),
    // The CQL driver.
    layer("Driver", imports: ["CQL", "Environment", "DataModel", "Primitives"]),
    // Hosts.
    layer("CryptoHost", imports: ["Environment", "Primitives"]),
    layer("SystemHost", imports: ["CryptoHost", "Environment", "Primitives", "CSystemCalls"] + nio),
    // TLS for the streams of SystemHost, separate because BoringSSL takes minutes to build.
    layer(
        "TLSHost",
        imports: ["SystemHost", "Environment", "Primitives", .product(name: "NIOCore", package: "swift-nio")]
            + security),
    // bcrypt, separate because only nodes check passwords.
    layer("PasswordHost", imports: ["SystemHost", "Environment", "CCrypt"]),
    // S3 through libcurl, which is loaded at its first use.
    layer("S3Host", imports: ["SystemHost", "Environment", "DataModel", "Primitives", "CCurl"]),
    // Kafka through librdkafka, which is loaded at its first use.
    layer("KafkaHost", imports: ["SystemHost", "CKafka"]),
    // io_uring, separate so that the libraries do not need liburing.
    layer("UringHost", imports: ["SystemHost", "CUring"]),
    // The driver with the operating system below it: what other packages import.
    layer(
        "MartletClient",
        imports: ["SystemHost", "Driver", "CQL", "Environment", "DataModel", "Primitives", logging, metrics, tracing]
            + clientSecurity),
    // A node inside another package's program or test.
    layer(
        "MartletEmbedded",
        imports: [
            "NodeRuntime", "MartletClient", "Server", "NodeCore", "PasswordHost", "SystemHost", "Driver", "Environment",
            "Primitives", logging,
        ], unoptimised),
    // Optimised in debug builds too, where the tests would spend a quarter of their time in it.
    layer("SimulatedHost", imports: ["CryptoHost", "Environment", "Primitives"], [.unsafeFlags(["-O"])]),
    layer(
        "Simulation",
        imports: [
            "NodeRuntime", "Server", "NodeCore", "Driver", "SimulatedHost", "Storage", "Cluster", "CQL", "Environment",
            "DataModel", "Primitives", "AdminProtocol",
        ]),
    // CQL's data semantics in plain code. It imports nothing, so that it cannot share a bug with the engine.
    layer("ReferenceModel"),
    // Random histories on simulated clusters, compared with the model.
    layer(
        "Differential",
        imports: [
            "ReferenceModel", "Simulation", "SimulatedHost", "Driver", "CQL", "Environment", "DataModel", "Primitives",
        ],
        unoptimised),
    // Tools. Script parsing, COPY and result formats.
    layer("Shell", imports: ["Driver", "CQL", "Environment", "DataModel", "Primitives"]),
    // The shell as a program: login, session, commands, line editor and completion.
    layer(
        "ShellConsole", imports: ["Shell", "Driver", "CQL", "Environment", "DataModel", "Primitives"], unoptimised),
    // What a benchmark runs for each request.
    layer("LoadGeneration", imports: ["Driver", "CZlib", "CQL", "DataModel", "Environment", "Primitives", histogram]),
    layer(
        "Bench",
        imports: [
            "LoadGeneration", "Driver", "CQL", "YAML", "Environment", "DataModel", "Primitives", "CWebAssets",
            histogram,
        ], unoptimised),
    layer("Nodetool", imports: ["AdminProtocol", "Environment", "DataModel", "Primitives"], unoptimised),
    layer(
        "DevelopmentCluster",
        imports: ["Driver", "AdminProtocol", "Environment", "DataModel", "Primitives"], unoptimised),
    layer("ChangeExport", imports: ["Driver", "CQL", "Environment", "DataModel", "Primitives"]),
    layer("Migration", imports: ["Driver", "Definitions", "CQL"] + foundation),
    program(
        "martlet",
        imports: [
            "NodeRuntime", "LoadGeneration", "ShellConsole", "SystemHost", "PasswordHost", "Server", "NodeCore",
            "Driver", "Bench", "Shell", "Nodetool", "DevelopmentCluster", "SSTableTools", "S3Host", "ChangeExport",
            "Migration", "KafkaHost", "UringHost", "Storage", "CQL", "YAML", "Environment", "Primitives", arguments,
            logging,
        ] + (omitsTLS ? [] : ["TLSHost"]), unoptimised + (omitsTLS ? [.define("WITHOUT_TLS")] : [])),
    // Simulates whole clusters from a seed. It is not shipped.
    program("martlet-simulate", imports: ["Simulation", "Differential", "SystemHost", "Environment", arguments]),
]

let testTargets: [Target] = [
    // What several test targets share: the number of seeds and cases in a run, and waits for a condition.
    tests("TestSupport", imports: ["SimulatedHost"]),
    tests("PrimitivesTests", imports: ["Primitives"]),
    tests("YAMLTests", imports: ["YAML"]),
    tests(
        "EnvironmentTests",
        imports: [
            "TestSupport", "Environment", "SystemHost", "UringHost", "SimulatedHost", "Primitives", "CSystemCalls",
        ]),
    tests("DataModelTests", imports: ["DataModel", "Primitives", "CVectors"]),
    tests("CQLTests", imports: ["CQL", "DataModel", "Primitives"]),
    tests("StorageTests", imports: ["TestSupport", "Storage", "SimulatedHost"] + storageParts + foundation),
    // Optimised, because its model merges millions of rows.
    tests(
        "AgingTests", imports: ["TestSupport", "Storage", "Tables", "SimulatedHost"] + foundation,
        [.unsafeFlags(["-O"])]),
    tests(
        "CassandraFilesTests",
        imports: [
            "SSTableTools", "CassandraFiles", "Storage", "SimulatedHost", "SystemHost", "Environment", "DataModel",
            "Primitives", "CZstd",
        ],
        excluding: ["Resources"]),
    tests(
        "SSTableToolsTests",
        imports: ["TestSupport", "CassandraFilesTests", "SSTableTools", "CassandraFiles", "Storage", "SimulatedHost"]
            + foundation),
    tests("ClusterTests", imports: ["TestSupport", "Cluster", "SimulatedHost"] + foundation),
    tests("ViewsTests", imports: ["Views", "Cluster", "DataModel", "Primitives"]),
    tests(
        "CoordinationTests",
        imports: ["TestSupport", "AntiEntropy", "Consensus", "Coordination", "Cluster", "Storage", "SimulatedHost"]
            + foundation),
    tests(
        "AntiEntropyTests",
        imports: [
            "TestSupport", "CoordinationTests", "RingChanges", "AntiEntropy", "Coordination", "Cluster", "Storage",
            "CommitLog", "SimulatedHost",
        ] + foundation),
    tests("JavaInterpreterTests", imports: ["JavaInterpreter", "DataModel", "Primitives"], excluding: ["Resources"]),
    tests(
        "QueryTests",
        imports: [
            "TestSupport", "Definitions", "Query", "CQL", "Consensus", "Coordination", "Cluster", "Storage",
            "SimulatedHost",
        ]
            + storageParts + foundation),
    tests("DriverTests", imports: ["Driver", "CQL", "SimulatedHost"] + foundation),
    tests(
        "ShellTests", imports: ["ShellConsole", "DriverTests", "Shell", "Driver", "CQL", "SimulatedHost"] + foundation),
    tests("ChangeExportTests", imports: ["ChangeExport", "Driver", "Simulation", "SimulatedHost", "CQL"] + foundation),
    tests(
        "BenchTests",
        imports: ["TestSupport", "LoadGeneration", "Driver", "Bench", "CQL", "DataModel", "Primitives", histogram]),
    tests("AdminProtocolTests", imports: ["AdminProtocol", "SimulatedHost"] + foundation),
    tests("NodetoolTests", imports: ["Nodetool", "AdminProtocol", "SimulatedHost"] + foundation),
    tests(
        "DevelopmentClusterTests",
        imports: ["DevelopmentCluster", "AdminProtocol", "SimulatedHost", "Driver"] + foundation),
    tests(
        "ServerTests",
        imports: [
            "NodeRuntime", "LiveImport", "NodeMetrics", "Archiving", "Coordination", "NodeCore", "AdminService",
            "AdminProtocol", "Backup", "Views", "Simulation", "SimulatedHost", "Driver", "NativeTransport", "Query",
            "CQL", "RingChanges", "AntiEntropy", "Cluster", "Storage", "Environment", "DataModel", "Primitives",
            "Indexes", "Tables", "Consensus", "TestSupport", logging,
        ]),
    tests("EndToEndTests", imports: ["Server", "NodeCore", "SystemHost", "Driver", "CQL", "Storage"] + foundation),
    tests(
        "MartletClientTests",
        imports: [
            "MartletClient", "Simulation", "SimulatedHost", "Driver", "CQL", "Environment", "DataModel", "Primitives",
            logging, tracing, .product(name: "InMemoryTracing", package: "swift-distributed-tracing"),
            .product(name: "MetricsTestKit", package: "swift-metrics"),
        ]),
    tests("MartletEmbeddedTests", imports: ["MartletEmbedded", "MartletClient", "SystemHost", "Environment"]),
    tests(
        "TLSHostTests",
        imports: [
            "NodeRuntime", "TLSHost", "SystemHost", "Server", "NodeCore", "Nodetool", "Driver", "Cluster", "CQL",
            "Environment", "DataModel", "Primitives",
        ] + security,
        excluding: ["Resources"]),
    tests("S3HostTests", imports: ["S3Host", "Backup", "SystemHost", "SimulatedHost", "Environment", "Primitives"]),
    tests("PasswordHostTests", imports: ["PasswordHost", "Environment"]),
    tests(
        "SimulationTests",
        imports: [
            "TestSupport", "Cluster", "Simulation", "SimulatedHost", "Driver", "Server", "NodeCore", "Storage", "CQL",
        ] + foundation),
    // What Cassandra answers to the scripts of Tests/Oracle.
    tests("OracleTests", imports: ["Simulation", "SimulatedHost", "Driver", "CQL"] + foundation),
    tests("DifferentialTests", imports: ["TestSupport", "Differential", "ReferenceModel", "Environment"]),
    tests("MigrationTests", imports: ["Migration", "Driver", "Simulation", "SimulatedHost", "CQL"] + foundation),
    tests("TidyTests", imports: []),
]

/// The benchmarks (Benchmarks/README.md), which are built only on request. They are not a separate package, because they
/// need `package` access.
let benchmarks: [Target] =
    Context.environment["MARTLET_BENCHMARKS"] == nil
    ? []
    : [
        benchmark(
            "floor", in: "FloorServer", imports: ["SystemHost", "CQL", "Environment", "DataModel", "Primitives"]),
        benchmark(
            "measure", in: "InProcess",
            imports: ["SystemHost", "SimulatedHost", "Server", "NodeCore", "Storage", "CQL"] + foundation),
        benchmark(
            "stream", in: "Streaming",
            imports: [
                "SystemHost", "AntiEntropy", "Coordination", "Cluster", "Storage", "Environment", "DataModel",
                "Primitives",
            ]),
        benchmark("functions", in: "Functions", imports: ["JavaInterpreter", "DataModel"]),
        benchmark(
            "files", in: "Files", imports: ["SimulatedHost", "Storage", "Environment", "DataModel", "Primitives"]),
        benchmark(
            "engine", in: "Peers/martlet", imports: ["SystemHost", "Storage", "Environment", "DataModel", "Primitives"]),
    ]

/// The targets in `MARTLET_ONLY`, and their dependencies.
func chosen(from targets: [Target]) -> [Target] {
    if wanted.isEmpty { return targets }
    var names: Set<String> = Set(wanted)
    var pending: [String] = wanted
    while let name = pending.popLast() {
        guard let target = targets.first(where: { $0.name == name }) else { continue }
        for case .byNameItem(let needed, _) in target.dependencies where names.insert(needed).inserted {
            pending.append(needed)
        }
    }
    return targets.filter { names.contains($0.name) }
}

let package = Package(
    name: "martlet",
    products: wanted.isEmpty
        ? [
            .executable(name: "martlet", targets: ["martlet"]),
            .library(name: "MartletClient", targets: ["MartletClient"]),
            .library(name: "MartletEmbedded", targets: ["MartletEmbedded"]),
        ] : [],
    traits: [.trait(name: "TLS", description: "Encrypted connections of MartletClient, by BoringSSL.")],
    dependencies: [
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
    ],
    targets: chosen(from: cLibraries + layers + benchmarks + testTargets),
    swiftLanguageModes: [.v6]
)
