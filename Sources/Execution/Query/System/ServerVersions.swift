/// The versions that the server reports. Drivers choose their queries and features by them, so the release is a
/// Cassandra release with the same system tables and protocol.
package enum ServerVersions {
    package static let release = "5.0.2"
    package static let cql = "3.4.7"
    package static let nativeProtocol = "5"
    package static let snitch = "SimpleSnitch"
    package static let partitioner = "org.apache.cassandra.dht.Murmur3Partitioner"
}
