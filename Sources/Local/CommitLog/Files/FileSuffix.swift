/// The endings of the names of a table's files. Encryption recognizes the files by them.
package enum FileSuffix {
    package static let sstable: String = ".sst"
    package static let index: String = ".idx"
    package static let vectorIndex: String = ".vec"
    /// Follows one of the others while the file is being written.
    package static let temporary: String = ".tmp"
}
