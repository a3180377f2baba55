import Primitives

/// The contents and traffic of a simulated bucket, for tests to inspect and change without delays or faults.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
package final class SimulatedBucket: @unchecked Sendable {
    package var uploadedByteCount: Int = 0
    package var downloadedByteCount: Int = 0
    package var requestCount: Int = 0
    /// Uploads that were neither finished nor aborted.
    package internal(set) var openUploadCount: Int = 0
    private var objects: [String: [UInt8]] = [:]

    /// The object keys, in ascending byte order.
    package var keys: [String] { sortedByBytes(objects.keys) }

    package var storedByteCount: Int { objects.values.reduce(0) { $0 + $1.count } }

    package subscript(key: String) -> [UInt8]? {
        get { objects[key] }
        set { objects[key] = newValue }
    }

    package func remove(_ key: String) {
        require(objects[key] != nil, "the object to remove exists")
        objects[key] = nil
    }

    /// Flips one bit, by default in the middle of the object.
    package func corrupt(_ key: String, at offset: Int? = nil) {
        let byteCount: Int = objects[key]?.count ?? 0
        require(byteCount > 0, "the object to corrupt has bytes")
        objects[key]?[offset ?? byteCount / 2] ^= 1
    }
}
