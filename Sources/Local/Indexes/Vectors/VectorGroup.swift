import DataModel
import Primitives

/// A group of vectors from one list, stored contiguously so that a search can scan them in a tight loop
/// (docs/formats/sstable.md, Indexes).
///
///     group   := form u8 · dimension u16 · count u16 · numbers · (size u32 · row key) × count · [expiry u32 × count]
///     numbers := f32 × dimension × count                                            form 1: exact
///              | (step f32 · squared length f32) × count · i8 × dimension × count   form 2: quantized residuals
///                                                                                   from the list's centroid
///
/// Floats are little-endian and integers are big-endian.
struct VectorGroup {
    enum Form: UInt8 {
        case exact = 1
        case quantized = 2

        /// Quantized vectors take a quarter of the space, but are too imprecise in low dimensions.
        init(dimension: Int) { self = dimension < 64 ? .exact : .quantized }

        /// Chooses the encoding for a file. Vectors stay exact if quantization would blur the order of neighbors, as
        /// when one component has a much larger scale, or an outlier has pulled a centroid far from the other vectors.
        ///
        /// - Parameter sample: vectors of the file, stored contiguously.
        static func chosen(for sample: [Float], in lists: VectorLists) async -> Form {
            let dimension: Int = lists.dimension
            guard Form(dimension: dimension) == .quantized else { return .exact }
            let count: Int = sample.count / dimension
            var (probeCount, impreciseCount): (Int, Int) = (0, 0)
            for probe in stride(from: 0, to: count, by: max(1, count / 32)) {
                probeCount += 1
                if isImprecise(probe, of: sample, in: lists) { impreciseCount += 1 }
                await Task.yield()
            }
            return impreciseCount * 8 > probeCount ? .exact : .quantized
        }

        /// Whether a vector's quantization error exceeds a tenth of the distance to its nearest neighbor.
        private static func isImprecise(_ probe: Int, of sample: [Float], in lists: VectorLists) -> Bool {
            let (dimension, count): (Int, Int) = (lists.dimension, sample.count / lists.dimension)
            return sample.withUnsafeBufferPointer { numbers in
                guard let start = numbers.baseAddress else { return false }
                let vector: UnsafePointer<Float> = unsafe start + probe * dimension
                let centroid: [Float] = unsafe lists.centroid(lists.list(of: vector))
                let largest: Float = centroid.indices.reduce(0) { max($0, abs(unsafe vector[$1] - centroid[$1])) }
                let step: Float = largest / VectorGroup.largestStepCount
                let squaredError: Float = step * step * Float(dimension) / 12
                return stride(from: 0, to: count, by: max(1, count / 2_048)).contains { other in
                    let squared: Float = unsafe VectorMath.squaredDistance(vector, start + other * dimension, dimension)
                    return squared > 0 && squared < 100 * squaredError
                }
            }
        }
    }

    static let headByteCount = 5
    /// Set in the byte of the form if the group ends with expiries.
    fileprivate static let expiryFlag: UInt8 = 0x80
    static let largestStepCount: Float = 127

    let form: Form
    let dimension: Int
    let count: Int
    private let bytes: UnsafeRawBufferPointer

