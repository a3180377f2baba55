import DataModel
import Primitives
import Testing

@Suite struct RangeStateTests {
    private static let proofs: [ReplicaState.Proof] = [.handover, .quorum, .missing]
    private static let reasons: [ReplicaState.Reason] = [.unstreamed, .outdated, .lost]
    private static let states: [ReplicaState] =
        [.notOwned, .receiving, .complete] + proofs.map(ReplicaState.retained)
        + reasons.map { ReplicaState.incomplete($0, sinceSeconds: 1) }
    private static let roles: [RangeAssignment.Role] =
        [.pending, .owner(mayStartEmpty: false), .owner(mayStartEmpty: true)] + proofs.map { .former($0) }
    private static let events: [ReplicaState.Event] =
        [.discarded, .filled, .released] + roles.map { ReplicaState.Event.assigned($0, atSeconds: 2) }
        + reasons.map { ReplicaState.Event.missedData($0, atSeconds: 2) }

    @Test(arguments: states) func everyEventIsIdempotent(state: ReplicaState) {
        for event in Self.events { #expect(state.after(event).after(event) == state.after(event)) }
    }

    @Test(arguments: states) func onlyAHandoverLetsRowsBeDeleted(state: ReplicaState) {
        for event in Self.events where event != .discarded && state != .notOwned {
            #expect(state.after(event).permits(.deleteRows) == (state == .retained(.handover) && event == .released))
        }
    }

    @Test(arguments: reasons) func noAssignmentCompletesAnIncompleteRange(reason: ReplicaState.Reason) {
        for role in Self.roles {
            #expect(
                !ReplicaState.incomplete(reason, sinceSeconds: 1).after(.assigned(role, atSeconds: 2)).permits(.serve))
        }
    }

    @Test func aNewOwnershipDiscardsRowsOnce() {
        var assignment = RangeAssignment(.pending)
        assignment.start = .epoch(7, isPresumedKnown: true)
        #expect([0, 6, 7, 8].map { assignment.discards(.complete, appliedEpoch: $0) } == [false, true, false, false])
    }

    @Test(arguments: UInt64(1)...5) func aMapAgreesWithAListOfItsTokens(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let tokens = ([0, 1, 2, 3, 1 << 63, .max - 1, .max] as [UInt64]).map { Token(ordinal: $0) }
        var (map, values) = (RangeMap(UInt8(0)), tokens.map { _ in UInt8(0) })
        for _ in 0..<100 {
            let bounds = [random.below(tokens.count), random.below(tokens.count)].sorted()
            let value = UInt8(random.below(3))
            map.update(TokenRanges([tokens[bounds[0]]...tokens[bounds[1]]])) { $0 = value }
            for index in bounds[0]...bounds[1] { values[index] = value }
            for (token, value) in zip(tokens, values).dropFirst() {
                #expect(map.tokens { $0 == value }.contains(token))
            }
            #expect(zip(map.runs, map.runs.dropFirst()).allSatisfy { $0.value != $1.value })
            var writer = ByteWriter()
            map.write(to: &writer) { ($0, 0) }
            let bytes = writer.array()
            var reader = ByteReader(bytes.span.bytes)
            let read = try RangeMap<UInt8>(from: &reader) { tag, _ in tag }
            #expect(read == map)
        }
    }
}
