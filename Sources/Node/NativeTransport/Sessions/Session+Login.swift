import CQL
import Coordination
import Environment
import Logging
import NodeRuntime
import Query

/// The login exchange.
///
///     STARTUP ─▶ certificate of a role? ─yes─▶ READY
///                         └─no─▶ AUTHENTICATE ─▶ AUTH_RESPONSE ─▶ Authenticator ─▶ AUTH_SUCCESS, or ERROR and close
extension Session {
    /// The authenticator class name from which drivers choose their login mechanism.
    private static let passwordClass = "org.apache.cassandra.auth.PasswordAuthenticator"

    /// The server's response to STARTUP.
    enum StartupResponse {
        case ready
        case asksForPassword
        case refused(CQLError)
    }

    /// Chooses the authentication method. A client whose certificate identifies a role is logged in immediately.
    func open(_ startup: StartupRequest) -> StartupResponse {
        guard let authenticator = sessions.authenticator, !authenticator.options.methods.isEmpty, let connection else {
            return .ready
        }
        let methods: [AccessOptions.Method] = Session.common(authenticator.options.methods, startup)
        let certificate: PeerCertificate? = connection.peerCertificate
        let isKnown: Bool = certificate.flatMap { authenticator.role(of: $0) } != nil
        guard methods.contains(.certificate), isKnown || !methods.contains(.password) else { return .asksForPassword }
        do throws(CQLError) {
            let role: String = try authenticator.authenticate(certificate, from: connection.remoteAddress)
            statements.audit?.noteLogin(role: role, address: connection.remoteAddress, succeeded: true)
            return enter(as: role, with: certificate.map(LoginState.Credential.certificate) ?? .password)
                .map(StartupResponse.refused) ?? .ready
        } catch {
            statements.audit?.noteLogin(
                role: certificate?.uris.first ?? certificate?.commonName ?? "unknown",
                address: connection.remoteAddress,
                succeeded: false, reason: error.message)
            return .refused(error)
        }
    }

    /// Returns the methods that both sides support, in the server's order; all of the server's if there is no overlap.
    private static func common(
        _ methods: [AccessOptions.Method], _ startup: StartupRequest
    ) -> [AccessOptions.Method] {
        let named: [String] = (startup.options["AUTHENTICATORS"] ?? "").split(separator: ",").map {
            $0.lowercased().filter { $0 != " " }
        }
        let common: [AccessOptions.Method] = methods.filter { named.contains($0.rawValue.lowercased()) }
        return common.isEmpty ? methods : common
    }

    /// Completes the handshake. The client may now send any request.
    func becomeReady() {
        loginState.becomeReady()
        timers.handshakeCompleted()
        sessions.note(self)
    }

    func askForPassword(_ stream: Int16) {
        frames.begin(.authenticate, stream: stream, into: &output)
        output.writeAuthenticate(className: Session.passwordClass)
        frames.end(in: &output)
    }

    /// Handles an AUTH_RESPONSE with a name and password.
    func checkPassword(_ header: FrameHeader, _ body: RawSpan) throws {
        guard let authenticator = sessions.authenticator, let address = connection?.remoteAddress,
            loginState.stage == .authenticating
        else {
            throw CQLError.protocolError(message: "Unexpected message AUTH_RESPONSE: no authentication is in progress")
        }
        guard let given = try AuthResponseRequest(decoding: body).plainCredentials else {
            throw CQLError.badCredentials(
                message: "The response to AUTHENTICATE does not contain a username and password (SASL PLAIN)")
        }
        loginState.beginPasswordCheck()
        inFlight.begin(byteCount: 0)
        executor.host.background.run("login", on: executor.loop) { [self] in
            // A node that was paused may not have received a password change yet.
            let isProvisional: Bool = await executor.catchUp()?.affectsAccess == true
            var refusal: CQLError?
            do throws(CQLError) {
                let role: String = try await authenticator.authenticate(given.user, given.password, from: address)
                if !isClosed { refusal = enter(as: role, with: isProvisional ? .provisionalPassword : .password) }
            } catch {
                // The role or its password may be new. Drivers give up after Bad credentials.
                refusal = isProvisional ? executor.replacingIfBehind(error) : error
            }
            inFlight.end(byteCount: 0)
            loginState.endPasswordCheck()
            statements.audit?.noteLogin(
                role: given.user, address: address, succeeded: refusal == nil, reason: refusal?.message)
            if !isClosed { finishLogin(header.stream, refusal) }
        }
    }

    private func finishLogin(_ stream: Int16, _ refusal: CQLError?) {
        if let refusal {
            answer(refusal, stream)
            return close()
        }
        becomeReady()
        frames.begin(.authSuccess, stream: stream, into: &output)
        output.writeAuthToken(nil)
        frames.end(in: &output)
        scheduleFlush()
    }

    /// Gives the session the role's current permissions.
    ///
    /// - Returns: an error if the role has been dropped or locked out since its credentials were checked.
    private func enter(as role: String, with credential: LoginState.Credential) -> CQLError? {
        guard let address = connection?.remoteAddress else { return Principal.anonymous }
        do throws(CQLError) {
            loginState.logIn(try statements.login(as: role, from: address), with: credential)
        } catch { return error }
        return nil
    }

    /// Returns the login under the current rules.
    ///
    /// - Throws: if the role may no longer log in, or the client's credentials are no longer valid.
    func renewed(_ earlier: Login, from address: SocketAddress) throws(CQLError) -> Login {
        guard loginState.credential.isValid(for: earlier, sessions.authenticator) else { throw Principal.anonymous }
        return try statements.login(after: earlier, from: address)
    }

    /// Applies changed access rules, and closes the session if its role may no longer log in.
    func applyAccessRules() {
        guard let earlier = loginState.login, let address = connection?.remoteAddress else { return }
        if let current = try? renewed(earlier, from: address) { return loginState.renew(current) }
        loginState.revoke()
        let role: String = earlier.principal.role
        sessions.log.info(
            "Closing a connection because its role is no longer permitted to log in",
            metadata: ["client.address": "\(address)", "role": "\(role)"])
        closeWhenDrained()
    }
}
