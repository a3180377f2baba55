extension DiskFile {
    /// Reads bytes, substituting zeros for those that are unreadable or past the end, so that their checksum fails.
    package func readZeroingUnreadable(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        do throws(DiskError) {
            let bytes: [UInt8] = try await read(count, at: offset)
            return bytes.count == count ? bytes : bytes + [UInt8](repeating: 0, count: count - bytes.count)
        } catch {
            guard error.isUnreadable else { throw error }
        }
        // Bisect, so that only the unreadable sectors are lost.
        let sector = 4_096
        let middle: Int = (offset + (count + sector) / 2) / sector * sector
        guard middle > offset, middle < offset + count else { return [UInt8](repeating: 0, count: count) }
        return try await readZeroingUnreadable(middle - offset, at: offset)
            + readZeroingUnreadable(offset + count - middle, at: middle)
    }
}
