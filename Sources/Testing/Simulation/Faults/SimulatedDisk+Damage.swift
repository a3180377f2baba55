import Primitives
import SimulatedHost

extension SimulatedDisk {
    private static let sectorByteCount = 4_096

    /// Corrupts one to six files of any kind, by flipping a bit or making a sector unreadable.
    ///
    /// It never corrupts both a file and its backup copy, because their contents would then be unrecoverable.
    ///
    /// - Returns: a description of each corruption.
    func corruptFiles(_ seed: UInt64) -> [String] {
        var generator = SeededGenerator(seed: seed)
        var candidates: [String] = files().filter { size(of: $0) > 0 }
        var descriptions: [String] = []
        for _ in 0..<(1 + generator.below(6)) where !candidates.isEmpty {
            let path: String = generator.pick(candidates)
            let stem: Substring = SimulatedDisk.stem(path)
            candidates.removeAll { SimulatedDisk.stem($0) == stem }
            let offset: Int = generator.below(size(of: path))
            if generator.oneIn(3) {
                let start: Int = offset / SimulatedDisk.sectorByteCount * SimulatedDisk.sectorByteCount
                markUnreadable(start..<(start + SimulatedDisk.sectorByteCount), in: path)
                descriptions.append("\(path) cannot be read from \(start) on")
            } else {
                flipBit(generator.below(8), ofByte: offset, in: path)
                descriptions.append("\(path) has another bit at \(offset)")
            }
        }
        return descriptions
    }

    private static func stem(_ path: String) -> Substring {
        path.hasSuffix(".copy") ? path.dropLast(5) : path[...]
    }
}
