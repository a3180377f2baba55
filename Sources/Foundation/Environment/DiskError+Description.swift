extension DiskError: CustomStringConvertible {
    /// A sentence without a final period that names the file and the problem.
    public var description: String {
        switch self {
        case .notFound(let path): "'\(path)' does not exist"
        case .alreadyExists(let path): "'\(path)' exists already"
        case .outOfSpace(let path): "no space is left for '\(path)'"
        case .locked(let path): "the folder '\(path)' is in use by another process"
        case .closed(let path): "'\(path)' has been closed"
        case .failed(let path, _, let reason): "'\(path)': \(reason)"
        }
    }
}

extension DiskError {
    /// Whether the error means that the device cannot read the stored data, as opposed to an invalid call or a missing
    /// file.
    ///
    /// The codes are Linux's for media errors (EIO, ENODATA, EREMOTEIO) and for file system checksum mismatches
    /// (EBADMSG, EUCLEAN).
    public var isUnreadable: Bool {
        guard case .failed(_, let code, _) = self else { return false }
        return [5, 61, 74, 117, 121].contains(code)
    }
}
