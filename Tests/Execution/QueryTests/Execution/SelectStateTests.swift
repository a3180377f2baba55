import Testing

@testable import Query

@Suite struct SelectStateTests {
    @Test func aPageEndsAtTheNearestLimit() {
        var limits = PageLimits(pageSize: 3, pageByteCount: 100, limit: 5, perPartitionLimit: 2, resuming: nil)
        limits.countRows(2, arePartitions: false)
        #expect(limits.isPartitionDone)
        #expect(limits.hasRoom(for: 1))
        #expect(!limits.hasRoom(for: 2))
        #expect(!limits.isFull(byteCount: 99))
        #expect(limits.isFull(byteCount: 100))
        limits.beginPartition()
        limits.countRow()
        #expect(limits.isFull(byteCount: 0))
        #expect(limits.remaining == 2)
    }

    @Test func onlyAnOpenPartitionIsSuspended() {
        var partition: PartitionState = PartitionState()
        partition.suspend()
        #expect(!partition.isSuspended)
        partition.enter(hasRows: false)
        partition.suspend()
        #expect(partition.isSuspended)
        partition.leave()
        #expect(!partition.isSuspended)
    }

    @Test func failedBatchAttemptsBackOff() {
        var schedule: BatchSchedule = BatchSchedule()
        schedule.recordAttempt(rowCount: 1)
        schedule.recordAttempt(rowCount: 0)
        schedule.countStep()
        #expect(!schedule.isDue)
        schedule.countStep()
        #expect(schedule.isDue)
    }

    @Test func sortingKeepsTheFirstRowsAndTheOrderOfTies() {
        var buffer: SortBuffer = SortBuffer()
        buffer.append(order: [2], bytes: [1, 1, 1])
        buffer.append(order: [1], bytes: [2])
        buffer.append(order: [1], bytes: [3])
        buffer.sort(isReversed: false, keeping: 2)
        let kept: [[UInt8]] = buffer.rows.map { $0.bytes }
        #expect(kept == [[2], [3]])
        #expect(buffer.byteCount == 2)
    }
}
