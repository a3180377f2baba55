import Environment
import Primitives

/// An input file of COPY FROM. It is validated first, so that nothing is imported from a partly unreadable file.
struct CopyFile: Sendable {
    /// The file is not valid in its encoding.
    struct EncodingFault: Error, CustomStringConvertible {
        let path: String
        let text: UnreadableText

        var description: String {
            "Can't read '\(path)': \(text.message { "WITH ENCODING = '\($0.rawValue)'" }). Nothing was imported."
        }
    }

    let path: String
    /// The fields of the first row; empty if the file has no rows.
    let header: [String]
    /// For each column of the first file, the index of its field in this one; nil when they are in the same order.
    var order: [Int]?
    var padding: CopyHeader.Padding = CopyHeader.Padding()

    private static let binaryKinds: [(signature: [UInt8], advice: String)] = [
        ([0x50, 0x4B, 0x03, 0x04], "a workbook or a ZIP archive; save it as CSV, or unpack it"),
        ([0xD0, 0xCF, 0x11, 0xE0], "an Excel workbook; save it as CSV"),
        ([0x1F, 0x8B, 0x08], "compressed with gzip; decompress it"),
    ]

    /// Reads a file once, keeping only a sample.
    ///
    /// - Throws: if the file is unreadable or is not text.
    static func examined(_ path: String, _ disk: any Disk, _ options: CopyOptions) async throws -> (
        file: CopyFile, sample: CSVSample
    ) {
        let file: any DiskFile
        do throws(DiskError) {
            file = try await disk.open(path, .read)
        } catch {
            throw CopyCommand.Fault(message: "Can't open '\(path)' for reading: \(error)")
        }
        var decoder = ExplainingDecoder(options.encoding)
        var reader = CSVReader(options.dialect)
        var header: [String]?
        var sample: CSVSample = CSVSample()
        var offset = 0
        do {
            // A pipe appears to be an empty file, but only a regular file can be synced.
            if file.byteCount == 0, path != "/dev/null", (try? await file.sync()) == nil {
                throw CopyCommand.Fault(
                    message: "it is not a regular file; use FROM STDIN to read a pipe. Nothing was imported.")
            }
            while true {
                try Task.checkCancellation()
                let bytes: [UInt8] = try await file.read(256 * 1_024, at: offset)
                if offset == 0, let kind = binaryKinds.first(where: { bytes.starts(with: $0.signature) }) {
                    throw CopyCommand.Fault(message: "it is \(kind.advice). Nothing was imported.")
                }
                offset += bytes.count
                let text: [UInt8] = try decoder.decode(bytes, isLast: bytes.isEmpty)
                sample.append(text)
                if header == nil {
                    reader.append(text)
                    if bytes.isEmpty { reader.finish() }
                    header = reader.next()
                }
                if bytes.isEmpty { break }
            }
            await file.close()
        } catch let fault as UnreadableText {
            await file.close()
            throw EncodingFault(path: path, text: fault)
        } catch is CancellationError {
            await file.close()
            throw CancellationError()
        } catch {
            await file.close()
            throw CopyCommand.Fault(message: "Can't read '\(path)': \(error)")
        }
        return (CopyFile(path: path, header: header ?? []), sample)
    }
}
