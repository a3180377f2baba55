import NodeMetrics
import Query

extension MetricsRoutes {
    func writeConsumers(_ writer: inout MetricsWriter, _ statuses: [ConsumerStatus]) {
        let consumers: [(MetricsWriter.Labels, ConsumerStatus)] = statuses.map {
            (MetricsWriter.Labels(["keyspace": $0.keyspace, "table": $0.table, "consumer": $0.name]), $0)
        }
        writer.family("martlet_change_consumer_lag_seconds", .gauge, "The age of the consumer's stored position.")
        for (labels, consumer) in consumers {
            if let lag = consumer.lagMilliseconds { writer.sample(labels, seconds: UInt64(lag) &* 1_000_000) }
        }
        writer.family("martlet_change_consumer_lost", .gauge, "1 if the consumer's position is expired or invalid.")
        for (labels, consumer) in consumers {
            let value: Int = consumer.state == .expired || consumer.state == .invalid ? 1 : 0
            writer.sample(labels, value)
        }
    }
}
