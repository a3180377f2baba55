import CSystemCalls
import Environment
import Glibc
import SystemHost
import Testing

/// What the process tells the service manager, and what it finds out about its machine.
@Suite struct ServiceTests {
    @Test(arguments: [false, true])
    func aServiceManagerHearsWhatItIsTold(isAbstract: Bool) async throws {
        try await withOperatingSystem { _, folder in
            let name: String = isAbstract ? "@martlet-\(getpid())" : folder + "/notify"
            let socket: Int32 = Glibc.socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue), 0)
            defer { close(socket) }
            var address = sockaddr_un()
            address.sun_family = sa_family_t(AF_UNIX)
            let bytes: [UInt8] = Array(name.utf8)
            withUnsafeMutableBytes(of: &address.sun_path) { path in
                path.copyBytes(from: isAbstract ? [0] + bytes.dropFirst() : bytes)
            }
            let length = socklen_t(MemoryLayout<sa_family_t>.size + bytes.count)
            let bound: Int32 = withUnsafePointer(to: &address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(socket, $0, length) }
            }
            #expect(bound == 0)
            #expect(martlet_notify(name, "READY=1") == 0)
            var text = [UInt8](repeating: 0, count: 64)
            let count: Int = recv(socket, &text, text.count, 0)
            #expect(String(decoding: text.prefix(max(0, count)), as: UTF8.self) == "READY=1")
        }
    }

    @Test func aSocketThatIsNoneIsAnError() {
        #expect(martlet_notify("relative", "x") == -EINVAL)
        #expect(martlet_notify("/" + String(repeating: "a", count: 200), "x") == -EINVAL)
        #expect(martlet_notify("/nowhere/notify", "x") == -ENOENT)
    }

    @Test func theOwnAddressIsTheOnlyOneThatOthersCanReach() throws {
        #expect(try HostAddressDetector.choose(version4: ["10.0.0.2"], version6: ["fd00::1"]) == "10.0.0.2")
        #expect(try HostAddressDetector.choose(version4: [], version6: ["fe80::1%eth0", "fd00::1"]) == "fd00::1")
        #expect(throws: HostAddressDetector.Fault.none) {
            try HostAddressDetector.choose(version4: [], version6: ["fe80::1%eth0"])
        }
        #expect(throws: HostAddressDetector.Fault.several(["10.0.0.2", "10.1.0.2"])) {
            try HostAddressDetector.choose(version4: ["10.0.0.2", "10.1.0.2"], version6: [])
        }
    }
}
