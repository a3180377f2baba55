import Glibc
import NIOCore

/// A kernel queue of file reads. One thread uses it.
package protocol ReadRing: AnyObject {
    /// Returns nil if the kernel does not allow it.
    init?(capacity: Int)
    /// Returns a descriptor that becomes readable when reads complete. The caller owns it.
    func openNotifications() -> Int32?
    /// Returns false if the queue is full.
    func add(_ descriptor: Int32, into buffer: UnsafeMutableRawBufferPointer, at offset: Int, tag: Int) -> Bool
    /// Starts the reads that were added. Returns false if some must be submitted again later.
    func submit() -> Bool
    /// The result is the number of bytes, or a negative `errno`.
    func nextCompletion() -> (tag: Int, result: Int)?
}

/// Runs a loop's disk reads through a `ReadRing`, with one submission for all reads of an iteration.
///
/// `Sendable` is unchecked because it is used only on the loop.
final class RingReader: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    private struct Read {
        let descriptor: Descriptor
        let buffer: UnsafeMutableRawBufferPointer
        let completion: @Sendable (UnsafeRawBufferPointer) -> Void
    }

    private let eventLoop: any EventLoop
    /// Nil once the first read has tried to open the ring.
    private var kind: (any ReadRing.Type)?
    private var ring: (any ReadRing)?
    /// Indexed by tag. The buffers of reads that outlast the loop are never freed, because the kernel may still fill them.
    private var reads: [Read?] = []
    private var freeTags: [Int] = []
    private var isSubmitting: Bool = false

    private static var capacity: Int { 512 }

    init(_ kind: any ReadRing.Type, on eventLoop: any EventLoop) {
        (self.kind, self.eventLoop) = (kind, eventLoop)
    }

    private func open(_ kind: any ReadRing.Type) {
        guard let opened = kind.init(capacity: RingReader.capacity), let input = opened.openNotifications() else {
            return
        }
        (reads, freeTags) = (Array(repeating: nil, count: RingReader.capacity), Array(0..<RingReader.capacity))
        eventLoop.watch(input, with: self) { result in
            if case .success = result { self.ring = opened } else { close(input) }
        }
    }

    /// Returns false if the read needs a thread.
    func read(
        _ descriptor: Descriptor, _ count: Int, at offset: Int,
        _ completion: @escaping @Sendable (UnsafeRawBufferPointer) -> Void
    ) -> Bool {
        if let kind = kind.take() { open(kind) }
        guard let ring, offset >= 0, count > 0, let tag = freeTags.last, descriptor.beginUse() else { return false }
        let buffer: UnsafeMutableRawBufferPointer = .allocate(byteCount: count, alignment: 16)
        guard ring.add(descriptor.number, into: buffer, at: offset, tag: tag) else {
            buffer.deallocate()
            descriptor.endUse()
            return false
        }
        reads[freeTags.removeLast()] = Read(descriptor: descriptor, buffer: buffer, completion: completion)
        if !exchange(&isSubmitting, with: true) { eventLoop.execute { self.submit() } }
        return true
    }

    private func submit() {
        isSubmitting = ring?.submit() == false
        if isSubmitting { eventLoop.scheduleTask(in: .milliseconds(1)) { self.submit() } }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        while let (tag, result) = ring?.nextCompletion(), let read = reads[tag].take() {
            freeTags.append(tag)
            read.descriptor.endUse()
            read.completion(UnsafeRawBufferPointer(rebasing: read.buffer.prefix(max(0, result))))
            read.buffer.deallocate()
        }
    }

    func channelInactive(context: ChannelHandlerContext) { ring = nil }
}
