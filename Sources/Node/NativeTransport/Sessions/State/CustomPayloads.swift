/// The custom payloads of a session's hot path requests, by stream ID.
struct CustomPayloads {
    private var byStream: [Int16: [UInt8]] = [:]
    /// Stored, so that a request without a payload does not touch the dictionary.
    private(set) var isEmpty = true

    subscript(stream: Int16) -> [UInt8]? { byStream[stream] }

    mutating func insert(_ payload: [UInt8], for stream: Int16) {
        byStream[stream] = payload
        isEmpty = false
    }

    /// Removes the payload of a request that has completed or is leaving the hot path.
    @inline(never)
    @discardableResult
    mutating func remove(for stream: Int16) -> [UInt8]? {
        defer { isEmpty = byStream.isEmpty }
        return byStream.removeValue(forKey: stream)
    }
}
