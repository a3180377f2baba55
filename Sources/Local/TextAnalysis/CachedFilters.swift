import CPrefetch

/// Applies a list of filters to words. It caches the results for short words, since most words in a text are frequent.
///
/// Hot: once per analyzed word. It must not be used concurrently.
final class CachedFilters {
    /// Bytes: the `TermHash` of the word (24), its length, the length of the term, and the term.
    private static let entryByteCount: Int = 48
    private static let termOffset: Int = 26
    /// The cache grows with misses up to this many entries, which is 1.5 MiB.
    private static let maximumEntryCount: Int = 1 << 15

    private let filters: [(filter: WordFilter, stemmer: Stemmer?)]
    private let isEmpty: Bool
    private let seed: UInt64 = TermHash.seed
    private var entries: UnsafeMutableRawBufferPointer = CachedFilters.allocate(64)
    private var mask: Int = 63
    private var missCount: Int = 0
    /// Holds a term that is not in the cache.
    private var scratch: UnsafeMutableRawBufferPointer = .allocate(byteCount: 256, alignment: 1)

    init(_ filters: [WordFilter]) {
        self.isEmpty = filters.isEmpty
        self.filters = filters.map { (filter: WordFilter) -> (WordFilter, Stemmer?) in
            guard case .stem(let language) = filter else { return (filter, nil) }
            return (filter, Stemmer(language: language))
        }
    }

    deinit {
        entries.deallocate()
        scratch.deallocate()
    }

    /// Returns the term for a non-empty word, valid until the next call. It is empty if a filter removed the word.
    @inline(__always)
    func term(of word: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        if isEmpty { return word }
        guard word.count <= TermHash.exactByteCount else { return computeTerm(word) }
        let hash: TermHash = TermHash(word, seed: seed)
        let entry: UnsafeMutableRawPointer = entry(hash, word.count)
        guard unsafe entry.load(as: TermHash.self) == hash,
            unsafe Int(entry.load(fromByteOffset: 24, as: UInt8.self)) == word.count
        else { return computeTerm(word) }
        return unsafe UnsafeRawBufferPointer(
            start: entry + CachedFilters.termOffset, count: Int(entry.load(fromByteOffset: 25, as: UInt8.self)))
    }

    /// Prefetches the cache entry for a later call of `term(of:)`.
    @inline(__always)
    func prefetch(_ word: UnsafeRawBufferPointer) {
        guard !isEmpty, word.count <= TermHash.exactByteCount else { return }
        let entry: UnsafeMutableRawPointer = entry(TermHash(word, seed: seed), word.count)
        unsafe martlet_prefetch_line(entry)
        unsafe martlet_prefetch_line(entry + (CachedFilters.entryByteCount - 1))
    }

    /// Returns the term for a word, bypassing the cache.
    func filtered(_ word: [UInt8]) -> [UInt8] {
        filters.reduce(word) { $0.isEmpty ? $0 : $1.filter.apply(to: $0, $1.stemmer) }
    }

    @inline(__always)
    private func entry(_ hash: TermHash, _ count: Int) -> UnsafeMutableRawPointer {
        let index: Int = Int(truncatingIfNeeded: hash.value(count: count, seed: seed)) & mask
        return unsafe entries.baseAddress.unsafelyUnwrapped + index &* CachedFilters.entryByteCount
    }

    @inline(never)
    private func computeTerm(_ word: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let term: [UInt8] = filtered([UInt8](word))
        if word.count <= TermHash.exactByteCount, term.count <= CachedFilters.entryByteCount - CachedFilters.termOffset
        {
            cache(term, of: word)
        }
        // The buffer for a very long term is freed at the next miss.
        if term.count > scratch.count || scratch.count > 4_096 {
            scratch.deallocate()
            scratch = .allocate(byteCount: max(256, term.count), alignment: 1)
        }
        scratch.copyBytes(from: term)
        return UnsafeRawBufferPointer(rebasing: scratch[..<term.count])
    }

    private func cache(_ term: [UInt8], of word: UnsafeRawBufferPointer) {
        missCount += 1
        if missCount > mask, mask + 1 < CachedFilters.maximumEntryCount {
            entries.deallocate()
            entries = CachedFilters.allocate(8 * (mask + 1))
            (mask, missCount) = (8 * (mask + 1) - 1, 0)
        }
        let hash: TermHash = TermHash(word, seed: seed)
        let entry: UnsafeMutableRawPointer = entry(hash, word.count)
        unsafe entry.storeBytes(of: hash, as: TermHash.self)
        unsafe entry.storeBytes(of: UInt8(word.count), toByteOffset: 24, as: UInt8.self)
        unsafe entry.storeBytes(of: UInt8(term.count), toByteOffset: 25, as: UInt8.self)
        unsafe (entry + CachedFilters.termOffset).copyMemory(from: term, byteCount: term.count)
    }

    private static func allocate(_ count: Int) -> UnsafeMutableRawBufferPointer {
        let entries: UnsafeMutableRawBufferPointer = .allocate(byteCount: count * entryByteCount, alignment: 16)
        entries.initializeMemory(as: UInt8.self, repeating: 0)
        return entries
    }
}
