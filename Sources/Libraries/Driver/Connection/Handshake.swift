import CQL

/// The state machine of the connection handshake.
///
///     STARTUP ──▶ READY                                     ready
///             ──▶ AUTHENTICATE ── AUTH_RESPONSE ──▶ AUTH_SUCCESS   ready
///             ──▶ ERROR                                     another version, or failure
///
/// A pure value: the connection carries out the steps that it returns.
struct Handshake {
    enum Step: Equatable {
        case sendAuthResponse(token: [UInt8])
        case ready
        /// The server does not support this version. Try an older one on a new connection.
        case versionRefused(message: String)
        case rejected(CQLError)
        case failed(ClientError)
    }

    private let credentials: Credentials?
    private var hasSentCredentials = false

    init(credentials: Credentials?) {
        self.credentials = credentials
    }

    mutating func received(_ response: Response) -> Step {
        switch response {
        case .ready: return .ready
        case .authSuccess where hasSentCredentials: return .ready
        case .authenticate(let className):
            guard let credentials, !hasSentCredentials else {
                return .failed(.authenticationRequired(className: className))
            }
            hasSentCredentials = true
            let answer = AuthResponseRequest.plain(user: credentials.user, password: credentials.password)
            return .sendAuthResponse(token: answer.token ?? [])
        case .authChallenge: return .failed(.unexpectedChallenge)
        case .error(.protocolError(let message)) where Handshake.isVersionError(message):
            return .versionRefused(message: message)
        case .error(let error): return .rejected(error)
        default: return .failed(.malformedResponse("an unexpected response to STARTUP"))
        }
    }

    /// Only the message identifies a version error. All servers use one of these phrases.
    private static func isVersionError(_ message: String) -> Bool {
        let lower = message.lowercased()
        return lower.contains("protocol version") || lower.contains("beta version")
    }
}
