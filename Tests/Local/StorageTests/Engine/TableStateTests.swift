import DataModel
import Testing

@testable import Storage
@testable import Tables

@Suite struct TableStateTests {
    @Test func compactionIsBlockedUntilTheLastBarrierIsRemoved() {
        var state = CompactionState()
        state.addBarrier()
        state.addBarrier()
        state.removeBarrier()
        #expect(state.isBlocked)
        state.removeBarrier()
        #expect(!state.isBlocked)
    }

    @Test func changingWhatMayBeCompactedInvalidatesTheRequests() {
        let changes: [(inout CompactionState) -> Void] = [
            { $0.claims = [] }, { $0.hold([1]) }, { $0.release([1]) },
            { $0.setStrategy(UnifiedStrategy()) }, { $0.recordFailure(.outOfSpace("full")) },
        ]
        for change in changes {
            var state = CompactionState()
            state.cachedRequests = []
            change(&state)
            #expect(state.cachedRequests?.count == nil)
        }
    }

    @Test func hashesAreRejectedDuringAndAfterAChange() {
        var cache = HashCache()
        let before: UInt64 = cache.version
        #expect(cache.acceptsHashes(of: before))
        cache.beginChange()
        #expect(!cache.acceptsHashes(of: before))
        cache.endChange()
        cache.invalidate(nil)
        #expect(!cache.acceptsHashes(of: before))
        #expect(cache.acceptsHashes(of: cache.version))
    }

    @Test func theMeanFlushSizeIsUnknownBeforeTheFirstFlush() {
        var counters = TableCounters()
        #expect(counters.meanFlushByteCount == nil)
        counters.recordFlush(byteCount: 100)
        counters.recordFlush(byteCount: 0)
        #expect(counters.meanFlushByteCount == 50)
    }
}
