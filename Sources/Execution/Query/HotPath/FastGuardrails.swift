package import CQL
import DataModel
import Environment

/// The bounds within which a request of a simple statement cannot violate a guardrail.
///
/// The hot path never reports a violation. It leaves a request outside these bounds to `GuardrailCheck` on the general path.
struct FastGuardrails {
    /// A bit for each consistency level that a guardrail lists.
    private var guardedLevels: UInt32 = 0
    private var pageSize: Int = .max
    /// The limit on the total size of the bound values. Negative if every request has to be checked.
    private var maximumValueByteCount: Int = .max
    let partitionLimit: RateLimits.Limit?

    init(_ read: FastRead?, _ write: FastWrite?, _ table: CompiledTable, _ settings: GuardrailSettings) {
        let isRead: Bool = read != nil
        partitionLimit = settings.rates.limit(of: table, isRead: isRead)
        let listed: [String] =
            settings.lists[isRead ? .readConsistency : .writeConsistency]?.values.flatMap(\.self) ?? []
        for level in Consistency.allCases where listed.contains(level.name) {
            guardedLevels |= 1 << UInt32(level.rawValue)
        }
        if let plan = read?.plan {
            pageSize = settings.largestAllowed(.pageSize)
            if plan.restrictions.allowsFiltering && settings.disabledFeatures.contains(.allowFiltering)
                || plan.groupColumnCount > 0 || plan.restrictions.filters.count > 1
            {
                maximumValueByteCount = -1
            }
        } else if let write {
            maximumValueByteCount = FastGuardrails.safeByteCount(write, table, settings)
        }
        if (read?.keys ?? write?.keys)?.hasLists == true,
            settings.isSet(.cartesianProduct) || settings.isSet(.partitionKeysInSelect)
        {
            maximumValueByteCount = -1
        }
    }

    func contains(_ request: FastRequest) -> Bool {
        let parameters: QueryParameters = request.parameters
        let used: UInt32 =
            1 << UInt32(parameters.consistency.rawValue) | 1 << UInt32(parameters.serialConsistency.rawValue)
        return used & guardedLevels == 0 && Int(parameters.pageSize) <= pageSize
            && request.body.count - parameters.valuesOffset <= maximumValueByteCount
    }

    private static func safeByteCount(_ write: FastWrite, _ table: CompiledTable, _ settings: GuardrailSettings) -> Int
    {
        let checksTimestamps: Bool =
            settings.disabledFeatures.contains(.userTimestamps) || settings.isSet(.minimumTimestamp)
            || settings.warnThresholds[.maximumTimestamp] != nil
        if write.timestamp != nil, checksTimestamps { return -1 }
        var bound: Int = settings.largestAllowed(.columnValueSize)
        if !table.indexes.isEmpty {
            for guardrail in GuardrailCheck.termGuardrails { bound = min(bound, settings.largestAllowed(guardrail)) }
        }
        if (write.columns + write.statics.map(\.column)).contains(where: { CollectionSize.applies(to: $0.type) }) {
            if bound < GuardrailCheck.listPathByteCount { return -1 }
            // An element's overhead is a 4-byte length in a request, and at most this many bytes as a cell.
            let overhead: Int = CollectionSize.cellOverheadByteCount + GuardrailCheck.listPathByteCount
            let elementCount: Int = min(
                settings.largestAllowed(.itemsPerCollection), settings.largestAllowed(.collectionSize) / overhead)
            bound = min(bound, 4 * elementCount)
        }
        // The request's size says nothing about evaluated cells.
        if write.evaluatesValues || write.keys.hasLists, bound <= Int(Int32.max) { return -1 }
        var constants: [[UInt8]] = write.constants
        for case .constant(let bytes) in (write.keys.partitionKey + write.keys.clustering).map(\.source) {
            constants.append(bytes)
        }
        return constants.contains { $0.count > bound } ? -1 : bound
    }
}

extension ShardExecutor {
    func mayViolateGuardrails(_ statement: FastStatement, _ request: FastRequest, _ login: Login?) -> Bool {
        guard login?.isBoundByGuardrails == true else { return false }
        return !statement.guardrails.contains(request)
            || !statement.isRead && configuration.diskUsage.mayViolate(now: time.monotonicNanoseconds)
    }

    /// Charges a request of the hot path to its rate limits.
    ///
    /// - Returns: false, with nothing charged, when the request needs the general path.
    package func admit(_ statement: FastStatement, _ request: FastRequest, _ login: Login?) throws(CQLError) -> Bool {
        guard request.isSupported, !mayViolateGuardrails(statement, request, login) else { return false }
        let limit: RateLimits.Limit? = statement.guardrails.partitionLimit
        if limit != nil {
            do throws(CQLError) {
                try hotPath.buffers.locate(request, statement)
                guard try hotPath.buffers.encodeKeys(of: statement) else { return false }
            } catch { return false }  // the general path reports it
        }
        if let login { try charge(login, 1) }
        if let limit { try charge(statement.table, hotPath.buffers.token, limit) }
        return true
    }
}
