import Cluster
import Environment
import Primitives
import Storage

/// Fetches one entire SSTable, with several requests in flight.
struct FilePull: Sendable {
    let peer: StreamPeer
    let session: UUID
    let offer: OfferedFile
    /// The loop that sends the requests.
    let loop: any Loop

    /// - Throws: `StreamRequestError` or a storage error. The partial file is then removed.
    func run(into ingest: TableIngest) async throws {
        let file: FileIngest = try await ingest.beginFile(offer)
        var inFlight: [LoopWork<[UInt8], any Error>] = []
        do {
            try await fetch(into: file, &inFlight)
            try await file.finish(checksum: try await checksum())
        } catch {
            for work in inFlight { _ = try? await work.value() }
            await file.abort()
            throw error
        }
    }

    private func fetch(into file: FileIngest, _ inFlight: inout [LoopWork<[UInt8], any Error>]) async throws {
        var next = 0
        while file.byteCount < offer.byteCount {
            while inFlight.count < peer.settings.windowCount, next < offer.byteCount {
                let count: Int = min(peer.settings.chunkByteCount, offer.byteCount - next)
                inFlight.append(piece(at: next, count))
                next += count
            }
            let bytes: [UInt8] = try await inFlight.removeFirst().value()
            try peer.checkCancellation()
            try await file.add(bytes)
            peer.control.note(peer.node) { $0.byteCount += bytes.count }
        }
    }

    /// Fetches a piece, with several requests if the source returns less than requested.
    private func piece(at offset: Int, _ count: Int) -> LoopWork<[UInt8], any Error> {
        LoopWork("fetch a piece of a file", on: loop, of: peer.host) { [self] in
            var bytes: [UInt8] = []
            while bytes.count < count {
                let request = StreamMessages.FilePiece(
                    session: session, number: offer.number, offset: UInt64(offset + bytes.count),
                    byteCount: UInt32(truncatingIfNeeded: count - bytes.count))
                let response: [UInt8] = try await peer.send(.streamFile, request.encoded())
                guard !response.isEmpty, response.count <= count - bytes.count else {
                    throw peer.corrupt("a piece of a file of another length than asked for")
                }
                bytes += response
            }
            return bytes
        }
    }

    private func checksum() async throws -> UInt32 {
        let request = StreamMessages.FilePiece(
            session: session, number: offer.number, offset: UInt64(offer.byteCount), byteCount: 0)
        let response: [UInt8] = try await peer.send(.streamFile, request.encoded())
        guard response.count == 4 else { throw peer.corrupt("no checksum of a file") }
        return response.reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
    }
}
