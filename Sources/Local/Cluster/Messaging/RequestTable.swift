import Primitives

/// The outstanding requests of one loop.
///
/// A request has one slot per destination node. The slot index, the loop index and a generation form the ID that is
/// sent with the request and returned with the response. A response that arrives after its slot was freed does not
/// match the generation and is dropped.
///
///     id = generation (32 bits) │ loop (8) │ slot (24)
///
/// Deadlines are kept in a timing wheel with one bucket per tick. Insertion and removal take constant time, which
/// matters because nearly all requests complete long before their deadline. The owner provides the clock and the timer.
///
/// Hot: one insertion and one removal per request. It allocates only to grow. It manages its own memory, because an
/// array would check for uniqueness on each of a request's dozen writes. `slotIndex(of:)` validates IDs from outside.
package final class RequestTable {
    /// The contents of a slot that was freed.
    package struct Removed {
        package let receiver: any ReplyReceiver
        package let tag: UInt64
        package let link: Int32
        let kind: RequestClass
        let sentNanoseconds: UInt64
    }

    private struct Slot {
        var receiver: (any ReplyReceiver)?
        var tag: UInt64 = 0
        var deadlineTick: UInt64 = 0
        var sentNanoseconds: UInt64 = 0
        var generation: UInt32 = 1
        /// Negative while the slot is free.
        var link: Int32 = -1
        /// The neighbors in the bucket. In a free slot, `next` is the next free slot.
        var next: Int32 = -1
        var previous: Int32 = -1
        /// The neighbors among the requests of the same link.
        var nextOfLink: Int32 = -1
        var previousOfLink: Int32 = -1
        var kind: RequestClass = .untimed
    }

    /// The requests of one link, the latest first.
    private struct LinkRequests {
        var first: Int32 = -1
        var count: Int32 = 0
    }

    /// A tick is 2^23 ns, about 8.4 ms. A request expires up to one tick after its deadline, and never before it.
    package static let tickShift: UInt64 = 23
    private static let bucketCount = 2_048
    private static let bucketMask: UInt64 = 2_047

    private let loopIndex: Int
    private let limit: Int
    private let limitPerLink: Int
    private var slots: UnsafeMutableBufferPointer<Slot> = .allocate(capacity: 0)
    /// The number of slots that have ever been used.
    private var slotCount = 0
    private var links: UnsafeMutableBufferPointer<LinkRequests> = .allocate(capacity: 0)
    private let buckets: UnsafeMutableBufferPointer<Int32> = .allocate(capacity: RequestTable.bucketCount)
    private var firstFree: Int32 = -1
    /// The first tick whose deadlines have not all been processed.
    private var tick: UInt64 = 0
    package private(set) var count = 0
    /// Called once, when a request is next added to the empty table.
    var waitBegan: (() -> Void)?

    package init(loopIndex: Int, limit: Int, limitPerLink: Int) {
        self.loopIndex = loopIndex & 0xFF
        self.limit = min(limit, 1 << 24 - 1)
        self.limitPerLink = limitPerLink
        buckets.initialize(repeating: -1)
    }

    deinit {
        slots.deinitialize()
        slots.deallocate()
        links.deallocate()
        buckets.deallocate()
    }

    /// Returns the index of the loop that issued an ID.
    package static func loopIndex(of id: UInt64) -> Int { Int(id >> 24 & 0xFF) }

    package static func tick(of nanoseconds: UInt64) -> UInt64 { nanoseconds >> tickShift &+ 1 }

    package func count(of link: Int32) -> Int {
        link >= 0 && Int(link) < links.count ? Int(links[Int(link)].count) : 0
    }

    /// Whether half of the slots are in use.
    var isCrowded: Bool { count > limit / 2 }

    /// Allocates a slot for a request. Returns its ID, or 0 if a limit is reached.
    package func add(
        _ receiver: any ReplyReceiver, tag: UInt64, link: Int32, kind: RequestClass = .untimed, now: UInt64,
        deadline: UInt64
    ) -> UInt64 {
        if UInt(bitPattern: Int(link)) >= UInt(links.count) { growLinks(for: link) }
        guard count < limit, Int(links[Int(link)].count) < limitPerLink else { return 0 }
        if count == 0 {
            tick = now >> RequestTable.tickShift
            if waitBegan != nil { waitBegan.take()?() }
        }
        let index: Int32 = allocateSlot()
        let slotNumber = Int(index)
        slots[slotNumber].receiver = receiver
        slots[slotNumber].tag = tag
        slots[slotNumber].kind = kind
        slots[slotNumber].sentNanoseconds = now
        slots[slotNumber].deadlineTick = max(RequestTable.tick(of: deadline), tick)
        addToBucket(index)
        addToLink(index, link)
        count &+= 1
        return UInt64(slots[slotNumber].generation) << 32 | UInt64(loopIndex) << 24 | UInt64(slotNumber)
    }

    /// Returns the link of an outstanding request, or −1 if there is none with this ID.
    package func link(of id: UInt64) -> Int32 {
        guard let slotNumber = slotIndex(of: id) else { return -1 }
        return slots[slotNumber].link
    }

    /// Removes a request. Returns nil if there is none with this ID.
    package func remove(_ id: UInt64) -> Removed? {
        guard let slotNumber = slotIndex(of: id) else { return nil }
        return free(Int32(truncatingIfNeeded: slotNumber))
    }

    /// Removes any one request of a link. Returns nil if the link has none.
    package func removeAny(of link: Int32) -> Removed? {
        guard link >= 0, Int(link) < links.count, links[Int(link)].first >= 0 else { return nil }
        return free(links[Int(link)].first)
    }

    /// Reassigns a request to the link that it was rerouted to.
    package func move(_ id: UInt64, to link: Int32) {
        guard let slotNumber = slotIndex(of: id) else { return }
        if UInt(bitPattern: Int(link)) >= UInt(links.count) { growLinks(for: link) }
        let index = Int32(truncatingIfNeeded: slotNumber)
        removeFromLink(index)
        addToLink(index, link)
    }

    /// Removes one expired request. Returns nil if there is none.
    package func removeExpired(now: UInt64) -> Removed? {
        let current: UInt64 = now >> RequestTable.tickShift
        guard count > 0 else { return nil }
        // One revolution of the wheel visits every bucket.
        if current > tick, current - tick > RequestTable.bucketMask { tick = current - RequestTable.bucketMask }
        while tick <= current {
            var index: Int32 = buckets[Int(tick & RequestTable.bucketMask)]
            while index >= 0 {
                if slots[Int(index)].deadlineTick <= current { return free(index) }
                index = slots[Int(index)].next
            }
            tick &+= 1
        }
        return nil
    }

    /// A lower bound for the next expiry, or nil if no request is outstanding.
    package var nextDeadlineNanoseconds: UInt64? {
        guard count > 0 else { return nil }
        for offset in 0..<UInt64(RequestTable.bucketCount)
        where buckets[Int((tick &+ offset) & RequestTable.bucketMask)] >= 0 {
            return (tick &+ offset) << RequestTable.tickShift
        }
        return nil
    }

    /// Reports the oldest request that a read waits for on each link, and likewise for writes. Visits every request.
    func oldestWaits(sentBefore limit: UInt64, _ report: (_ link: Int32, WaitingOperation, _ sent: UInt64) -> Void) {
        for link in links.indices {
            var (read, write): (UInt64, UInt64) = (limit, limit)
            var index: Int = Int(links[link].first)
            while index >= 0 {
                let sent: UInt64 = slots[index].sentNanoseconds
                if sent < limit, let operation = slots[index].receiver?.waitingOperation(slots[index].tag) {
                    if operation == .read { read = min(read, sent) } else { write = min(write, sent) }
                }
                index = Int(slots[index].nextOfLink)
            }
            if read < limit { report(Int32(link), .read, read) }
            if write < limit { report(Int32(link), .write, write) }
        }
    }

    func leaveLatestUntimed(of link: Int32) { slots[Int(links[Int(link)].first)].kind = .untimed }

    /// Visits every outstanding request whose response time counts for its peer's health.
    func forEachTimed(_ visit: (_ link: Int32, RequestClass, _ sent: UInt64) -> Void) {
        for link in links.indices {
            var index = Int(links[link].first)
            while index >= 0 {
                if slots[index].kind != .untimed { visit(Int32(link), slots[index].kind, slots[index].sentNanoseconds) }
                index = Int(slots[index].nextOfLink)
            }
        }
    }

    private func slotIndex(of id: UInt64) -> Int? {
        let slotNumber = Int(id & 0xFF_FFFF)
        guard slotNumber < slotCount, slots[slotNumber].generation == UInt32(truncatingIfNeeded: id >> 32),
            slots[slotNumber].link >= 0, RequestTable.loopIndex(of: id) == loopIndex
        else { return nil }
        return slotNumber
    }

    private func allocateSlot() -> Int32 {
        if firstFree >= 0 {
            let index: Int32 = firstFree
            firstFree = slots[Int(index)].next
            return index
        }
        if slotCount == slots.count { RequestTable.grow(&slots, to: max(64, 2 * slotCount), with: Slot()) }
        slotCount &+= 1
        return Int32(truncatingIfNeeded: slotCount &- 1)
    }

    private func growLinks(for link: Int32) {
        require(link >= 0, "a request goes over a link")
        RequestTable.grow(&links, to: 2 * Int(link) + 8, with: LinkRequests())
    }

    @inline(never)
    private static func grow<Element>(
        _ buffer: inout UnsafeMutableBufferPointer<Element>, to count: Int, with element: Element
    ) {
        let larger = UnsafeMutableBufferPointer<Element>.allocate(capacity: count)
        let end: Int = larger.moveInitialize(fromContentsOf: buffer)
        larger[end...].initialize(repeating: element)
        buffer.deallocate()
        buffer = larger
    }

    private func free(_ index: Int32) -> Removed? {
        let slotNumber = Int(index)
        removeFromBucket(index)
        let link: Int32 = removeFromLink(index)
        guard let receiver = slots[slotNumber].receiver.take() else { return nil }
        slots[slotNumber].link = -1
        // Never 0, so that no id is 0.
        slots[slotNumber].generation = slots[slotNumber].generation == .max ? 1 : slots[slotNumber].generation &+ 1
        slots[slotNumber].next = firstFree
        firstFree = index
        count &-= 1
        return Removed(
            receiver: receiver, tag: slots[slotNumber].tag, link: link, kind: slots[slotNumber].kind,
            sentNanoseconds: slots[slotNumber].sentNanoseconds)
    }

    private func addToBucket(_ index: Int32) {
        let bucket = Int(slots[Int(index)].deadlineTick & RequestTable.bucketMask)
        let next: Int32 = buckets[bucket]
        slots[Int(index)].next = next
        slots[Int(index)].previous = -1
        if next >= 0 { slots[Int(next)].previous = index }
        buckets[bucket] = index
    }

    private func removeFromBucket(_ index: Int32) {
        let next: Int32 = slots[Int(index)].next
        let previous: Int32 = slots[Int(index)].previous
        if next >= 0 { slots[Int(next)].previous = previous }
        if previous >= 0 {
            slots[Int(previous)].next = next
        } else {
            buckets[Int(slots[Int(index)].deadlineTick & RequestTable.bucketMask)] = next
        }
    }

    private func addToLink(_ index: Int32, _ link: Int32) {
        let next: Int32 = links[Int(link)].first
        slots[Int(index)].link = link
        slots[Int(index)].nextOfLink = next
        slots[Int(index)].previousOfLink = -1
        if next >= 0 { slots[Int(next)].previousOfLink = index }
        links[Int(link)].first = index
        links[Int(link)].count &+= 1
    }

    @discardableResult
    private func removeFromLink(_ index: Int32) -> Int32 {
        let link: Int32 = slots[Int(index)].link
        let next: Int32 = slots[Int(index)].nextOfLink
        let previous: Int32 = slots[Int(index)].previousOfLink
        if next >= 0 { slots[Int(next)].previousOfLink = previous }
        if previous >= 0 { slots[Int(previous)].nextOfLink = next } else { links[Int(link)].first = next }
        links[Int(link)].count &-= 1
        return link
    }
}
