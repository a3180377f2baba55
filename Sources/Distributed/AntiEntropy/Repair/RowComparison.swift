package import Coordination
package import DataModel
package import Storage

/// A unit (a row or a partition head) that differs between replicas.
package struct RowDifference: Hashable, Sendable {
    package var token: Token
    package var key: [UInt8]
    /// Nil for the partition's head.
    package var clustering: [UInt8]?
    /// The hash on each replica, or nil where the unit is absent.
    package var hashes: [UnitHash?]

    package init(token: Token, key: [UInt8], clustering: [UInt8]?, hashes: [UnitHash?]) {
        self.token = token
        self.key = key
        self.clustering = clustering
        self.hashes = hashes
    }
}

/// Compares the hash pages of several replicas by merging their sorted lists.
///
/// A pure value: pages in, differences out.
package struct RowComparison {
    package private(set) var differences: [RowDifference] = []
    /// The number of units that at least one replica has.
    package private(set) var comparedCount = 0
    /// The position that all pages reach, or nil if they reach the end.
    package let covered: ReadMark?

    private struct PagePosition {
        var partition = 0
        /// −1 for the head.
        var row = -1
    }

    private let pages: [RowHashPage]
    private var positions: [PagePosition]

    package init(_ pages: [RowHashPage]) {
        self.pages = pages
        self.covered = ReadMark.earliest(pages.map(\.covered), isReversed: false)
        self.positions = pages.map { _ in PagePosition() }
        while let first = firstUnit() {
            var hashes: [UnitHash?] = pages.map { _ in nil }
            for index in pages.indices {
                guard let unit = unit(index), RowComparison.order(unit, first) == 0 else { continue }
                hashes[index] = hash(index)
                advance(index)
            }
            guard isCovered(first) else { continue }
            comparedCount += 1
            if hashes.contains(where: { $0 != hashes[0] }) {
                differences.append(
                    RowDifference(token: first.token, key: first.key, clustering: first.clustering, hashes: hashes))
            }
        }
    }

    private struct Unit {
        var token: Token
        var key: [UInt8]
        var clustering: [UInt8]?
    }

    private static func order(_ left: Unit, _ right: Unit) -> Int {
        if left.token != right.token { return left.token < right.token ? -1 : 1 }
        let keys: Int = ByteOrder.compare(left.key, right.key)
        if keys != 0 { return keys }
        switch (left.clustering, right.clustering) {
        case (nil, nil): return 0
        case (nil, _): return -1
        case (_, nil): return 1
        case (let one?, let other?): return ByteOrder.compare(one, other)
        }
    }

    /// Returns the current unit of a replica's page, or nil at its end.
    private func unit(_ index: Int) -> Unit? {
        let cursor: PagePosition = positions[index]
        guard cursor.partition < pages[index].partitions.count else { return nil }
        let partition: RowHashPage.Partition = pages[index].partitions[cursor.partition]
        return Unit(
            token: partition.token, key: partition.key,
            clustering: cursor.row < 0 ? nil : partition.rows[cursor.row].clustering)
    }

    private func hash(_ index: Int) -> UnitHash? {
        let cursor: PagePosition = positions[index]
        let partition: RowHashPage.Partition = pages[index].partitions[cursor.partition]
        return cursor.row < 0 ? partition.head : partition.rows[cursor.row].hash
    }

    private mutating func advance(_ index: Int) {
        positions[index].row += 1
        skipEmpty(index)
    }

    /// Skips exhausted partitions and absent heads.
    private mutating func skipEmpty(_ index: Int) {
        while positions[index].partition < pages[index].partitions.count {
            let partition: RowHashPage.Partition = pages[index].partitions[positions[index].partition]
            if positions[index].row < 0, partition.head == nil { positions[index].row = 0 }
            if positions[index].row < partition.rows.count { return }
            positions[index].partition += 1
            positions[index].row = -1
        }
    }

    private mutating func firstUnit() -> Unit? {
        var first: Unit?
        for index in pages.indices {
            skipEmpty(index)
            guard let unit = unit(index) else { continue }
            guard let best = first else {
                first = unit
                continue
            }
            if RowComparison.order(unit, best) < 0 { first = unit }
        }
        return first
    }

    /// Whether all pages reach this unit.
    private func isCovered(_ unit: Unit) -> Bool {
        guard let covered else { return true }
        if unit.token != covered.token { return unit.token < covered.token }
        let order: Int = ByteOrder.compare(unit.key, covered.key)
        if order != 0 { return order < 0 }
        guard let last = covered.clustering, let clustering = unit.clustering else { return true }
        return ByteOrder.compare(clustering, last) <= 0
    }
}

/// Compares the leaf hashes of several replicas.
package enum LeafComparison {
    /// Returns the leaves that differ between replicas, as runs of at most `limit` adjacent leaves.
    ///
    /// - Parameter hashes: for each replica, one hash per leaf.
    package static func differences(_ hashes: [[LeafHash]], limit: Int = 64) -> [Range<Int>] {
        guard let first = hashes.first else { return [] }
        var runs: [Range<Int>] = []
        for index in first.indices {
            guard hashes.contains(where: { $0[index] != first[index] }) else { continue }
            if let last = runs.last, last.upperBound == index, last.count < limit {
                runs[runs.count - 1] = last.lowerBound..<(index + 1)
            } else {
                runs.append(index..<(index + 1))
            }
        }
        return runs
    }
}
