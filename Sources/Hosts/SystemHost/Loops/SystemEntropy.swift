import Environment
import Glibc
import Synchronization

/// System randomness, fetched in batches, because ballots, batches and trace sampling need some for each request.
final class SystemEntropy: Entropy {
    private struct RandomWordBuffer {
        /// 256 bytes, the maximum for one `getentropy` call.
        var words: [UInt64] = Array(repeating: 0, count: 32)
        var remainingCount = 0
    }

    private let buffer = Mutex(RandomWordBuffer())

    func next() -> UInt64 {
        buffer.withLock { buffer in
            if buffer.remainingCount == 0 {
                let status: Int32? = buffer.words.withUnsafeMutableBytes { words in
                    words.baseAddress.map { getentropy($0, words.count) }
                }
                if status != 0 {
                    var generator = SystemRandomNumberGenerator()
                    return generator.next()
                }
                buffer.remainingCount = buffer.words.count
            }
            buffer.remainingCount -= 1
            // Erase the used word, because passwords are generated from it too.
            defer { buffer.words[buffer.remainingCount] = 0 }
            return buffer.words[buffer.remainingCount]
        }
    }
}
