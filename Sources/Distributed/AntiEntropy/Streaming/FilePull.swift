import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Fetches all or part of one SSTable, with several requests in flight.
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

    /// Copies the blocks with wanted partitions, and returns the approximate number of rows.
    func extract(_ ranges: TokenRanges, into ingest: TableIngest) async throws -> Int {
        let indexes: [TableIngest.SourceIndex] = offer.indexByteCounts.sorted(by: <).enumerated().map {
            position, index in
            (
                index.key,
                file(offer.number &+ UInt32((position + 1) * StreamMessages.fileCountLimit), byteCount: index.value)
            )
        }
        do {
            let rowCount: Int? = try await ingest.extract(
                ranges.clamped(to: offer.tokens), offer.stripe, from: file(offer.number, byteCount: offer.byteCount),
                of: ingest.tableID, fingerprint: offer.fingerprint, indexes: indexes)
            guard let rowCount else { throw peer.corrupt("an SSTable whose blocks cannot be copied") }
            return rowCount
        } catch let error as StorageError {
            // This makes the source verify the file. If the request is lost, the next attempt repeats it.
            if case .damaged = error { _ = try? await checksum() }
            throw error
        }
    }

    private func file(_ number: UInt32, byteCount: Int) -> RangedFile {
        RangedFile(name: "an SSTable of \(peer.name)", byteCount: min(byteCount, StreamMessages.sizeLimit)) {
            count, offset in
            let bytes: [UInt8] = try await read(count, at: offset, of: number)
            peer.control.note(peer.node) { $0.byteCount += count }
            return bytes
        }
    }

    private func piece(at offset: Int, _ count: Int) -> LoopWork<[UInt8], any Error> {
        LoopWork("fetch a piece of a file", on: loop, of: peer.host) {
            try await read(count, at: offset, of: offer.number)
        }
    }

    /// Sends several requests if the source returns less than requested.
    private func read(_ count: Int, at offset: Int, of number: UInt32) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            let request = StreamMessages.FilePiece(
                session: session, number: number, offset: UInt64(offset + bytes.count),
                byteCount: UInt32(clamping: count - bytes.count))
            let response: [UInt8] = try await peer.send(.streamFile, request.encoded())
            guard !response.isEmpty, response.count <= count - bytes.count else {
                throw peer.corrupt("a piece of a file of another length than asked for")
            }
            if response.count == count { return response }
            bytes += response
        }
        return bytes
    }

    private func checksum() async throws -> UInt32 {
        let request = StreamMessages.FilePiece(
            session: session, number: offer.number, offset: UInt64(offer.byteCount), byteCount: 0)
        let response: [UInt8] = try await peer.send(.streamFile, request.encoded())
        guard response.count == 4 else { throw peer.corrupt("no checksum of a file") }
        return response.reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
    }
}
