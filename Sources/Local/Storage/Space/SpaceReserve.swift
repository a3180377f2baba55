package import Environment

/// A file that reserves disk space while there is enough. It is deleted when the disk is full, so that the node can
/// still start and tables can be truncated.
package struct SpaceReserve: Sendable {
    private static let byteCount: Int = 8 << 20
    /// The disk counts as full below this much free space.
    private static let minimumFreeByteCount: Int = 4 << 20
    /// The reserve is created only above this much free space.
    private static let creationThresholdByteCount: Int = 256 << 20

    private let disk: any Disk
    private let directory: String
    private var path: String { directory + "/reserve" }

    package init(in directory: String, disk: any Disk) {
        self.disk = disk
        self.directory = directory
    }

    /// Deletes the reserve if the disk is full.
    package func release() async {
        do throws(DiskError) {
            guard try await disk.kind(of: path) != nil else { return }
            if try await disk.freeByteCount(directory) < SpaceReserve.minimumFreeByteCount {
                try await disk.remove(path)
            }
        } catch {
            // The operation that needs the space will report the error.
        }
    }

    /// Creates the reserve if there is plenty of free space.
    package func fill() async {
        do throws(DiskError) {
            guard try await disk.kind(of: path) == nil,
                try await disk.freeByteCount(directory) > SpaceReserve.creationThresholdByteCount
            else { return }
            let file: any LogFile = try await disk.openLog(path, byteCount: SpaceReserve.byteCount, access: .stored)
            await file.close()
        } catch {
            // A later call retries.
        }
    }
}
