import Environment
import Glibc
import Synchronization

/// System randomness, fetched in batches, because ballots, batches and trace sampling need some for each request.
final class SystemEntropy: Entropy {
    private struct RandomWordBuffer {
        /// 256 bytes, the maximum for one `getentropy` call.
        var words: [UInt64] = Array(repeating: 0, count: 32)
        var leftCount = 0
    }

    private let stock = Mutex(RandomWordBuffer())

    func next() -> UInt64 {
        stock.withLock { stock in
            if stock.leftCount == 0 {
                if stock.words.withUnsafeMutableBytes({ words in words.baseAddress.map { getentropy($0, words.count) } }
                ) != 0 {
                    var generator = SystemRandomNumberGenerator()
                    return generator.next()
                }
                stock.leftCount = stock.words.count
            }
            stock.leftCount -= 1
            // Erase the used word, because passwords are generated from it too.
            defer { stock.words[stock.leftCount] = 0 }
            return stock.words[stock.leftCount]
        }
    }
}
