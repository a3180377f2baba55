/// `transactional_mode`: which ordinary statements on a table are serial. The names are those of Cassandra 6.
package enum TransactionalMode: String, Sendable {
    case off
    /// Writes are serial.
    case mixedReads = "mixed_reads"
    /// Writes and reads of specific partitions are serial.
    case full

    package static let extensionName: String = "martlet_transactional_mode"
}

extension TableOptions {
    package var transactionalMode: TransactionalMode {
        get {
            let name: String? = extensions[TransactionalMode.extensionName].map { String(decoding: $0, as: UTF8.self) }
            return name.flatMap(TransactionalMode.init) ?? .off
        }
        set { extensions[TransactionalMode.extensionName] = newValue == .off ? nil : Array(newValue.rawValue.utf8) }
    }
}
