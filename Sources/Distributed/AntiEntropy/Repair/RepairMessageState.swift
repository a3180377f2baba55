import Cluster
import Coordination
import DataModel
import Primitives
import Storage

/// What the requests of one message share. Used by one task.
final class RepairMessageState {
    /// The flush of a table, and what its SSTables held afterward.
    struct TableCut {
        let extent: CutRequest.Extent
        let repair: OpenRepairs.Repair
        let partitionCount: UInt64
    }

    let coordinator: NodeID
    var cuts: [UUID: TableCut] = [:]
    /// The last commit log position that each shard has written.
    var written: [Int: LogPosition] = [:]
    var mustSaveWatermarks: Bool = false

    init(coordinator: NodeID) { self.coordinator = coordinator }

    /// Returns the earlier cut that answers a request too.
    func cut(for request: CutRequest) -> TableCut? {
        cuts[request.scope.table].flatMap { $0.extent == request.extent && $0.extent != .range ? $0 : nil }
    }

    func hasFlushed(for request: RepairBundle.Request) -> Bool {
        let body: [UInt8] = request.body
        return request.verb == .repairCut
            && (try? CutRequest(decoding: body.span.bytes)).flatMap(cut)?.extent == .table
    }
}
