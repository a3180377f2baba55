import CUring
import Glibc
import SystemHost

/// File reads through io_uring (docs/decisions/uring-host.md).
package final class Uring: ReadRing {
    private let ring: UnsafeMutablePointer<io_uring>

    package init?(capacity: Int) {
        let ring: UnsafeMutablePointer<io_uring> = .allocate(capacity: 1)
        guard io_uring_queue_init(UInt32(capacity), ring, 0) == 0 else {
            ring.deallocate()
            return nil
        }
        self.ring = ring
        // This feature marks Linux 5.12. Older kernels may end a buffered read early.
        if ring.pointee.features & IORING_FEAT_NATIVE_WORKERS == 0 { return nil }
    }

    deinit {
        io_uring_queue_exit(ring)
        ring.deallocate()
    }

    package func openNotifications() -> Int32? {
        let descriptor: Int32 = eventfd(0, Int32(EFD_CLOEXEC))
        if descriptor < 0 { return nil }
        if io_uring_register_eventfd(ring, descriptor) == 0 { return descriptor }
        close(descriptor)
        return nil
    }

    package func add(_ descriptor: Int32, into buffer: UnsafeMutableRawBufferPointer, at offset: Int, tag: Int) -> Bool
    {
        guard let entry = io_uring_get_sqe(ring) else { return false }
        io_uring_prep_read(entry, descriptor, buffer.baseAddress, UInt32(clamping: buffer.count), numericCast(offset))
        entry.pointee.user_data = numericCast(tag)
        return true
    }

    package func submit() -> Bool { io_uring_submit(ring) >= 0 && io_uring_sq_ready(ring) == 0 }

    package func nextCompletion() -> (tag: Int, result: Int)? {
        var entry: UnsafeMutablePointer<io_uring_cqe>?
        guard io_uring_peek_cqe(ring, &entry) == 0, let entry else { return nil }
        defer { io_uring_cqe_seen(ring, entry) }
        return (Int(entry.pointee.user_data), Int(entry.pointee.res))
    }
}
