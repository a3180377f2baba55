import Backup
import Cluster
import Coordination
import Definitions
import Query

/// The settings that schema changes and user-defined functions depend on.
extension NodeConfiguration {
    private var areViewsEnabled: Bool { self[.materializedViewsEnabled] }
    private var areFunctionsEnabled: Bool { self[.userDefinedFunctionsEnabled] }

    var functionCatalog: FunctionCatalog { FunctionCatalog(isEnabled: areFunctionsEnabled) }

    var restorableFeatures: RestorableFeatures {
        RestorableFeatures(areViewsEnabled: areViewsEnabled, areFunctionsEnabled: areFunctionsEnabled)
    }

    func schemaChanges(log: MetadataLog, coordination: NodeCoordination, applied: AppliedEpoch) throws -> SchemaChanges
    {
        SchemaChanges(
            log: log, host: coordination.services.host,
            areViewsEnabled: areViewsEnabled, defaultCompaction: try defaultCompaction,
            dataCenterAlias: self[.dataCenterAlias], applied: applied, areFunctionsEnabled: areFunctionsEnabled,
            recreationStamp: coordination.truncation.recreationStamp, liveness: coordination.services.liveness)
    }
}
