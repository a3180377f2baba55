/// A supported version of the CQL native protocol, and the features that differ between versions.
///
/// The first accepted message fixes a connection's version. `VersionNegotiation` responds to unsupported versions.
public enum ProtocolVersion: UInt8, Comparable, CaseIterable, Sendable {
    case v3 = 3
    case v4 = 4
    case v5 = 5
    /// Still in beta, so a client must request it with a flag. Currently identical to v5.
    case v6 = 6

    /// The newest non-beta version.
    public static let newest: ProtocolVersion = .v5
    /// The non-beta versions, oldest first.
    public static let released: [ProtocolVersion] = [.v3, .v4, .v5]

    @inlinable
    public static func < (left: ProtocolVersion, right: ProtocolVersion) -> Bool { left.rawValue < right.rawValue }

    /// The name in SUPPORTED and in error messages, such as `5/v5`.
    public var name: String { "\(rawValue)/v\(rawValue)\(isBeta ? "-beta" : "")" }

    /// Whether every envelope must have the beta flag.
    @inlinable public var isBeta: Bool { self == .v6 }

    /// Whether envelopes are wrapped in checksummed segments after the handshake.
    @inlinable public var hasSegments: Bool { self >= .v5 }
    /// Whether the flags of query parameters take four bytes instead of one.
    @inlinable public var hasWideQueryFlags: Bool { self >= .v5 }
    /// Whether a bound value may be left unset.
    @inlinable public var hasUnsetValues: Bool { self >= .v4 }
    /// Whether envelopes may carry warnings and a custom payload.
    @inlinable public var hasWarnings: Bool { self >= .v4 }
    /// Whether a prepared statement names the bind markers of the partition key.
    @inlinable public var hasPartitionKeyIndexes: Bool { self >= .v4 }
    /// Whether there are dedicated error codes for read, write and function failures.
    @inlinable public var hasFailureErrors: Bool { self >= .v4 }
    /// Whether failures carry a reason for every replica.
    @inlinable public var hasFailureReasons: Bool { self >= .v5 }
    /// Whether there are schema change events for functions and aggregates.
    @inlinable public var hasFunctionEvents: Bool { self >= .v4 }
    /// Whether a request may specify its keyspace and the current time.
    @inlinable public var hasKeyspaceAndNow: Bool { self >= .v5 }
    /// Whether prepared statements have a result metadata ID.
    @inlinable public var hasResultMetadataID: Bool { self >= .v5 }
}

/// How bodies (v3, v4) or segments (v5 and later) of a connection are compressed.
public enum Compression: UInt8, Sendable {
    case none, lz4, snappy

    /// The algorithms offered in SUPPORTED, in the order in which they are listed.
    public static let offeredNames: [String] = ["snappy", "lz4"]

    /// Returns the algorithm named in a STARTUP, ignoring case.
    ///
    /// - Throws: a protocol error if the name is unknown or the version does not support it.
    public static func named(_ name: String, version: ProtocolVersion) throws(ProtocolError) -> Compression {
        switch name.lowercased() {
        case "lz4": return .lz4
        case "snappy":
            guard version < .v5 else { throw ProtocolError("Snappy compression is not supported in protocol V5") }
            return .snappy
        default: throw ProtocolError("Unknown compression algorithm: \(name.lowercased())")
        }
    }

    /// The name that STARTUP carries; nil for none.
    public var optionName: String? {
        switch self {
        case .none: nil
        case .lz4: "lz4"
        case .snappy: "snappy"
        }
    }
}
