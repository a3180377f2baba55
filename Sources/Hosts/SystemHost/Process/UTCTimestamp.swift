import Glibc

/// Formats timestamps for the protocols that hosts implement.
package enum UTCTimestamp {
    /// The basic format of ISO 8601, such as 20130524T000000Z.
    package static func basic(wallSeconds: Int64) -> String {
        var seconds: time_t = time_t(wallSeconds)
        var fields: tm = tm()
        gmtime_r(&seconds, &fields)
        var text: [CChar] = [CChar](repeating: 0, count: 32)
        let count: Int = strftime(&text, text.count, "%Y%m%dT%H%M%SZ", &fields)
        return String(decoding: text[..<count].map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }
}
