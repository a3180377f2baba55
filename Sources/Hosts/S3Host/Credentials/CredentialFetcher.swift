import DataModel
import Environment
import Primitives
import SystemHost

/// Gets temporary credentials. It blocks, and its errors quote neither tokens nor responses.
struct CredentialFetcher {
    typealias Lease = (credentials: S3Credentials, endSeconds: Int64)

    let library: CurlLibrary
    let time: any TimeSource
    let caFile: String?

    /// Credentials without an end are fetched again within this time, so that they can be rotated.
    private static let defaultLifeSeconds: Int64 = 3_600

    func fetch(_ source: CredentialSource) throws(AttemptFailure) -> Lease {
        switch source {
        case .fixed(let credentials): return (credentials, .max)
        case .process(let command):
            let output: [UInt8]
            do { output = try SecretCommand.output(of: command) } catch {
                throw AttemptFailure(.transient, "The command \(error).")
            }
            let fields: [String: String] = try parse(output)
            guard fields["Version"] == "1" else {
                throw AttemptFailure(.credentials, "Its output must have \"Version\": 1.")
            }
            return try lease(fields)
        case .webIdentity(let tokenFile, let role, let session, let url):
            let fields: [(String, String)] = [
                ("Action", "AssumeRoleWithWebIdentity"), ("Version", "2011-06-15"), ("RoleArn", role),
                ("RoleSessionName", session), ("WebIdentityToken", try token(in: tokenFile)),
            ]
            let form: String = fields.map { "\($0)=\(HTTPText.percentEncoded($1))" }.joined(separator: "&")
            let response: [UInt8] = try send(
                "POST", url, body: Array(form.utf8), usesProxy: !CredentialSource.isLoopback(url))
            let element: XMLElement? = XMLElement.parse(response)?.children.flatMap(\.children).first {
                $0.name == "Credentials"
            }
            return try lease(element?.children.reduce(into: [:]) { $0[$1.name] = $1.text.trimmed } ?? [:])
        case .container(let url, let tokenFile, var authorization):
            if let tokenFile { authorization = try token(in: tokenFile) }
            return try lease(parse(send("GET", url, headers: authorization.map { ["authorization": $0] } ?? [:])))
        case .instanceProfile(let url):
            let session: [UInt8] = try send(
                "PUT", url + "/latest/api/token", headers: ["x-aws-ec2-metadata-token-ttl-seconds": "300"], body: [])
            let headers: [String: String] = [
                "x-aws-ec2-metadata-token": String(decoding: session, as: UTF8.self).trimmed
            ]
            let roles: String = url + "/latest/meta-data/iam/security-credentials/"
            let role: String = String(decoding: try send("GET", roles, headers: headers), as: UTF8.self).trimmed
            guard role.isAlphanumeric(or: "+=,.@_-") else {
                throw AttemptFailure(.credentials, "The instance has no role.")
            }
            return try lease(parse(send("GET", roles + role, headers: headers)))
        }
    }

    /// The file is read each time, because Kubernetes replaces it.
    private func token(in path: String) throws(AttemptFailure) -> String {
        do {
            let bytes: [UInt8] = try SmallFiles.read(path == "-" ? "./-" : path, limit: 1 << 20)
            return String(decoding: (try? TextDecoder.decode(bytes)) ?? bytes, as: UTF8.self).trimmed
        } catch { throw AttemptFailure(.credentials, "Cannot read the token file \(error).") }
    }

    private func send(
        _ method: String, _ url: String, headers: [String: String] = [:], body: [UInt8]? = nil, usesProxy: Bool = false
    ) throws(AttemptFailure) -> [UInt8] {
        guard CredentialSource.host(of: url) != nil else {
            throw AttemptFailure(.permanent, "Its address must be an HTTP or HTTPS URL without a user.")
        }
        guard headers.values.allSatisfy({ $0.utf8.allSatisfy { $0 >= 0x20 } }) else {
            throw AttemptFailure(.credentials, "Its token must be one line.")
        }
        let transfer: HTTPTransfer = HTTPTransfer(
            method: method, url: url, headers: headers, body: body, responseByteLimit: 1 << 20,
            stallTimeout: .seconds(5), caFile: caFile, bypassesProxy: !usesProxy)
        let response: HTTPTransfer.Response = try library.perform(transfer, HTTPTransfer.Cancellation(), time: time)
        if response.status == 200 { return response.body }
        let code: String =
            XMLElement.parse(response.body)?.children.compactMap { $0["Code"] }.first {
                $0.isAlphanumeric(or: "") && $0.count < 64
            } ?? ""
        let isTransient: Bool =
            response.status >= 500 || response.status == 429 || S3Response.transientCodes.contains(code)
            || code == "IDPCommunicationError"
        throw AttemptFailure(isTransient ? .transient : .credentials, "HTTP \(response.status) \(code)".trimmed + ".")
    }

    private func parse(_ bytes: [UInt8]) throws(AttemptFailure) -> [String: String] {
        guard
            case .object(let members)? = try? JSONValue(
                parsing: String(decoding: TextDecoder.decode(bytes), as: UTF8.self))
        else { throw AttemptFailure(.credentials, "Its answer is not a JSON object.") }
        return members.filter { !$0.value.plainText.isEmpty }.reduce(into: [:]) { $0[$1.name] = $1.value.plainText }
    }

    private func lease(_ fields: [String: String]) throws(AttemptFailure) -> Lease {
        let parts: [String: String?] = [
            "access_key_id": fields["AccessKeyId"], "secret_access_key": fields["SecretAccessKey"],
            "session_token": fields["SessionToken"] ?? fields["Token"],
        ]
        guard let credentials = try? S3Credentials(in: "the answer", { parts[$0] ?? nil }) else {
            throw AttemptFailure(.credentials, "Its answer has no valid AccessKeyId and SecretAccessKey.")
        }
        guard let end = fields["Expiration"] else {
            return (credentials, time.wallSeconds + CredentialFetcher.defaultLifeSeconds)
        }
        // Fractions of a second can have any number of digits.
        let zone: Substring = end.dropFirst(19).drop { $0 == "." || $0.isNumber }
        guard let milliseconds = try? TimestampText.milliseconds(String(end.prefix(19) + zone)) else {
            throw AttemptFailure(.credentials, "Its Expiration is not an ISO 8601 time.")
        }
        return (credentials, milliseconds / 1_000)
    }
}
