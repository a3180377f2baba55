package import Environment
import Glibc
import Primitives

/// Cryptography by OpenSSL 3, which is loaded at its first use.
package struct Libcrypto: Cryptography {
    package init() {}

    package var failure: String? {
        Library.shared == nil
            ? "Encryption at rest needs libcrypto.so.3 with AES-256-GCM. Install OpenSSL 3 (libssl3)." : nil
    }

    package func hmac(_ key: SecretKey, _ message: [UInt8]) -> SecretKey {
        var digest: [UInt8] = [UInt8](repeating: 0, count: 64)
        let result: OpaquePointer? = Library.shared.flatMap {
            $0.hmac($0.sha256, key.bytes, 32, message, message.count, &digest, nil)
        }
        require(result != nil, "libcrypto computes an HMAC")
        return SecretKey(digest)
    }

    package func encrypt(
        _ plaintext: UnsafeRawBufferPointer, _ key: SecretKey, nonce: (UInt64, UInt32),
        to target: UnsafeMutableRawPointer
    ) {
        let isDone: Bool? = Library.shared?.run(
            plaintext, key, nonce, to: target, tag: target + plaintext.count, encrypts: true)
        require(isDone == true, "libcrypto encrypts")
    }

    package func decrypt(
        _ sealed: UnsafeRawBufferPointer, _ key: SecretKey, nonce: (UInt64, UInt32), to target: UnsafeMutableRawPointer
    ) -> Bool {
        guard let start = sealed.baseAddress, sealed.count >= 16 else { return false }
        let text: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: start, count: sealed.count - 16)
        return Library.shared?.run(
            text, key, nonce, to: target, tag: UnsafeMutableRawPointer(mutating: start + text.count), encrypts: false)
            == true
    }
}

/// The functions of libcrypto. `Sendable` is unchecked because its pointers lead to code and constants.
private struct Library: @unchecked Sendable {
    typealias Input = UnsafeRawPointer?
    typealias Output = UnsafeMutableRawPointer?

    /// A thread has one for each direction, and sets a key up only when it changes.
    private struct Context {
        let pointer: OpaquePointer?
        var key: SecretKey?
    }

    static let shared: Library? = Library()

    let hmac: @convention(c) (OpaquePointer, Input, Int32, Input, Int, Output, Output) -> OpaquePointer?
    let sha256: OpaquePointer
    private let gcm: OpaquePointer
    private let create: @convention(c) () -> OpaquePointer?
    private let free: @convention(c) (OpaquePointer?) -> Void
    private let begin: @convention(c) (OpaquePointer?, OpaquePointer?, Input, Input, Int32, Input) -> Int32
    private let update: @convention(c) (OpaquePointer?, Output, UnsafeMutablePointer<Int32>, Input, Int32) -> Int32
    private let finish: @convention(c) (OpaquePointer?, Output, UnsafeMutablePointer<Int32>) -> Int32
    private let control: @convention(c) (OpaquePointer?, Int32, Int32, Output) -> Int32
    private var contexts: pthread_key_t = 0

    private init?() {
        guard let library = dlopen("libcrypto.so.3", RTLD_NOW | RTLD_LOCAL) else { return nil }
        var isComplete: Bool = true
        func find<Function>(_ name: String) -> Function {
            let address: UnsafeMutableRawPointer? = dlsym(library, name)
            if address == nil { isComplete = false }
            return unsafeBitCast(address ?? library, to: Function.self)
        }
        typealias Fetch = @convention(c) (Input, UnsafePointer<CChar>, Input) -> OpaquePointer?
        let initialize: @convention(c) (UInt64, Input) -> Int32 = find("OPENSSL_init_crypto")
        let (cipher, digest): (Fetch, Fetch) = (find("EVP_CIPHER_fetch"), find("EVP_MD_fetch"))
        (hmac, create, free) = (find("HMAC"), find("EVP_CIPHER_CTX_new"), find("EVP_CIPHER_CTX_free"))
        (begin, update) = (find("EVP_CipherInit_ex2"), find("EVP_CipherUpdate"))
        (finish, control) = (find("EVP_CipherFinal_ex"), find("EVP_CIPHER_CTX_ctrl"))
        // OpenSSL's exit handler would free what the shards are still using.
        let noExitHandler: UInt64 = 0x80000
        guard isComplete, initialize(noExitHandler, nil) == 1, let gcm = cipher(nil, "AES-256-GCM", nil),
            let sha256 = digest(nil, "SHA256", nil)
        else { return nil }
        (self.gcm, self.sha256) = (gcm, sha256)
        let status: Int32 = pthread_key_create(&contexts) { memory in
            for index in 0..<2 { Library.shared?.free(memory?.assumingMemoryBound(to: Context.self)[index].pointer) }
            memory?.deallocate()
        }
        if status != 0 { return nil }
    }

    private func threadContexts() -> UnsafeMutablePointer<Context> {
        if let memory = pthread_getspecific(contexts) { return memory.assumingMemoryBound(to: Context.self) }
        let pair: UnsafeMutablePointer<Context> = .allocate(capacity: 2)
        for index in 0..<2 {
            (pair + index).initialize(to: Context(pointer: create()))
            let isReady: Bool =
                pair[index].pointer != nil && begin(pair[index].pointer, gcm, nil, nil, Int32(index), nil) == 1
            require(isReady, "libcrypto creates a context")
        }
        pthread_setspecific(contexts, pair)
        return pair
    }

    /// Hot: once per commit log record and page.
    func run(
        _ text: UnsafeRawBufferPointer, _ key: SecretKey, _ nonce: (UInt64, UInt32), to target: Output, tag: Output,
        encrypts: Bool
    ) -> Bool {
        let (getTag, setTag, sameDirection): (Int32, Int32, Int32) = (0x10, 0x11, -1)
        let slot: UnsafeMutablePointer<Context> = threadContexts() + (encrypts ? 1 : 0)
        let context: OpaquePointer? = slot.pointee.pointer
        var (vector, count): ((UInt64, UInt32), Int32) = ((nonce.0.bigEndian, nonce.1.bigEndian), 0)
        let status: Int32 =
            slot.pointee.key == key
            ? begin(context, nil, nil, &vector, sameDirection, nil)
            : begin(context, nil, key.bytes, &vector, sameDirection, nil)
        slot.pointee.key = key
        let isDone: Bool =
            status == 1 && (text.isEmpty || update(context, target, &count, text.baseAddress, Int32(text.count)) == 1)
        // A failure of the library must not pass for corrupt data.
        require(isDone, "libcrypto runs the cipher")
        if encrypts { return finish(context, target, &count) == 1 && control(context, getTag, 16, tag) == 1 }
        return control(context, setTag, 16, tag) == 1 && finish(context, target, &count) == 1
    }
}
