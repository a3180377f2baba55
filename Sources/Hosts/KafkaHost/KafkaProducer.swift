import CKafka
import SystemHost

/// Writes to one topic through librdkafka, which retries and logs to standard error. It lives until the process ends.
///
/// `Sendable` is unchecked because, after `init`, only `thread` uses the handles and `deliveries`.
package final class KafkaProducer: @unchecked Sendable {
    /// A nil value is a tombstone. The first `routingByteCount` bytes of the key select the partition.
    package typealias Message = (key: String, value: String?, routingByteCount: Int)

    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    /// Updated by delivery reports, which librdkafka makes during `poll`.
    private final class Deliveries {
        var pendingCount: Int = 0
        var firstError: Int32 = 0
    }

    /// The constants of rdkafka.h.
    private enum Code {
        static let producer: Int32 = 0
        static let anyPartition: Int32 = -1
        static let copyValue: Int32 = 2
        static let queueFull: Int32 = -184
        static let messageTooLarge: Int32 = 10
    }

    private static let library: martlet_kafka? = {
        var kafka: martlet_kafka = martlet_kafka()
        return martlet_kafka_load("librdkafka.so.1", &kafka) == 0 ? kafka : nil
    }()

    private let kafka: martlet_kafka
    private let client: UnsafeMutableRawPointer
    private let topic: UnsafeMutableRawPointer
    private let deliveries: Deliveries = Deliveries()
    private let thread: BlockingThreadPool = BlockingThreadPool(limit: 1, purpose: .transfers)

    package init(topic name: String, properties: [(name: String, value: String)]) throws(Failure) {
        guard let kafka = Self.library else {
            throw Failure(description: "librdkafka.so.1 cannot be loaded: install the package librdkafka1")
        }
        let configuration: UnsafeMutableRawPointer? = Self.configuration(kafka, reportingTo: deliveries)
        var reason: [CChar] = [CChar](repeating: 0, count: 512)
        // Acknowledgments are counted, so successes have to be reported too.
        let isValid: Bool = (properties + [("delivery.report.only.error", "false")]).allSatisfy { name, value in
            kafka.conf_set(configuration, name, value, &reason, reason.count) == 0
        }
        guard isValid, let client = kafka.new(Code.producer, configuration, &reason, reason.count) else {
            kafka.conf_destroy(configuration)
            let bytes: [UInt8] = reason.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }
            throw Failure(description: "invalid Kafka configuration: \(String(decoding: bytes, as: UTF8.self))")
        }
        guard let topic = kafka.topic_new(client, name, nil) else {
            throw Self.failure("cannot use the topic \(name)", kafka.last_error())
        }
        (self.kafka, self.client, self.topic) = (kafka, client, topic)
    }

    /// Waits until a broker responds, so that a wrong address or login fails at startup.
    package func connect(timeout: Duration) async throws {
        try await thread.run { [self] in
            var metadata: UnsafeRawPointer?
            let code: Int32 = kafka.metadata(
                client, 0, topic, &metadata, Int32(clamping: Int(timeout / .milliseconds(1))))
            guard code == 0 else { throw Self.failure("cannot connect to Kafka", code) }
            kafka.metadata_destroy(metadata)
        }
    }

    /// Returns when Kafka has acknowledged every message. `message.timeout.ms` limits the wait.
    package func send(_ messages: [Message]) async throws {
        try await thread.run { [self] in
            for message in messages { try enqueue(message) }
            while deliveries.pendingCount > 0 { try awaitReports() }
        }
    }

    private func enqueue(_ message: Message) throws(Failure) {
        let byteCount: Int = message.value?.utf8.count ?? 0
        let routing: UnsafeMutableRawPointer? = UnsafeMutableRawPointer(bitPattern: message.routingByteCount)
        while kafka.produce(
            topic, Code.anyPartition, Code.copyValue, message.value, byteCount, message.key, message.key.utf8.count,
            routing) != 0
        {
            let code: Int32 = kafka.last_error()
            guard code == Code.queueFull, deliveries.pendingCount > 0 else {
                throw Self.failure("cannot send a change of \(byteCount) bytes to Kafka", code)
            }
            try awaitReports()
        }
        deliveries.pendingCount += 1
    }

    private func awaitReports() throws(Failure) {
        _ = kafka.poll(client, 1_000)
        if deliveries.firstError != 0 {
            throw Self.failure("Kafka did not acknowledge a change", deliveries.firstError)
        }
    }

    private static func configuration(_ kafka: martlet_kafka, reportingTo deliveries: Deliveries)
        -> UnsafeMutableRawPointer?
    {
        let configuration: UnsafeMutableRawPointer? = kafka.conf_new()
        let topic: UnsafeMutableRawPointer? = kafka.topic_conf_new()
        kafka.topic_conf_set_partitioner_cb(topic) { topic, key, byteCount, partitionCount, _, routing in
            KafkaProducer.library?.msg_partitioner_murmur2(
                topic, key, min(byteCount, Int(bitPattern: routing)), partitionCount, nil, nil) ?? 0
        }
        kafka.conf_set_default_topic_conf(configuration, topic)
        kafka.conf_set_opaque(configuration, Unmanaged.passUnretained(deliveries).toOpaque())
        kafka.conf_set_dr_msg_cb(configuration) { _, message, context in
            guard let message, let context else { return }
            let deliveries: Deliveries = Unmanaged<Deliveries>.fromOpaque(context).takeUnretainedValue()
            deliveries.pendingCount -= 1
            if deliveries.firstError == 0 { deliveries.firstError = message.pointee.error }
        }
        return configuration
    }

    private static func failure(_ what: String, _ code: Int32) -> Failure {
        let reason: String = library?.err2str(code).map { String(cString: $0) } ?? "error \(code)"
        let advice: String =
            code == Code.messageTooLarge ? "; raise -X message.max.bytes and the topic's max.message.bytes" : ""
        return Failure(description: "\(what): \(reason)\(advice)")
    }
}
