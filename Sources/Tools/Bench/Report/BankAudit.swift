/// The result of checking that the accounts of the bank workload still add up to their total.
package struct BankAudit: Sendable {
    let groupCount: Int
    var checkedCount: Int = 0
    /// Groups with a wrong total, a negative balance or a missing account.
    var wrongCount: Int = 0
    /// Why not all groups were checked.
    var failure: String?

    var isClean: Bool { wrongCount == 0 && checkedCount == groupCount }

    var text: String {
        let accountCount: Int = groupCount * BankWorkload.groupSize
        if isClean { return "unchanged: \(accountCount * BankWorkload.openingBalance) in \(accountCount) accounts" }
        let wrong: [String] = wrongCount == 0 ? [] : ["WRONG in \(wrongCount) of \(groupCount) groups of accounts"]
        let unread: [String] = failure.map { ["\(groupCount - checkedCount) groups were not checked: \($0)"] } ?? []
        return (wrong + unread).joined(separator: "; ")
    }

    var json: String { "{\"groups\":\(groupCount),\"checked\":\(checkedCount),\"wrong\":\(wrongCount)}" }
}
