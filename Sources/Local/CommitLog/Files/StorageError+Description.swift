extension StorageError: CustomStringConvertible {
    /// A lowercase description, suitable for use within a sentence.
    public var description: String {
        switch self {
        case .disk(let disk): "the disk failed (\(disk))"
        case .damaged("", _, let reason): reason
        case .damaged(let file, 0, let reason): "file \(file) is corrupt: \(reason)"
        case .damaged(let file, let offset, let reason): "file \(file) is corrupt at offset \(offset): \(reason)"
        case .outOfSpace(let path): "no space left on \(path)"
        case .logFailed(let reason): "the commit log failed: \(reason)"
        case .tooLarge(let byteCount, let limit):
            "a mutation of \(byteCount) bytes is larger than the maximum of \(limit)"
        case .overloaded: "memtable or disk space is running out, or the view update backlog is full; try again later"
        case .closed: "the node is stopping"
        case .cancelled: "the work was cancelled"
        case .decoding(let reason): "bytes could not be decoded (\(reason))"
        }
    }
}
