import CQL
import Coordination
import DataModel
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Which requests take the hot path.
@Suite struct HotRequestTests {
    private final class Observer: FastObserver {
        func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {}
        func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) {}
    }

    @Test(arguments: [
        "SELECT v FROM t WHERE k = 1 AND c = 'a'", "SELECT * FROM t WHERE k = 1 AND c > 'a' ORDER BY c DESC LIMIT 10",
    ])
    func aTextThatComesAgainIsAnsweredAtOnce(text: String) throws {
        let node = try NodeUnderTest(shards: 1, "CREATE TABLE t (k int, c text, v text, PRIMARY KEY (k, c))")
        let group: ShardGroup = node.group
        let answered: [Bool] = try node.world.run {
            try await group.run(on: 0) { executor in
                try [text, text.replacing("1", with: "2")].map { text in
                    try Array(text.utf8).withUnsafeBytes { body in
                        var request = FastRequest(QueryParameters(consistency: .one), body: body, version: .v5)
                        var output = ByteWriter()
                        guard let statement = executor.fastStatement(text: body, keyspace: "ks", &request),
                            case .replied = try executor.hotPath.read(
                                statement, request, observer: Observer(), into: &output)
                        else { return false }
                        return true
                    }
                }
            }
        }
        #expect(answered == [false, true])
    }

    @Test(arguments: [("tombstone_gc = {'mode': 'timeout'}", true), ("extensions = {'feed': 0x01}", false)])
    func aTableWithAFeatureThatIsNotListedGoesTheGeneralWay(option: String, isHot: Bool) throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v text) WITH \(option)")
        let group: ShardGroup = node.group
        let taken: [Bool] = try node.world.run {
            try await group.run(on: 0) { executor in
                try ["INSERT INTO t (k, v) VALUES (?, ?)", "SELECT v FROM t WHERE k = ?"].map { text in
                    executor.fastStatement(try executor.parse(text, keyspace: "ks")) != nil
                }
            }
        }
        #expect(taken == [isHot, isHot])
    }

    /// Some drivers send the keyspace with everything.
    @Test func aKeyspaceInTheRequestDoesNotKeepItFromTheHotPath() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v text)")
        let group: ShardGroup = node.group
        try node.world.run {
            try await group.run(on: 0) { executor in
                let insert = try executor.parse("INSERT INTO t (k, v) VALUES (?, ?)", keyspace: "ks")
                var options = QueryOptions(consistency: .one)
                options.keyspace = "ks"
                var writer = ByteWriter()
                writer.writeExecute(
                    statementID: insert.id.bytes, options: options, values: [.bytes([0, 0, 0, 1]), .bytes([0x61])],
                    version: .v5)
                let body: [UInt8] = writer.array()
                let request = try ExecuteRequest(decoding: body.span.bytes, version: .v5)
                let statement = try #require(executor.fastStatement(insert))
                let outcome = try body.withUnsafeBytes {
                    try executor.hotPath.write(
                        statement, FastRequest(request.parameters, body: $0, version: .v5), observer: Observer())
                }
                if case .notFast = outcome { Issue.record("a write with a keyspace takes the general way") }
            }
        }
    }
}
