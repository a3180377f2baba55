internal import CZstd
internal import Primitives

/// Samples the first blocks of a large SSTable while it is written, and trains a zstd dictionary if that saves space.
///
/// Partitions are in token order, so early blocks are representative of later ones. Half of the samples train the
/// dictionary, and the other half measure the saving. This costs a few milliseconds of CPU time, once per SSTable.
package struct DictionaryTraining {
    /// The uncompressed SSTable size at which the dictionary is trained. Smaller SSTables would save too little.
    static let startByteCount: Int = 2 << 20
    /// Larger blocks are not sampled, because zstd finds their repetitions without a dictionary.
    private static let sampleByteCountLimit: Int = 64 << 10
    private static let sampleCount: Int = 32
    /// The total size of the block fragments in a dictionary. Fragments this large save nearly as much as those that
    /// zstd's own trainer selects, which would block the event loop for longer.
    private static let contentByteCount: Int = 60 << 10
    /// The dictionary must shrink blocks by at least 1/30.
    private static let maximumSizeRatio: Double = 29.0 / 30

    private let startByteCount: Int
    private let level: Int32
    private var samples: [[UInt8]] = []
    private var seenByteCount = 0
    private(set) var isFinished = false

    init(level: Int32, startingAt startByteCount: Int = DictionaryTraining.startByteCount) {
        self.level = level
        self.startByteCount = startByteCount
    }

    /// Records a block. Returns the dictionary once sampling is done, if it is worthwhile. Do not call after `isFinished`.
    mutating func add(_ block: UnsafeRawBufferPointer) -> [UInt8]? {
        // Spread the samples evenly over the input.
        let nextSampleOffset: Int = startByteCount / DictionaryTraining.sampleCount * samples.count
        if seenByteCount >= nextSampleOffset, block.count <= DictionaryTraining.sampleByteCountLimit {
            samples.append([UInt8](block))
        }
        seenByteCount += block.count
        guard seenByteCount >= startByteCount else { return nil }
        isFinished = true
        defer { samples = [] }
        return makeDictionary()
    }

    private func makeDictionary() -> [UInt8]? {
        var content: [UInt8] = []
        var trainingBytes: [UInt8] = []
        var counts: [Int] = []
        var validationSamples: [[UInt8]] = []
        for (index, sample) in samples.enumerated() {
            guard index % 2 == 0 else {
                validationSamples.append(sample)
                continue
            }
            trainingBytes += sample
            counts.append(sample.count)
            // Blocks start with lengths and end with values, so take fragments from varying offsets to cover both.
            let byteCount: Int = min(
                sample.count, DictionaryTraining.contentByteCount * 2 / DictionaryTraining.sampleCount)
            let start: Int = (sample.count - byteCount) * (index + 1) / samples.count
            content += sample[start..<(start + byteCount)]
        }
        guard validationSamples.count >= 4 else { return nil }
        var dictionary = [UInt8](repeating: 0, count: BlockDictionary.byteCountLimit)
        let parameters = ZDICT_params_t(compressionLevel: level, notificationLevel: 0, dictID: 0)
        let count: Int = dictionary.withUnsafeMutableBytes { target in
            ZDICT_finalizeDictionary(
                target.baseAddress, target.count, content, content.count, trainingBytes, counts, UInt32(counts.count),
                parameters)
        }
        guard ZDICT_isError(count) == 0 else { return nil }
        dictionary.removeLast(dictionary.count - count)
        let (without, with): (Int, Int) = (
            compressedByteCount(validationSamples, nil), compressedByteCount(validationSamples, dictionary)
        )
        return Double(with) <= Double(without) * DictionaryTraining.maximumSizeRatio ? dictionary : nil
    }

    private func compressedByteCount(_ blocks: [[UInt8]], _ dictionary: [UInt8]?) -> Int {
        let compressor = BlockCompressor(.zstd(level: level))
        if let dictionary, !compressor.begin(with: dictionary) { return .max }
        var writer = ByteWriter(capacity: 64 << 10)
        for block in blocks { block.withUnsafeBytes { _ = compressor.append($0, to: &writer) } }
        return writer.count
    }
}
