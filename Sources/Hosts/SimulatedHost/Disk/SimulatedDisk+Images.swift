/// An atomic snapshot of a simulated disk. It can be restored any number of times, on any machine.
///
/// `Sendable` is unchecked because its files never change.
package struct DiskImage: @unchecked Sendable {
    fileprivate let root: StoredDirectory
}

extension SimulatedDisk {
    /// Takes an image of what is durable, as a volume snapshot does. A process may be running.
    package func image() -> DiskImage {
        var files: [ObjectIdentifier: StoredFile] = [:]
        return DiskImage(root: root.durableCopy(&files))
    }

    /// Replaces everything on the disk. No process may be using it.
    package func restore(_ image: DiskImage) {
        var files: [ObjectIdentifier: StoredFile] = [:]
        root.names = image.root.durableCopy(&files).names
        root.durableNames = root.names
        pendingNames = []
    }
}

extension StoredDirectory {
    /// - Parameter files: the copies so far, by original, so that hard links stay links.
    fileprivate func durableCopy(_ files: inout [ObjectIdentifier: StoredFile]) -> StoredDirectory {
        let result: StoredDirectory = StoredDirectory()
        for (name, entry) in durableNames {
            switch entry {
            case .directory(let child): result.names[name] = .directory(child.durableCopy(&files))
            case .file(let original):
                let file: StoredFile = files[ObjectIdentifier(original)] ?? original.durableCopy()
                files[ObjectIdentifier(original)] = file
                result.names[name] = .file(file)
            }
        }
        result.durableNames = result.names
        return result
    }
}
