package import Environment
import SystemHost

/// S3 and compatible services through libcurl.
///
/// Transfers, checksums, signatures and parsing run on its own threads, which start when they are first needed.
package struct S3Service: ObjectService {
    /// Far above the number of a node's transfers, so that an unreachable destination does not delay the others.
    private static let threadLimit: Int = 64

    let threads: BlockingThreadPool = BlockingThreadPool(limit: S3Service.threadLimit, purpose: .transfers)
    let credentials: CredentialCache = CredentialCache()
    let time: any TimeSource
    let entropy: any Entropy
    var loadLibrary: @Sendable () -> CurlLibrary? = { CurlLibrary.system }
    private let variables: [String: String]

    /// - Parameter variables: the environment variables of the process.
    package init(variables: [(name: String, value: String)], time: any TimeSource, entropy: any Entropy) {
        self.variables = Dictionary(variables.map { ($0.name, $0.value) }) { first, _ in first }
        self.time = time
        self.entropy = entropy
    }

    /// Sends no request.
    package func open(bucket: String, settings: [String: String]) async throws(ObjectStoreError) -> any ObjectStore {
        try await threads.run { () throws(ObjectStoreError) -> S3Bucket in
            guard let library = loadLibrary() else {
                throw .refused(
                    "S3 destinations need libcurl.so.4, which cannot be loaded. Install it (libcurl4 on Debian and "
                        + "Ubuntu), and restart the node.")
            }
            let configuration: S3Configuration = S3Configuration(settings: settings, variables: variables)
            try configuration.validate()
            let endpoint: S3Endpoint = try configuration.endpoint(of: bucket)
            return S3Bucket(
                client: S3Client(service: self, library: library, configuration: configuration, endpoint: endpoint))
        }
    }
}
