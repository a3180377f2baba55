import Primitives

/// Messages that are queued while the link connects or the peer is slow.
extension PeerLink {
    /// Sends the queued messages that have not expired.
    func release() {
        isCongested = false
        guard !waiting.isEmpty else { return }
        rewriteWaiting(framing: true)
        send()
    }

    /// Frees space by dropping expired messages.
    func dropExpired() {
        rewriteWaiting(framing: false)
    }

    /// Rewrites the queue without the expired messages, and updates the remaining timeout in the others.
    private func rewriteWaiting(framing: Bool) {
        let now: UInt64 = shard.now
        var kept = 0
        var offset = 0
        earliestDeadline = .max
        swap(&output, &shard.rewriteBuffer)
        output.reserve(shard.rewriteBuffer.count &+ MessageFrame.headerByteCount)
        for deadline in waiting {
            let byteCount: Int = shard.rewriteBuffer.withUnsafeBytes {
                Int(UInt32(bigEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self))) &+ 4
            }
            defer { offset &+= byteCount }
            guard deadline > now else {
                traffic.counts.expiredOutgoing &+= 1
                continue
            }
            if framing { beginFrame() }
            let start: Int = output.count
            shard.rewriteBuffer.withUnsafeBytes {
                output.write(UnsafeRawBufferPointer(rebasing: $0[offset..<(offset + byteCount)]))
            }
            let milliseconds: UInt64 = (deadline - now + 999_999) / 1_000_000
            output.overwrite(UInt32(clamping: milliseconds), at: start + MessageHeader.timeoutOffset)
            if framing {
                if isFrameFull { endFrame() }
            } else {
                waiting[kept] = deadline
                earliestDeadline = min(earliestDeadline, deadline)
            }
            kept += 1
        }
        if framing { waiting.removeAll(keepingCapacity: true) } else { waiting.removeLast(waiting.count - kept) }
        shard.rewriteBuffer.removeAll(keepingAtMost: MessageSettings.retainedBufferByteCount)
    }
}
