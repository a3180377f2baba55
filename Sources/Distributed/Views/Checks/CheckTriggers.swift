import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Turns events into token ranges in doubt. Used on loop 0.
struct CheckTriggers: Sendable {
    let registry: ViewRegistry
    let requests: CheckRequests
    /// The system tables that hold undelivered updates and suspects.
    let stateTables: [UUID]
    var period: Duration?

    func collect() {
        guard registry.hasStarted else { return }
        let events: [CheckRequests.Event: Set<UUID>] = requests.drain()
        let lost: [NodeID] = registry.lostNodes
        for entry in registry.entries {
            for event in CheckRequests.Event.allCases { apply(event, in: events[event] ?? [], to: entry) }
            guard let scope = try? registry.scope(of: entry.id, without: lost) else { continue }
            let basis: CheckBasis = CheckBasis(scope, registry)
            let earlier: CheckBasis = exchange(&entry.basis, with: basis) ?? basis
            if let doubt = basis.doubt(since: earlier) {
                registry.doubt(entry, CheckPass.both, doubt.tokens, doubt.reason)
            }
            followBuild(of: entry, scope, hasLostMember: basis.hasLostMember(since: earlier))
            let now: Int64 = registry.host.time.wallSeconds
            if let period, entry.checks.routine.isEmpty, .seconds(abs(now - entry.checks.routineSeconds)) >= period {
                let own: [ClosedRange<Token>] = scope.parts(of: basis.owned).filter {
                    scope.replicas(of: $0.upperBound).first == registry.node.services.local
                }
                entry.checks.beginRoutine(TokenRanges(own), at: registry.instant(), nowSeconds: now)
            }
            for key in entry.overrides.due(at: registry.now) {
                registry.suspects.add(Suspect(table: scope.table(.base), key))
            }
        }
    }

    private func apply(_ event: CheckRequests.Event, in tables: Set<UUID>, to entry: ViewRegistry.Entry) {
        let (isBase, isView): (Bool, Bool) = (tables.contains(entry.projection.base.id), tables.contains(entry.id))
        switch event {
        case .stream where isBase || isView:
            registry.doubt(entry, CheckPass.both, registry.ownedTokens(entry), event.rawValue)
        // The view may keep tombstones for imported rows that the table has purged.
        case .import where isBase: registry.doubt(entry, [.base], .all, event.rawValue)
        // The counterparts of lost rows can have any token.
        case .loss where isBase || isView || !tables.isDisjoint(with: stateTables):
            registry.doubt(entry, CheckPass.both, .all, event.rawValue)
        default: break
        }
    }

    /// Completes a build with a check if its rows may not have reached all view replicas.
    private func followBuild(of entry: ViewRegistry.Entry, _ scope: ViewScope, hasLostMember: Bool) {
        // Another node may have been building the ranges that have moved.
        if !entry.isComplete, let epoch = entry.build.placementEpoch, epoch != scope.epoch || hasLostMember {
            (entry.build.needsCheck, entry.build.placementEpoch, entry.checks.verifiesBuild) = (
                true, scope.epoch, false
            )
        }
        guard entry.build.position == nil else { return }
        if entry.build.needsCheck, !exchange(&entry.checks.verifiesBuild, with: true) {
            registry.doubt(entry, [.build], registry.ownedTokens(entry), "the view is new")
        }
        if !entry.checks.doubtsBaseRows { entry.build.needsCheck = false }
        if entry.isComplete, entry.build.isBuilt { entry.build.placementEpoch = nil }
    }
}
