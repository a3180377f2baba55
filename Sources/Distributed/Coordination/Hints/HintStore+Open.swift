internal import Cluster
internal import DataModel
package import Environment
internal import Primitives
package import Storage
internal import Synchronization

/// Discovery of hint files at startup.
extension HintStore {
    /// Creates the hints directory and loads the files written before the last restart.
    func findFiles() async throws(DiskError) {
        try await disk.createDurableDirectory(options.directory)
        let names: [String] = try await disk.list(options.directory)
        if names.contains(HintStore.unwrittenName) { loss = .unknown }
        for text in names {
            guard let name = HintFileName(text) else { continue }
            nextNumber = max(nextNumber, name.number &+ 1)
            await find(name)
        }
        // Only at startup: the replica of a file that is found later may be up already.
        for replicaFiles in sortedReplicaFiles {
            for file in replicaFiles.files {
                _ = replicaFiles.target.outageStart.min(file.head.createdMicroseconds, ordering: .relaxed)
            }
        }
        for text in names where text.hasSuffix(HintFileName.progressSuffix) {
            let stem: Substring = text.dropLast(HintFileName.progressSuffix.utf8.count)
            if !names.contains("\(stem)\(HintFileName.fileSuffix)") { await removeFile("\(options.directory)/\(text)") }
        }
        await compareWithInventory()
        // A second crash may come before the marks of the first are saved.
        if case .crash(let tables)? = loss { for table in tables { coordinated.note(table) } }
        hasEarlierFiles = loss == .unknown || !unopened.isEmpty || sortedReplicaFiles.contains { !$0.files.isEmpty }
    }

    /// Reports the files that the last process left and that are missing or shorter now.
    private func compareWithInventory() async {
        guard let directory = options.inventoryDirectory else { return }
        var inventory: HintInventory
        do {
            guard let payload = try await HintInventory.record(in: directory, on: disk).load() else { return }
            inventory = try HintInventory(payload)
        } catch {
            // Treat an unreadable inventory like an unclean shutdown.
            inventory = HintInventory(isClosed: false)
        }
        // Without the marker file, the whole directory has been lost.
        if !inventory.isClosed { loss = loss == nil ? .unknown : inventory.tables.map(Loss.crash) ?? .unknown }
        for (name, expected) in inventory.byteCounts.sorted(by: { $0.key < $1.key }) {
            let found: Int = filesByReplica[name.target]?.files.first { $0.name == name }?.byteCount ?? 0
            guard found < expected else { continue }
            loss = .unknown
            report(.missing(path: "\(options.directory)/\(name.name)", byteCount: found, expected: expected))
        }
    }

    /// Stores the inventory: the current files if `isClosed`, or else a mark that the node is running. On loop 0.
    func storeInventory(isClosed: Bool) async {
        guard let directory = options.inventoryDirectory else { return }
        await inventoryGate.enter()
        defer { inventoryGate.leave() }
        guard !isInventoryClosed else { return }
        (isInventoryClosed, isInventoryDue, isListingQueued) = (isClosed, false, false)
        var inventory = HintInventory(isClosed: isClosed)
        let tables: Set<UUID> = coordinated.all
        defer { coordinated.endListing(of: tables) }
        if !isClosed, !hasEarlierFiles, counters.lost == 0 { inventory.tables = tables }
        if isClosed {
            for file in sortedReplicaFiles.flatMap(\.files) { inventory.byteCounts[file.name] = file.byteCount }
        }
        let record: DurableRecord = HintInventory.record(in: directory, on: disk)
        do throws(MetadataError) {
            try await record.store(inventory.payload)
        } catch {
            report(.failed(path: record.path, reason: "\(error)"))
            isInventoryDue = true
        }
    }

    /// Stores the inventory after a table was added, unless a store is already waiting. On loop 0.
    func list(_ table: UUID) async {
        guard hasMarkerFile, options.inventoryDirectory != nil else { return coordinated.endListing(of: [table]) }
        _ = loops[0].schedule(after: HintStore.listingTimeout) { [coordinated] in coordinated.endListing(of: [table]) }
        if !exchange(&isListingQueued, with: true) { await storeInventory(isClosed: false) }
    }

    /// Records a clean shutdown, unless the next start has to learn from the marker file that writes were missed.
    func markClosed() async {
        guard hasMarkerFile, counters.lost == 0, await saveMarks() else { return }
        await storeInventory(isClosed: true)
        await removeFile(unwrittenPath)
    }