    /// Returns nil if the group is malformed.
    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= VectorGroup.headByteCount, let form = Form(rawValue: bytes[0] & ~VectorGroup.expiryFlag)
        else { return nil }
        self.form = form
        self.dimension = Int(UInt16(bigEndian: bytes.loadUnaligned(fromByteOffset: 1, as: UInt16.self)))
        self.count = Int(UInt16(bigEndian: bytes.loadUnaligned(fromByteOffset: 3, as: UInt16.self)))
        self.bytes = bytes
        guard rowKeysOffset <= expiriesOffset else { return nil }
    }

    private var expiriesOffset: Int {
        bytes.count - (bytes[0] & VectorGroup.expiryFlag == 0 ? 0 : count * IndexExpiry.byteCount)
    }

    func expiry(_ index: Int) -> IndexExpiry {
        let offset: Int = expiriesOffset + index * IndexExpiry.byteCount
        guard offset < bytes.count else { return .never }
        return IndexExpiry(rawValue: UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
    }

    private var rowKeysOffset: Int {
        let numberByteCount: Int = form == .exact ? 4 * dimension : dimension + 8
        return VectorGroup.headByteCount + count * numberByteCount
    }

    /// The components of a vector. Form 1 only.
    @inline(__always)
    func numbers(_ index: Int) -> UnsafeRawPointer? {
        unsafe bytes.baseAddress.map { $0 + VectorGroup.headByteCount + index &* dimension &* 4 }
    }

    /// The quantization step and the squared length of the residual. Form 2 only.
    @inline(__always)
    func scale(_ index: Int) -> (step: Float, squaredLength: Float) {
        let offset: Int = VectorGroup.headByteCount &+ index &* 8
        return (
            Float(
                bitPattern: UInt32(littleEndian: unsafe bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))),
            Float(
                bitPattern: UInt32(
                    littleEndian: unsafe bytes.loadUnaligned(fromByteOffset: offset &+ 4, as: UInt32.self)))
        )
    }

    /// The quantized components of a vector. Form 2 only.
    @inline(__always)
    func steps(_ index: Int) -> UnsafePointer<Int8>? {
        unsafe bytes.baseAddress.map {
            ($0 + VectorGroup.headByteCount + count &* 8 + index &* dimension).assumingMemoryBound(to: Int8.self)
        }
    }

    func indexes(of rows: RowSet) -> [Int] {
        var indexes: [Int] = []
        visitRowKeys(0..<count) { if rows.admits($1) { indexes.append($0) } }
        return indexes
    }

    /// Calls `body` with the row keys of the vectors at `indexes`, which must be ascending.
    func visitRowKeys(_ indexes: some Sequence<Int>, _ body: (Int, UnsafeRawBufferPointer) -> Void) {
        var (offset, index): (Int, Int) = (rowKeysOffset, 0)
        for number in indexes {
            while true {
                guard bytes.count - offset >= 4 else { return }
                let size = Int(UInt32(bigEndian: unsafe bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
                offset += 4
                guard bytes.count - offset >= size else { return }
                defer {
                    offset += size
                    index += 1
                }
                if index == number {
                    body(number, UnsafeRawBufferPointer(rebasing: bytes[offset..<(offset + size)]))
                    break
                }
            }
        }
    }
}

/// Encodes vector groups.
struct VectorGroupWriter {
    private static let byteLimit = 32 << 10

    private let form: VectorGroup.Form
    private var scales: [UInt8] = []
    private var numbers: [UInt8] = []
    private var rowKeys: [UInt8] = []
    private var expiries: [IndexExpiry] = []
    private(set) var count: Int = 0

    init(_ form: VectorGroup.Form) {
        self.form = form
    }

    var byteCount: Int { scales.count + numbers.count + rowKeys.count }
    var isEmpty: Bool { count == 0 }
    var isFull: Bool { numbers.count >= VectorGroupWriter.byteLimit || count == Int(UInt16.max) }

    /// Adds a vector. `centroid` is the centroid of its list.
    mutating func add(_ vector: [Float], at rowKey: [UInt8], from centroid: [Float], expiry: IndexExpiry = .never) {
        count += 1
        expiries.append(expiry)
        let size = UInt32(truncatingIfNeeded: rowKey.count)
        withUnsafeBytes(of: size.bigEndian) { rowKeys.append(contentsOf: $0) }
        rowKeys += rowKey
        guard form == .quantized else {
            for number in vector { append(number, to: \.numbers) }
            return
        }
        var largest: Float = 0
        for index in vector.indices { largest = max(largest, abs(vector[index] - centroid[index])) }
        let step: Float = largest / VectorGroup.largestStepCount
        // A vector with an infinite component is not near any other.
        let inverse: Float = step > 0 && step.isFinite ? 1 / step : 0
        var squaredSteps: Int = 0
        for index in vector.indices {
            let exact: Float = ((vector[index] - centroid[index]) * inverse).rounded()
            let steps: Int8 = exact.isFinite ? Int8(max(-127, min(127, exact))) : 0
            squaredSteps += Int(steps) * Int(steps)
            numbers.append(UInt8(bitPattern: steps))
        }
        append(step, to: \.scales)
        // Store the length of the quantized residual, so that a search computes the distance to the quantized vector.
        // With the exact length, the error would grow with the distance from the centroid and hide close neighbors.
        append(Float(squaredSteps) * step * step, to: \.scales)
    }

    private mutating func append(_ number: Float, to bytes: WritableKeyPath<VectorGroupWriter, [UInt8]>) {
        withUnsafeBytes(of: number.bitPattern.littleEndian) { self[keyPath: bytes].append(contentsOf: $0) }
    }

    /// Returns the encoded group and resets the writer.
    mutating func finish(dimension: Int) -> [UInt8] {
        var writer = ByteWriter(capacity: byteCount + VectorGroup.headByteCount)
        let hasExpiries: Bool = expiries.contains { $0 != .never }
        writer.write(form.rawValue | (hasExpiries ? VectorGroup.expiryFlag : 0))
        writer.write(UInt16(truncatingIfNeeded: dimension))
        writer.write(UInt16(truncatingIfNeeded: count))
        writer.write(scales)
        writer.write(numbers)
        writer.write(rowKeys)
        for expiry in expiries where hasExpiries { writer.write(expiry.rawValue) }
        self = VectorGroupWriter(form)
        return writer.array()
    }
}
