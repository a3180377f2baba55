extension NetworkError: CustomStringConvertible {
    /// A sentence without a final period that names the address and the problem.
    public var description: String {
        switch self {
        case .refused(let address): "nobody listens at \(address)"
        case .timedOut(let address): "\(address) has not answered in time"
        case .addressInUse(let address): "the address \(address) is taken"
        case .unknownHost(let name): "there is no host \(name)"
        case .closed: "the connection was closed"
        case .insecure(let fault): fault.description
        case .failed(_, let reason): reason
        }
    }
}