    /// Forgets the tables without recent writes, unless hints are pending. On loop 0.
    func forgetQuietTables() async {
        let isIdle: Bool = await backlog().isEmpty && unopened.isEmpty
        if isIdle, await saveMarks(), coordinated.rotate() || hasEarlierFiles {
            (hasEarlierFiles, isInventoryDue) = (false, true)
        }
        if isInventoryDue, hasMarkerFile { await storeInventory(isClosed: false) }
    }

    /// How long writes wait for the inventory, so that a disk which begins to hang fails none.
    private static let listingTimeout: Duration = .milliseconds(250)
    private static let unwrittenName = "unwritten"
    var unwrittenPath: String { "\(options.directory)/\(HintStore.unwrittenName)" }

    /// Creates the marker file that records that there may be unflushed hints in memory.
    func markUnwritten() async {
        await storeInventory(isClosed: false)
        do throws(DiskError) {
            if try await disk.kind(of: unwrittenPath) == nil {
                await (try await disk.open(unwrittenPath, .create)).close()
            }
            try await disk.syncDirectory(options.directory)
        } catch {
            report(.failed(path: unwrittenPath, reason: "\(error)"))
        }
    }

    /// Retries the files that could not be opened. The caller must hold the gate.
    func findUnopened() async {
        // A file stays in the backlog during its attempt. `find` appends it again if that fails.
        for name in unopened {
            await find(name)
            unopened.removeFirst()
        }
    }

    private func find(_ name: HintFileName) async {
        let path = "\(options.directory)/\(name.name)"
        do throws(DiskError) {
            let (bytes, byteCount): ([UInt8], Int) = try await readPrefix(HintFileHeader.byteCount, of: path)
            // The node crashed before the first hint was completely written.
            guard byteCount > HintFileHeader.byteCount else { return await removeFile(path) }
            try await adopt(name, bytes, byteCount)
        } catch {
            if case .notFound = error { return }
            unopened.append(name)
            _ = replicaFiles(of: name.target)  // for the backlog
            report(.failed(path: path, reason: "\(error)"))
        }
    }

    private func adopt(_ name: HintFileName, _ bytes: [UInt8], _ byteCount: Int) async throws(DiskError) {
        let path = "\(options.directory)/\(name.name)"
        let head: HintFileHeader
        do throws(DecodingError) {
            head = try HintFileHeader(bytes)
            guard head.target == name.target else {
                throw DecodingError.invalid(offset: 0, what: "its name is that of another replica")
            }
        } catch {
            try await disk.rename(path, to: path + HintFileName.unreadableSuffix)
            await removeFile("\(options.directory)/\(name.progressName)")
            report(.unreadable(path: path, reason: "\(error)"))
            return
        }
        var file = HintFile(
            name: name, head: head, byteCount: byteCount, hintCount: nil, newestMicroseconds: head.createdMicroseconds)
        if let progress = await progress(of: name) { progress.apply(to: &file) }
        replicaFiles(of: name.target).adopt(file)
    }

    /// Returns nil if the progress file is missing or unreadable.
    private func progress(of name: HintFileName) async -> HintProgress? {
        let path = "\(options.directory)/\(name.progressName)"
        do {
            guard try await disk.kind(of: path) != nil else { return nil }
            return try HintProgress(await readPrefix(HintProgress.byteCount, of: path).bytes)
        } catch {
            // The file is delivered again from its start.
            return nil
        }
    }

    private func readPrefix(_ count: Int, of path: String) async throws(DiskError) -> (bytes: [UInt8], fileSize: Int) {
        let file: any DiskFile = try await disk.open(path, .read)
        let fileSize: Int = file.byteCount
        do throws(DiskError) {
            let bytes: [UInt8] = try await file.read(count, at: 0)
            await file.close()
            return (bytes, fileSize)
        } catch {
            await file.close()
            throw error
        }
    }

    /// Removes a file if it exists. A failure is reported, but is harmless.
    func removeFile(_ path: String) async {
        do throws(DiskError) {
            if try await disk.kind(of: path) != nil { try await disk.remove(path) }
        } catch {
            report(.failed(path: path, reason: "\(error)"))
        }
    }

    /// Returns the key of a hint file; nil if it is not encrypted, or its header is corrupt.
    package static func key(ofFile path: String, on disk: any Disk) async throws(DiskError) -> KeyID? {
        let header: [UInt8] = try await disk.contents(of: path, HintFileHeader.byteCount)
        return try? HintFileHeader(header).key
    }

}
