package import DataModel
internal import Environment
internal import Primitives
internal import Synchronization

/// The outputs and statistics of a compaction.
package struct CompactionResult: Sendable, Equatable {
    package var outputs: [SSTableDescription] = []
    package var inputByteCount: Int = 0
    package var rowCount: Int = 0
    package var partitionCount: Int = 0
    /// The number of rows that were purged entirely.
    package var droppedRowCount: Int = 0
    /// A histogram: element `n` counts the partitions that were in `n + 1` inputs.
    package var partitionsByInputCount: [Int] = []

    /// The only SSTable of a compaction that was not split, or nil if everything was purged.
    package var output: SSTableDescription? { outputs.first }
    package var outputByteCount: Int { outputs.reduce(0) { $0 + $1.byteCount } }

    init(of run: CompactionRun) {
        inputByteCount = run.inputByteCount
    }

    /// Copies the current counters of a pass.
    mutating func count(_ pass: CompactionPass) {
        rowCount = pass.rowCount
        partitionCount = pass.partitionCount
        droppedRowCount = pass.droppedRowCount
        partitionsByInputCount = pass.partitionsByInputCount
    }
}

/// The thread-safe handle of a compaction, which merges SSTables incrementally on their shard's event loop.
///
/// The inputs are only read. The caller that drives the pass replaces them with the outputs in the manifest.
package final class CompactionRun: Sendable {
    /// The inputs, until the pass takes them. It releases each when exhausted, so that its disk space is freed.
    private let unread: Mutex<[SSTable]>
    let inputCount: Int
    package let inputByteCount: Int
    /// An estimated upper bound on the number of distinct partitions in the inputs.
    package let estimatedPartitionCount: Int
    private let cancelled = Atomic<Bool>(false)
    private let writtenBytes = Atomic<Int>(0)
    /// Tokens that are skipped, along with any corrupt data in their range.
    let avoided: TokenRanges?

    package init(inputs: [SSTable], avoiding avoided: TokenRanges? = nil) {
        self.unread = Mutex(inputs)
        self.inputCount = inputs.count
        self.inputByteCount = inputs.reduce(0) { $0 + $1.byteCount }
        self.estimatedPartitionCount = CompactionRun.partitionCount(of: inputs)
        self.avoided = avoided
    }

    /// The approximate progress, in output bytes.
    package var doneByteCount: Int { writtenBytes.load(ordering: .relaxed) }
    var isCancelled: Bool { cancelled.load(ordering: .relaxed) }

    func note(writtenByteCount: Int) { writtenBytes.store(writtenByteCount, ordering: .relaxed) }

    /// Stops the run at its next yield point, where it throws `.cancelled`.
    package func cancel() {
        cancelled.store(true, ordering: .relaxed)
    }

    private static func partitionCount(of inputs: [SSTable]) -> Int {
        let sum: Int = inputs.reduce(0) { $0 + $1.statistics.partitionCount }
        // Only SSTables in the first format have key sketches, and only their filters need the count.
        guard inputs.count > 1, inputs.allSatisfy({ $0.format == .first }) else { return sum }
        var sketch = KeySketch()
        for input in inputs { sketch.merge(input.statistics.keySketch) }
        // The estimate can be off by a few percent, so err toward a slightly larger filter.
        return min(sum, sketch.estimate + sketch.estimate / 16 + 16)
    }

    /// Starts the pass over the inputs. Call it only once.
    package func begin(_ job: CompactionJob) -> CompactionPass {
        let inputs: [SSTable] = unread.withLock { exchange(&$0, with: []) }
        require(inputs.count == inputCount, "a compaction run begins once")
        return CompactionPass(self, inputs, job)
    }

    /// Runs the entire compaction. A failed or canceled run leaves no files.
    package func run(_ job: CompactionJob) async throws(StorageError) -> CompactionResult {
        var result = CompactionResult(of: self)
        let pass: CompactionPass = begin(job)
        do throws(StorageError) {
            while let part = try await pass.next() {
                if let output = part.output { result.outputs.append(output) }
            }
        } catch {
            for output in result.outputs {
                // If the removal fails, the next start removes the file, because no manifest lists it.
                try? await job.disk.remove(output.path)
            }
            throw error
        }
        result.count(pass)
        return result
    }
}
