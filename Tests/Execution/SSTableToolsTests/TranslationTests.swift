import DataModel
import SSTableTools
import Testing

@testable import CassandraFilesTests

@Suite struct TranslationTests {
    private typealias File = Cassandra3File

    private let cluster: MemoryCluster = MemoryCluster()

    @Test(arguments: [true, false])
    func valuesOfAnotherTypeAreDiscardedOnlyIfTheyWereDropped(isDropped: Bool) async throws {
        let schema: String =
            "CREATE TABLE t (k int PRIMARY KEY, v int);"
            + "ALTER TABLE t DROP v USING TIMESTAMP \(File.timestamp - (isDropped ? 0 : 1)); ALTER TABLE t ADD v int;"
        let file = File(regulars: ["v": "UTF8Type"], rows: File.row(File.cell([65])))
        let failure: String = try await cluster.failures(importing: file.files(schema: schema))
        #expect(isDropped ? failure.isEmpty : failure.contains("written after the column was dropped"))
    }

    @Test(arguments: [true, false])
    func dateTypeRangesHaveTimesBefore1970AtTheirEnd(isOpenAtEnd: Bool) async throws {
        let early: [UInt8] = File.row([0], front: [0x24, 0] + [UInt8](repeating: 0xFF, count: 8))
        let time: [UInt8] = [1, 0] + [UInt8](repeating: 1, count: 8)
        let (start, end): ([UInt8], [UInt8]) = isOpenAtEnd ? (time, [0]) : ([0], time)
        let range: [UInt8] = File.row([9, 0], front: [2, 1, 0] + start) + File.row([9, 0], front: [2, 6, 0] + end)
        for (type, rows) in [("TimestampType", early), ("DateType", range)] {
            let file = File(clustering: [MarshalClassName.package + type], rows: rows)
            #expect(try await cluster.failures(importing: file.files()) == "")
        }
        #expect(try cluster.contents(of: "moved.t")?.rows(now: SampleTests.now).isEmpty == isOpenAtEnd)
    }
}
