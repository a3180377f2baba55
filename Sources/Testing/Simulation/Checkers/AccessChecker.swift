/// Checks users' access against what was confirmed to administrators. A confirmed revocation must apply on every node
/// that the confirmation did not exclude, and a confirmed grant must work.
///
/// For each fact, it determines which values a node may have used during an attempt. An attempt that is forbidden under
/// all of them must fail, and one that is permitted under all of them must not be rejected.
package struct AccessChecker: Sendable {
    package typealias Statements = [Operation<AccessStatement, AccessConfirmation>]
    package typealias Attempts = [Operation<AccessAttempt, AccessOutcome>]

    /// How long a change may take to propagate between nodes when there are no faults.
    private static let propagationNanoseconds: UInt64 = 5_000_000_000
    /// All nodes must know a change once it is confirmed, provided there was no fault for this long before it.
    private static let faultFreeNanoseconds: UInt64 = 3_000_000_000

    /// In the order in which they were sent.
    private let statements: Statements
    private let initial: [AccessFact: Int]
    private let groups: [String]
    private let faultTimeline: FaultTimeline
    private let settlingNanoseconds: UInt64
    /// The indexes of the statements that change each fact.
    private var statementIndexes: [AccessFact: [Int]] = [:]
    /// For each node and statement, the time from which the node certainly applies the statement.
    private var knownSince: [Int: [UInt64]] = [:]

    /// - Parameters:
    ///   - initial: the facts before the first statement.
    ///   - groups: the roles that other roles are members of.
    ///   - nodes: the numbers of all nodes.
    ///   - settlingMilliseconds: how long after it was sent a statement with an unknown outcome may still take effect.
    package init(
        _ statements: Statements, initial: [AccessFact: Int], groups: [String], nodes: ClosedRange<Int>,
        faultTimeline: FaultTimeline = FaultTimeline(), settlingMilliseconds: Int = 0
    ) {
        self.statements = statements.sorted { $0.invoked < $1.invoked }
        self.initial = initial
        self.groups = groups
        self.faultTimeline = faultTimeline
        self.settlingNanoseconds = UInt64(settlingMilliseconds) * 1_000_000
        for (position, statement) in self.statements.enumerated() {
            for fact in statement.action.effects.keys { statementIndexes[fact, default: []].append(position) }
        }
        for node in nodes { knownSince[node] = visibilityTimes(at: node, faultTimeline) }
    }

    package func violation(_ attempts: Attempts) -> Violation? {
        for attempt in attempts {
            guard let returned = attempt.returned, let answer = attempt.result else { continue }
            let matchesFact: (AccessFact, Int, Bool) -> Bool = { fact, value, isCertain in
                let possible: Set<Int> = values(of: fact, at: attempt.node, from: attempt.invoked, to: returned)
                return possible.contains(value) && (!isCertain || possible.count == 1)
            }
            switch answer {
            case .permitted where !isPermitted(attempt.action, { matchesFact($0, $1, false) }):
                return Violation(
                    .whatIsRevokedIsForbidden, subject: "node \(attempt.node)",
                    reason: "it permits what was forbidden before, and it was confirmed that it knows",
                    history: history(of: attempt))
            case .refused, .loggedOut:
                guard isPermitted(attempt.action, { matchesFact($0, $1, true) }) else { continue }
                if answer == .loggedOut, mayLoseProvisionalLogin(attempt, among: attempts) { continue }
                return Violation(
                    .whatIsGrantedWorks, subject: "node \(attempt.node)", reason: "it refuses what is permitted",
                    history: history(of: attempt))
            default: continue
            }
        }
        return nil
    }

    /// - Parameter holds: whether a fact has a given value. The result is monotonic: more true facts never permit less.
    private func isPermitted(_ attempt: AccessAttempt, _ holds: (AccessFact, Int) -> Bool) -> Bool {
        switch attempt {
        case .logIn(let user, let password):
            return holds(.exists(user), 1) && holds(.mayLogIn(user), 1) && holds(.password(user), password)
        case .use(let user, let permission):
            guard holds(.exists(user), 1), holds(.mayLogIn(user), 1) else { return false }
            return holds(.isSuperuser(user), 1) || holds(.permission(user, permission), 1)
                || groups.contains { holds(.member(user, of: $0), 1) && holds(.permission($0, permission), 1) }
        }
    }

    /// A node that accepted a password while its roles were stale ends that login when it learns of a new one.
    private func mayLoseProvisionalLogin(_ attempt: Attempts.Element, among attempts: Attempts) -> Bool {
        guard case .use(let user, _) = attempt.action else { return false }
        func passwords(during other: Attempts.Element) -> Set<Int> {
            other.returned.map { values(of: .password(user), at: other.node, from: other.invoked, to: $0) } ?? []
        }
        let currentPasswords: Set<Int> = passwords(during: attempt)
        return attempts.contains { (login: Attempts.Element) in
            guard case .logIn(user, let password) = login.action, login.result == .permitted,
                login.node == attempt.node, login.invoked < attempt.invoked
            else { return false }
            // During a fault, the roles can also be stale because of another statement.
            let invoked: UInt64 = login.invoked.nanoseconds
            let isFaultFree: Bool = faultTimeline.isFaultFree(
                from: invoked - min(invoked, AccessChecker.faultFreeNanoseconds),
                to: login.returned?.nanoseconds ?? invoked)
            let candidates: Set<Int> =
                isFaultFree ? passwords(during: login).intersection(currentPasswords) : currentPasswords
            return currentPasswords.contains(password) && candidates.count > 1
        }
    }

    /// The facts that an attempt depends on.
    private func facts(_ attempt: AccessAttempt) -> [AccessFact] {
        switch attempt {
        case .logIn(let user, _): [.exists(user), .mayLogIn(user), .password(user)]
        case .use(let user, let permission):
            [.exists(user), .mayLogIn(user), .isSuperuser(user), .permission(user, permission)]
                + groups.flatMap { [.member(user, of: $0), .permission($0, permission)] }
        }
    }

    /// Returns the values of a fact that a node may use at any time between two moments.
    private func values(of fact: AccessFact, at node: Int, from start: Moment, to end: Moment) -> Set<Int> {
        let knownSinceNanoseconds: [UInt64] = knownSince[node] ?? []
        let indexes: [Int] = statementIndexes[fact] ?? []
        // Statements that finished before this moment are superseded.
        let floor: Moment? = indexes.last { knownSinceNanoseconds[$0] < start.nanoseconds }.map {
            statements[$0].invoked
        }
        var values: Set<Int> = []
        for position in indexes where statements[position].invoked < end {
            if let floor, isSettled(statements[position], before: floor) { continue }
            values.insert(statements[position].action.effects[fact] ?? 0)
        }
        if floor == nil { values.insert(initial[fact] ?? 0) }
        return values
    }

    /// Whether a statement either took effect before a moment or never will.
    private func isSettled(_ statement: Operation<AccessStatement, AccessConfirmation>, before moment: Moment) -> Bool {
        if let returned = statement.returned { return returned < moment }
        return statement.invoked.nanoseconds &+ settlingNanoseconds < moment.nanoseconds
    }

    /// Returns when a node certainly applies each statement. Knowing a later statement implies knowing earlier ones.
    private func visibilityTimes(at node: Int, _ faultTimeline: FaultTimeline) -> [UInt64] {
        let direct: [UInt64] = statements.map { directVisibilityTime($0, at: node, faultTimeline) }
        // The minimum over each statement and all statements sent after it.
        var earliest: [UInt64] = direct + [.max]
        for position in direct.indices.reversed() {
            earliest[position] = min(earliest[position], earliest[position + 1])
        }
        return statements.indices.map { position in
            guard let returned = statements[position].returned else { return .max }
            let next: Int = statements[position...].firstIndex { $0.invoked > returned } ?? statements.count
            return min(direct[position], earliest[next])
        }
    }

    private func directVisibilityTime(
        _ statement: Operation<AccessStatement, AccessConfirmation>, at node: Int, _ faultTimeline: FaultTimeline
    ) -> UInt64 {
        guard let returned = statement.returned, let answer = statement.result else { return .max }
        let moment: UInt64 = returned.nanoseconds
        if node == statement.node { return moment }
        if statement.action.isRestricting, !answer.missing.contains(node) { return moment }
        let invoked: UInt64 = statement.invoked.nanoseconds
        let start: UInt64 = invoked - min(invoked, AccessChecker.faultFreeNanoseconds)
        if !statement.action.isRestricting, faultTimeline.isFaultFree(from: start, to: moment) { return moment }
        return faultTimeline.endOfFaultFreePeriod(after: moment, lasting: AccessChecker.propagationNanoseconds) ?? .max
    }

    /// Describes the attempt and, for each fact that it depends on, the last statement that the node must have known.
    private func history(of attempt: Operation<AccessAttempt, AccessOutcome>) -> [String] {
        let knownSinceNanoseconds: [UInt64] = knownSince[attempt.node] ?? []
        let last: [Int] = facts(attempt.action).compactMap { fact in
            statementIndexes[fact]?.last { knownSinceNanoseconds[$0] < attempt.invoked.nanoseconds }
        }
        return Set(last).sorted().map { statements[$0].description } + [attempt.description]
    }
}
