import CQL
import DataModel
import Environment
import NodeRuntime
import Query

/// The progress of a session's handshake, and the role that it has logged in as.
///
///     awaitingStartup ─▶ authenticating ─▶ ready
///                             ▲ ▼
///                       checkingPassword
struct LoginState {
    enum Stage {
        case awaitingStartup
        case authenticating
        case checkingPassword
        case ready
    }

    /// How the client proved its identity.
    enum Credential {
        case password
        /// A password that was checked while the node knew its roles to be out of date.
        case provisionalPassword
        case certificate(PeerCertificate)

        /// Whether the credential still identifies the role of a login under the current rules.
        func isValid(for login: Login, _ authenticator: Authenticator?) -> Bool {
            let role: String = login.principal.role
            return switch self {
            case .password: true
            case .provisionalPassword:
                authenticator?.rules.roles[role]?.passwordHash == login.principal.rules.roles[role]?.passwordHash
            case .certificate(let certificate): authenticator?.role(of: certificate) == role
            }
        }
    }

    private(set) var stage: Stage = .awaitingStartup
    private(set) var startup = StartupRequest(options: [:])
    /// The current login; nil before the client has logged in, or if authentication is disabled.
    private(set) var login: Login?
    private(set) var credential: Credential = .password
    /// Whether the role may no longer log in. Requests that are still queued are rejected.
    private(set) var isRevoked = false

    @inline(__always) var isStarted: Bool { stage != .awaitingStartup }
    @inline(__always) var isReady: Bool { stage == .ready }

    mutating func start(_ request: StartupRequest) { (startup, stage) = (request, .authenticating) }

    mutating func beginPasswordCheck() { stage = .checkingPassword }

    mutating func endPasswordCheck() { stage = .authenticating }

    mutating func logIn(_ login: Login, with credential: Credential) {
        (self.login, self.credential) = (login, credential)
    }

    mutating func becomeReady() { stage = .ready }

    /// Replaces the login with one for the same role and credential under newer rules.
    mutating func renew(_ login: Login) { self.login = login }

    mutating func revoke() { isRevoked = true }
}
