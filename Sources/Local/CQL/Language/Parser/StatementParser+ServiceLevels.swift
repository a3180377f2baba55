/// Service levels. Their words are not keywords, so they stay valid as names.
extension StatementParser {
    /// Returns nil, and consumes nothing, if the statement is of another kind.
    mutating func serviceLevelStatement() throws(CQLSyntaxError) -> ServiceLevelStatement? {
        guard isAt(.identifier) || isAt(.create) || isAt(.alter) || isAt(.drop) || isAt(.list) else { return nil }
        if acceptLevel(after: "create") {
            let ifNotExists: Bool = try ifNotExists()
            return .create(try roleName(), ifNotExists: ifNotExists, isAt(.with) ? try serviceLevelOptions() : [])
        }
        if acceptLevel(after: "alter") { return .alter(try roleName(), try serviceLevelOptions()) }
        if acceptLevel(after: "drop") {
            let ifExists: Bool = try ifExists()
            return .drop(try roleName(), ifExists: ifExists)
        }
        if acceptLevel(after: "attach") { return .attach(try roleName(), role: try role(after: .to)) }
        if acceptLevel(after: "detach") { return .detach(role: try role(after: .from)) }
        if acceptLevel(after: "list") { return .list(try roleName()) }
        if acceptLevel(after: "list", "all", suffix: "s") { return .list(nil) }
        if acceptLevel(after: "list", "attached") { return .listAttached(role: try role(after: .of)) }
        if acceptLevel(after: "list", "all", "attached", suffix: "s") { return .listAttached(role: nil) }
        return acceptLevel(after: "list", "effective") ? .listEffective(role: try role(after: .of)) : nil
    }

    private mutating func acceptLevel(after words: String..., suffix: String = "") -> Bool {
        let start = checkpoint
        if words.allSatisfy({ accept(words: $0) }),
            accept(words: "service", "level" + suffix) || accept(words: "service_level" + suffix)
        {
            return true
        }
        restore(start)
        return false
    }

    private mutating func role(after keyword: Keyword) throws(CQLSyntaxError) -> String {
        try expect(keyword)
        return try roleName()
    }

    private mutating func serviceLevelOptions() throws(CQLSyntaxError) -> [ServiceLevelStatement.Option] {
        try expect(.with)
        var options: [ServiceLevelStatement.Option] = []
        repeat {
            let option: String = try name()
            try expect(.equal)
            var value: String?
            if isAt(.string) {
                value = try stringText()
            } else if !accept(.null) {
                guard isAt(.integer) || current.kind == .duration || isAt(.identifier) || isAt(.batch) else {
                    throw noViableAlternative()
                }
                value = decoded(current.range)
                advance()
            }
            options.append(ServiceLevelStatement.Option(name: option, value: value))
        } while accept(.and)
        return options
    }
}
