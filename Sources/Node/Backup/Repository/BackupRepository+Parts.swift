import AdminProtocol
import Cluster
import DataModel
import Environment
import Primitives

/// Parts whose files are listed in several objects.
extension BackupRepository {
    private struct FileList: Report {
        /// A table can continue in the next list.
        var tables: [BackupPart.Table] = []

        var json: JSONValue { .record(["tables": .reports(tables)]) }

        init() {}

        init(json: JSONValue) throws(MalformedReport) {
            tables = try JSONRecord(json).reports("tables", of: BackupPart.Table.self)
        }
    }

    static let filesPerList: Int = 2_000

    /// Returns the part to store in place of one with many files.
    func storingFileLists(of part: BackupPart, key: () -> String) async throws -> BackupPart {
        var (lists, room): ([FileList], Int) = ([], 0)
        for var table in part.tables {
            var rest: ArraySlice<BackupPart.File> = table.files[...]
            repeat {
                if room <= 0 { (lists, room) = (lists + [FileList()], BackupRepository.filesPerList) }
                (table.files, rest) = (Array(rest.prefix(room)), rest.dropFirst(room))
                lists[lists.count - 1].tables.append(table)
                room -= table.files.count + 1 + table.complete.runs.count / 8
            } while !rest.isEmpty
        }
        var stored: BackupPart = part
        for list in lists where lists.count > 1 { stored.fileLists.append(try await put(key(), document: list)) }
        return stored
    }

    func part(_ object: BackupObject) async throws -> BackupPart { try await withFiles(document(object)) }

    func withFiles(_ stored: BackupPart) async throws -> BackupPart {
        var part: BackupPart = stored
        let lists: [FileList] = try await host.map(part.fileLists, width: 4) { try await document($0) }
        for table in lists.flatMap(\.tables) {
            if part.tables.last?.id == table.id {
                part.tables[part.tables.count - 1].files += table.files
            } else {
                part.tables.append(table)
            }
        }
        return part
    }
}
