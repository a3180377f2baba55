import CQL
import Environment
import Primitives

/// Evaluates the computed values of a statement's requests. Confined to its shard's event loop.
///
///     request · computed values, encoded like bound ones · their offset u32
final class FastBinder {
    let names: [[UInt8]]
    let valueCount: Int
    private let expressions: [Expression]
    private let markers: [Int]
    private let isConstant: Bool
    /// The encoded values, if they are the same for every request.
    private var constantValues: [UInt8]?

    init(_ computed: ComputedValues, names: [String]) {
        self.names = names.map { Array($0.utf8) }
        self.valueCount = computed.valueCount
        self.expressions = computed.expressions
        self.markers = computed.markers
        self.isConstant = computed.markers.isEmpty && !computed.isVolatile
    }

    /// Appends the values to `extendedBody`. The bound values must have been located.
    fileprivate func appendValues(_ buffers: FastBuffers, _ time: any TimeSource) throws(CQLError) {
        if let constantValues { return buffers.extendedBody.write(constantValues) }
        let start: Int = buffers.extendedBody.count
        buffers.copyValues(markers, nowMicroseconds: time.wallMicroseconds)
        defer { buffers.bindings.document = nil }
        for expression in expressions {
            if case .documentField(let document, let field) = expression, buffers.bindings.document == nil {
                buffers.bindings.document = try field.parse(document, buffers.bindings)
            }
            switch try expression.evaluate(buffers.bindings) {
            case .bytes(let bytes):
                buffers.extendedBody.write(Int32(truncatingIfNeeded: bytes.count))
                buffers.extendedBody.write(bytes)
            case .null: buffers.extendedBody.write(Int32(-1))
            case .unset: buffers.extendedBody.write(Int32(-2))
            }
        }
        if isConstant, buffers.extendedBody.count - start <= 1_024 {
            constantValues = [UInt8](buffers.extendedBody.unsafeBytes[start...])
        }
    }
}

extension HotPath {
    /// Adds its computed values to a request, before it goes to another shard. The new body is valid until the next call.
    ///
    /// - Returns: false if the request needs the general path.
    @inline(never)
    package func bind(_ request: inout FastRequest, _ statement: FastStatement) -> Bool {
        guard statement.computesValues else { return true }
        defer { countEvaluation() }
        buffers.extendedBody.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        buffers.extendedBody.write(request.body)
        do throws(CQLError) {
            try buffers.locateBoundValues(request, statement)
            try statement.binder.appendValues(buffers, time)
        } catch { return false }
        buffers.extendedBody.write(UInt32(truncatingIfNeeded: request.body.count))
        request.body = buffers.extendedBody.unsafeBytes
        return true
    }

    /// Adds the evaluators' work to the cost of the current group of requests.
    func countEvaluation() { turnStepCount &+= buffers.bindings.meter.reset() >> 9 }
}
