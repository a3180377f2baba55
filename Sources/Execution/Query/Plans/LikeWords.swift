/// Matches a word against all words of a LIKE value in one pass, in time that does not grow with their number.
///
/// It is a trie with failure links (Aho and Corasick, Efficient string matching, 1975).
struct LikeWords: Sendable {
    /// A prefix of a word. Links are indexes into `nodes`. 0 is the root, which is never a child or sibling.
    private struct Node {
        var firstChild: Int32 = 0
        var nextSibling: Int32 = 0
        /// The node of the longest proper suffix that is also a prefix of a word.
        var failure: Int32 = 0
        var byte: UInt8 = 0
        var endsWord: Bool = false
    }

    private var nodes: [Node] = [Node()]
    private let hasLeadingWildcard: Bool
    private let hasTrailingWildcard: Bool
    /// Set instead of the trie if there is one word.
    private let singlePattern: LikePattern?

    /// - Parameter pattern: supplies the wildcards, which apply to each word.
    init(_ words: [[UInt8]], of pattern: LikePattern) {
        hasLeadingWildcard = pattern.hasLeadingWildcard
        hasTrailingWildcard = pattern.hasTrailingWildcard
        singlePattern = words.count == 1 ? pattern.replacingText(with: words[0]) : nil
        guard singlePattern == nil else { return }
        for word in words { insert(word) }
        if hasLeadingWildcard { linkFailures() }
    }

    func matches(_ word: [UInt8]) -> Bool {
        if let singlePattern { return singlePattern.matches(word) }
        var node: Int = 0
        for byte in word {
            node = hasLeadingWildcard ? advance(from: node, by: byte) : child(of: node, byte)
            if node == 0, !hasLeadingWildcard { return false }
            if hasTrailingWildcard, nodes[node].endsWord { return true }
        }
        return nodes[node].endsWord
    }

    private mutating func insert(_ word: [UInt8]) {
        var node: Int = 0
        for byte in word {
            var next: Int = child(of: node, byte)
            if next == 0 {
                next = nodes.count
                nodes.append(Node(nextSibling: nodes[node].firstChild, byte: byte))
                nodes[node].firstChild = Int32(next)
            }
            node = next
        }
        nodes[node].endsWord = true
    }

    /// Works breadth first, because each link depends on those of shorter prefixes.
    private mutating func linkFailures() {
        var (level, nextLevel): ([Int], [Int]) = ([0], [])
        while !level.isEmpty {
            for parent in level {
                var node: Int = Int(nodes[parent].firstChild)
                while node != 0 {
                    let failure: Int = parent == 0 ? 0 : advance(from: Int(nodes[parent].failure), by: nodes[node].byte)
                    nodes[node].failure = Int32(failure)
                    if nodes[failure].endsWord { nodes[node].endsWord = true }
                    nextLevel.append(node)
                    node = Int(nodes[node].nextSibling)
                }
            }
            swap(&level, &nextLevel)
            nextLevel.removeAll(keepingCapacity: true)
        }
    }

    /// The longest prefix that the text ends with after one more byte.
    private func advance(from start: Int, by byte: UInt8) -> Int {
        var node: Int = start
        while true {
            let next: Int = child(of: node, byte)
            if next != 0 || node == 0 { return next }
            node = Int(nodes[node].failure)
        }
    }

    /// Returns 0 if there is none.
    private func child(of parent: Int, _ byte: UInt8) -> Int {
        var node: Int = Int(nodes[parent].firstChild)
        while node != 0, nodes[node].byte != byte { node = Int(nodes[node].nextSibling) }
        return node
    }
}
