public import CQL

/// Receives the events of a `PipelinedConnection`, always on the connection's loop.
public protocol ResponseHandler: AnyObject {
    /// The response on `stream` has arrived. The stream is free again, and more requests may be sent immediately.
    ///
    /// Hot: once per request. The envelope's body is valid only during the call.
    func completed(_ stream: Int16, _ envelope: Envelope)

    /// The server has pushed an event.
    func pushed(_ envelope: Envelope)

    /// All currently available responses have been delivered. Requests written meanwhile are flushed after this call.
    func receiveCompleted()

    /// The send queue is empty again after the server had fallen behind.
    func drained()

    /// The connection is closed, and pending requests get no response. Always the last call.
    func closed(_ error: ClientError)
}

extension ResponseHandler {
    public func pushed(_ envelope: Envelope) {}
    public func receiveCompleted() {}
    public func drained() {}
}
