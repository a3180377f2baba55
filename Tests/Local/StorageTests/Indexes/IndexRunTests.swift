import DataModel
import Primitives
import Testing

@testable import Indexes
@testable import Storage
@testable import Tables

/// What an index has in memory, beside a sorted list of the same.
@Suite struct IndexRunTests {
    private struct Entry: Hashable, Comparable {
        var term: [UInt8]
        var rowKey: [UInt8]

        static func < (left: Entry, right: Entry) -> Bool {
            left.term == right.term
                ? ByteOrder.precedes(left.rowKey, right.rowKey) : ByteOrder.precedes(left.term, right.term)
        }
    }

    /// Terms of all sizes, many of them the beginnings of others, and places of a few tokens.
    private static func entry(_ random: inout SeededGenerator, _ termCount: Int) -> Entry {
        let term =
            [UInt8](repeating: UInt8(random.below(2)), count: 1 + random.below(12)) + [UInt8(random.below(termCount))]
        let key: [UInt8] = [UInt8(random.below(200)), UInt8(random.below(3))]
        let rowKey = IndexedRowKey(
            token: Token(Int64(random.below(50)) - 25), key: key, clustering: [UInt8(random.below(2))])
        return Entry(term: term, rowKey: rowKey.bytes)
    }

    @Test(arguments: [(1, 10), (4_095, 3), (4_096, 100), (30_000, 200), (90_000, 2)])
    func entriesComeInOrderAndOnce(count: Int, termCount: Int) throws {
        var random = SeededGenerator(seed: UInt64(count))
        var runs = IndexRunSet()
        var expected: Set<Entry> = []
        for number in 0..<count {
            let entry: Entry = Self.entry(&random, termCount)
            expected.insert(entry)
            runs.add(entry.term, entry.rowKey)
            // Somebody looks now and then.
            if number % 997 == 0 { _ = runs.all() }
        }
        let all: [IndexRun] = runs.all()
        let cursor = IndexRunCursor(all)
        var found: [Entry] = []
        while cursor.nextPartition() == .ready {
            let term = [UInt8](cursor.key)
            #expect(cursor.token == IndexTerms.token(of: term))
            // What nobody reads is passed over.
            if term.last == 1 { continue }
            while cursor.nextRow() == .ready { found.append(Entry(term: term, rowKey: [UInt8](cursor.clustering))) }
        }
        #expect(found == expected.filter { $0.term.last != 1 }.sorted())
        #expect(all.count <= 16, "\(all.count) runs")
    }

    @Test func bounds() throws {
        var random = SeededGenerator(seed: 3)
        var batch = IndexRunSet()
        var entries: Set<Entry> = []
        for _ in 0..<3_000 {
            let entry: Entry = Self.entry(&random, 5)
            entries.insert(entry)
            batch.add(entry.term, entry.rowKey)
        }
        let run: IndexRun = batch.all()[0]
        let sorted: [Entry] = (0..<run.count).map { number in
            Entry(term: run[number].withTerm { [UInt8]($0) }, rowKey: run[number].rowKey)
        }
        #expect(sorted == sorted.sorted())
        for _ in 0..<300 {
            let target: Entry = Self.entry(&random, 6)
            let first: Int = run.lowerBound(target.term)
            #expect(first == sorted.firstIndex { !ByteOrder.precedes($0.term, target.term) } ?? sorted.count)
            guard first < run.count else { continue }
            let end: Int = run.end(from: first)
            #expect(sorted[first..<end].allSatisfy { $0.term == sorted[first].term })
            #expect(end == run.count || sorted[end].term != sorted[first].term)
            let bound = try #require(RowKeyBound(target.rowKey))
            let position: Int = run.index(of: bound, from: first)
            #expect(position == sorted[first..<end].firstIndex { !ByteOrder.precedes($0.rowKey, target.rowKey) } ?? end)
        }
    }

    /// Rows of one partition with the same term, in any order: only their clustering keys tell them apart.
    @Test(arguments: [1, 2, 3]) func rowsOfOnePartition(order: Int) {
        var runs = IndexRunSet()
        let numbers: [Int] = (0..<20_000).map { order == 1 ? $0 : order == 2 ? 20_000 - $0 : $0 * 7_919 % 20_000 }
        for number in numbers {
            let clustering: [UInt8] = [UInt8(number >> 8 & 0xFF), UInt8(number & 0xFF)]
            runs.add([1, 2], IndexedRowKey(token: Token(5), key: [9], clustering: clustering).bytes)
        }
        let cursor = IndexRunCursor(runs.all())
        #expect(cursor.nextPartition() == .ready)
        var rowKeys: [[UInt8]] = []
        while cursor.nextRow() == .ready { rowKeys.append([UInt8](cursor.clustering)) }
        #expect(rowKeys.count == 20_000)
        #expect(zip(rowKeys, rowKeys.dropFirst()).allSatisfy { ByteOrder.precedes($0, $1) })
    }

    @Test(arguments: [[5, 9, 7], [9, 5, 7], [5, 7, .max]] as [[Int64]])
    func aMergeOfFilesKeepsTheLatestExpiry(seconds: [Int64]) throws {
        var merge = IndexMerge(
            seconds.map {
                var runs = IndexRunSet()
                runs.add(
                    [1], IndexedRowKey(token: Token(5), key: [9], clustering: []).bytes, expiry: .init(seconds: $0))
                return IndexRunCursor(runs.all())
            })
        #expect(try merge.nextTerm() == .ready)
        #expect(try merge.nextRow() == .ready)
        #expect(IndexExpiry(entry: merge.row) == seconds.max().map { IndexExpiry(seconds: $0) })
        #expect(try merge.nextRow() == .end)
    }
}
