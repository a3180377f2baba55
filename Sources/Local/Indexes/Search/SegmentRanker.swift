import Environment

/// Finds the documents of a segment whose scores reach a rising threshold, and skips the blocks that cannot.
///
/// It implements MaxScore (Turtle and Flood, 1995) with block-max bounds (Ding and Suel, 2011). Terms whose maximum
/// scores sum to less than the threshold are optional: they are looked up only for documents that match another term.
///
/// Hot: Benchmarks/search.py.
struct SegmentRanker {
    /// Allows for rounded bounds, and for sums computed in a different order than the final score.
    private static let margin: Double = 1 - 1e-5

    /// Sorted by ascending maximum score.
    private let cursors: PostingCursors
    /// The indexes of the cursors, in the order of the query's terms.
    private let termOrder: [Int]
    /// At index *i*, the sum of the highest scores of the first *i* cursors.
    private let sums: [Double]
    private let matcher: SegmentMatcher?
    private let end: Int
    private var next: Int
    private var optionalCount: Int = 0
    /// Documents with lower scores are skipped.
    var threshold: Float

    /// - Parameter lists: the posting lists and weights of the terms that the segment contains, in query order.
    init(
        _ lists: [(list: RetainedBytes, weight: Double)], averageLength: Double, _ matcher: SegmentMatcher?,
        _ documents: Range<Int>, threshold: Float
    ) {
        let cursors: PostingCursors = PostingCursors(lists.map(\.list))
        for index in lists.indices {
            unsafe cursors.all[index].prepareScores(lists[index].weight, averageLength: averageLength)
        }
        let unsorted: [PostingCursor] = Array(cursors.all)
        let order: [Int] = unsorted.indices.sorted { unsorted[$0].highestScore < unsorted[$1].highestScore }
        var (termOrder, sums): ([Int], [Double]) = (order, [0])
        for (index, term) in order.enumerated() {
            unsafe cursors.all[index] = unsorted[term]
            termOrder[term] = index
            sums.append(sums[index] + unsorted[term].highestScore)
        }
        (self.cursors, self.termOrder, self.sums, self.matcher) = (cursors, termOrder, sums, matcher)
        (self.next, self.end, self.threshold) = (documents.lowerBound, documents.upperBound, threshold)
    }

    var isAtEnd: Bool { next >= end }
    var isCorrupt: Bool { cursors.isCorrupt || matcher?.isCorrupt == true }

    /// Runs until it is time to yield, and returns the number of steps.
    ///
    /// - Parameter consumer: called with each document that reaches the threshold. It returns the new threshold.
    mutating func run(_ consumer: (Int, Float) -> Float) -> Int {
        let all: UnsafeMutableBufferPointer<PostingCursor> = cursors.all
        let stepLimit: Int = SearchBudget.stepLimit
        var stepCount: Int = 0
        while next < end, stepCount < stepLimit {
            var minimumScore: Double = Double(threshold) * SegmentRanker.margin
            #if PLANTS
            if InjectedBug.isEnabled(.rankingSkipsTooMuch) { minimumScore *= 1.5 }
            #endif
            while optionalCount < all.count, sums[optionalCount &+ 1] < minimumScore { optionalCount &+= 1 }
            var (last, bound): (Int, Double) = (end &- 1, sums[optionalCount])
            for index in optionalCount..<all.count {
                unsafe all[index].skip(to: next)
                last = min(last, unsafe all[index].blockEnd)
                bound += unsafe all[index].highestScoreInBlock
            }
            stepCount &+= 1 &+ all.count &- optionalCount
            if bound < minimumScore {
                next = last &+ 1
            } else {
                stepCount &+= score(through: last, minimumScore, bound, all, consumer)
            }
        }
        return stepCount
    }

    /// Scores documents up to `last`, or until the threshold rises.
    ///
    /// - Parameter bound: the sum of the terms' maximum scores up to `last`. A document cannot compete if one term
    ///   falls short of its maximum by more than `bound - minimumScore`, so that term's cursor skips it.
    @inline(__always)
    private mutating func score(
        through last: Int, _ minimumScore: Double, _ bound: Double, _ all: UnsafeMutableBufferPointer<PostingCursor>,
        _ consumer: (Int, Float) -> Float
    ) -> Int {
        var stepCount: Int = 0
        while next <= last, stepCount < 4_096 {
            var document: Int = PostingCursor.end
            for index in optionalCount..<all.count {
                if unsafe all[index].document < next {
                    let needed: Double = unsafe all[index].highestScoreInBlock - (bound - minimumScore)
                    unsafe all[index].seek(next)
                    if needed > 0 { stepCount &+= unsafe all[index].skipScores(below: needed, through: last) }
                }
                document = min(document, unsafe all[index].document)
            }
            stepCount &+= 1 &+ all.count &- optionalCount
            next = document > last ? document : matcher?.firstMatch(from: document) ?? document
            guard next == document, document <= last else { continue }
            next = document &+ 1
            guard reaches(minimumScore, document, all) else { continue }
            var sum: Double = 0
            for index in termOrder where unsafe all[index].document == document { sum += unsafe all[index].score }
            guard Float(sum) >= threshold else { continue }
            threshold = consumer(document, Float(sum))
            return stepCount &+ all.count &+ 16
        }
        return stepCount
    }

    /// Whether the score of a document is at least `minimumScore`. If so, all cursors have been moved to it.
    @inline(__always)
    private func reaches(_ minimumScore: Double, _ document: Int, _ all: UnsafeMutableBufferPointer<PostingCursor>)
        -> Bool
    {
        var sum: Double = 0
        for index in optionalCount..<all.count where unsafe all[index].document == document {
            sum += unsafe all[index].score
        }
        var index: Int = optionalCount
        while index > 0 {
            if sum + sums[index] < minimumScore { return false }
            index &-= 1
            unsafe all[index].skip(to: document)
            if unsafe sum + all[index].highestScoreInBlock + sums[index] < minimumScore { return false }
            unsafe all[index].seek(document)
            if unsafe all[index].document == document { sum += unsafe all[index].score }
        }
        return sum >= minimumScore
    }
}

/// The best documents of an ordered segment so far. They are added in ascending order, so the earlier one wins a tie.
struct BestDocuments {
    private let limit: Int
    /// Sorted by descending score.
    private(set) var all: [(document: Int, score: Float)] = []
    private(set) var threshold: Float

    init(limit: Int, threshold: Float) {
        (self.limit, self.threshold) = (limit, threshold)
    }

    mutating func add(_ document: Int, _ score: Float) {
        var (low, high): (Int, Int) = (0, all.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if all[middle].score >= score { low = middle + 1 } else { high = middle }
        }
        all.insert((document, score), at: low)
        if all.count > limit { all.removeLast() }
        if all.count == limit { threshold = all[limit - 1].score.nextUp }
    }
}
