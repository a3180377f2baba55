/// The catalog, request timeouts and guardrails in effect on one shard. Confined to its event loop.
final class ShardConfiguration {
    var catalog: Catalog
    var timeouts: RequestTimeouts
    var guardrails: GuardrailSettings = GuardrailSettings()
    var diskUsage: ReplicaDiskUsage = ReplicaDiskUsage()

    init(catalog: Catalog, timeouts: RequestTimeouts) {
        self.catalog = catalog
        self.timeouts = timeouts
    }
}
