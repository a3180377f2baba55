internal import DataModel
internal import Environment
internal import Primitives
internal import Synchronization

/// What a merge made of its inputs.
package struct CompactionResult: Sendable, Equatable {
    package var outputs: [SSTableDescription] = []
    package var inputByteCount: Int = 0
    package var rowCount: Int = 0
    package var partitionCount: Int = 0
    /// Rows of which nothing was left.
    package var droppedRowCount: Int = 0
    /// How many partitions were in how many inputs: by the number of inputs less one.
    package var partitionsByInputCount: [Int] = []

    /// The only file of a merge that was not cut; nil when nothing was left.
    package var output: SSTableDescription? { outputs.first }
    package var outputByteCount: Int { outputs.reduce(0) { $0 + $1.byteCount } }

    init(of run: CompactionRun) {
        inputByteCount = run.inputByteCount
    }

    /// Takes over what a pass has counted so far.
    mutating func count(_ pass: CompactionPass) {
        rowCount = pass.rowCount
        partitionCount = pass.partitionCount
        droppedRowCount = pass.droppedRowCount
        partitionsByInputCount = pass.partitionsByInputCount
    }
}

/// Merges some SSTables into new ones, on the loop of their shard, a little at a time: what others may know of it.
///
/// The inputs are only read; whoever makes the passes replaces them by the outputs in the manifest.
package final class CompactionRun: Sendable {
    /// Until the pass takes them. It lets go of each at its end, so that the disk space of that one can return.
    private let unread: Mutex<[SSTable]>
    let inputCount: Int
    package let inputByteCount: Int
    /// How many partitions the output will have at most, about: what the inputs have together, without counting twice.
    package let estimatedPartitionCount: Int
    private let cancelled = Atomic<Bool>(false)
    private let writtenBytes = Atomic<Int>(0)
    /// Tokens that are left out, with whatever is damaged of them.
    let avoided: TokenRanges?

    package init(inputs: [SSTable], avoiding avoided: TokenRanges? = nil) {
        self.unread = Mutex(inputs)
        self.inputCount = inputs.count
        self.inputByteCount = inputs.reduce(0) { $0 + $1.byteCount }
        self.estimatedPartitionCount = CompactionRun.partitionCount(of: inputs)
        self.avoided = avoided
    }

    /// How much of the inputs is done, about, in bytes of output.
    package var doneByteCount: Int { writtenBytes.load(ordering: .relaxed) }
    var isCancelled: Bool { cancelled.load(ordering: .relaxed) }

    func note(writtenByteCount: Int) { writtenBytes.store(writtenByteCount, ordering: .relaxed) }

    /// Ends the run at its next turn; it then throws `.cancelled`.
    package func cancel() {
        cancelled.store(true, ordering: .relaxed)
    }

    private static func partitionCount(of inputs: [SSTable]) -> Int {
        let sum: Int = inputs.reduce(0) { $0 + $1.statistics.partitionCount }
        // Only files of the first form have sketches, and only their filters need the number.
        guard inputs.count > 1, inputs.allSatisfy({ $0.form == .first }) else { return sum }
        var sketch = KeySketch()
        for input in inputs { sketch.merge(input.statistics.keySketch) }
        // The estimate is a few percent off; a filter that is a little too large is the better error.
        return min(sum, sketch.estimate + sketch.estimate / 16 + 16)
    }

    /// Begins the one walk over the inputs.
    package func begin(_ job: CompactionJob) -> CompactionPass {
        let inputs: [SSTable] = unread.withLock { exchange(&$0, with: []) }
        require(inputs.count == inputCount, "a compaction run begins once")
        return CompactionPass(self, inputs, job)
    }

    /// Does all the work at once. A run that fails or is cancelled leaves no file.
    package func run(_ job: CompactionJob) async throws(StorageError) -> CompactionResult {
        var result = CompactionResult(of: self)
        let pass: CompactionPass = begin(job)
        do throws(StorageError) {
            while let part = try await pass.next() {
                if let output = part.output { result.outputs.append(output) }
            }
        } catch {
            for output in result.outputs {
                // What cannot be removed now is at the next start: no manifest lists it.
                try? await job.disk.remove(output.path)
            }
            throw error
        }
        result.count(pass)
        return result
    }
}
