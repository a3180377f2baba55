extension TableStore {
    /// The largest mean row size among a few of the table's memtables and SSTables.
    package var expectedRowByteCount: Int {
        func mean(of memtable: Memtable?) -> Int {
            // Most of a new memtable is unused, and tombstones may outnumber its rows.
            guard let memtable, memtable.byteCount > 1 << 20 else { return 0 }
            return min(
                2 << 20, memtable.byteCount / max(1, memtable.statistics.rowCount, memtable.statistics.partitionCount))
        }
        func mean(of file: SSTable?) -> Int {
            guard let file else { return 0 }
            return file.statistics.rawByteCount / max(1, file.statistics.rowCount, file.statistics.partitionCount)
        }
        return max(
            mean(of: memtable), mean(of: frozen.isEmpty ? nil : memtables.last), mean(of: sstables.first?.table),
            mean(of: sstables.last?.table))
    }

    /// What a read must reserve before it starts, because it holds several copies of a row before it can wait. Zero for small rows.
    package var readReservation: Int {
        let byteCount: Int = expectedRowByteCount
        return byteCount > ReadMemory.smallReadByteCount / 2 ? 4 * byteCount : 0
    }
}
