import DataModel
import Primitives
import Testing

@testable import Storage
@testable import Tables

@Suite struct PartitionShortcutTests {
    private func key(_ number: Int) -> [UInt8] { withUnsafeBytes(of: number.bigEndian) { Array($0) } }

    private func write(_ number: Int, token: Token? = nil, to memtable: Memtable) throws {
        var bytes: [UInt8] = EngineChange(key: key(number), kind: .deleteRow(row: 1), timestamp: 1, nowSeconds: 1)
            .encoded()
        if let token { bytes.replaceSubrange(16..<24, with: withUnsafeBytes(of: token.value.bigEndian) { Array($0) }) }
        try memtable.apply(bytes.span.bytes)
    }

    private func foundKey(_ number: Int, token: Token? = nil, in memtable: Memtable) -> [UInt8]? {
        let key: [UInt8] = key(number)
        return memtable.find(token ?? Token(ofKey: key.span.bytes), key.span.bytes).map { [UInt8]($0.key) }
    }

    @Test func mostPartitionsKeepTheirShortcutsWhilePagesAreAdded() throws {
        let memtable = Memtable(table: EngineChange.table)
        for number in 0..<7_000 { try write(number, to: memtable) }
        let known: Int = (1_024..<7_000).count { number in
            let key: [UInt8] = key(number)
            return key.withUnsafeBytes { memtable.hashIndex.find(Token(ofKey: $0.bytes).ordinal, $0) != nil }
        }
        #expect(known > 4_800)
        #expect((0..<7_000).allSatisfy { foundKey($0, in: memtable) == key($0) })
        #expect((7_000..<8_000).allSatisfy { foundKey($0, in: memtable) == nil })
    }

    /// The least token is also what an empty entry has.
    @Test(arguments: [Token(7), .minimum]) func partitionsWithOneTokenStayApart(token: Token) throws {
        let memtable = Memtable(table: EngineChange.table)
        for number in 0..<1_100 { try write(number, to: memtable) }
        #expect(foundKey(0, token: token, in: memtable) == nil)
        for _ in 0..<2 {
            for number in 0..<6 { try write(number, token: token, to: memtable) }
        }
        #expect(memtable.statistics.partitionCount == 1_106)
        #expect((0..<7).map { foundKey($0, token: token, in: memtable) } == (0..<6).map(key) + [nil])
    }
}
