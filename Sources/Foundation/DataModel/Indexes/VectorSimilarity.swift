/// The similarity function of a vector index.
public enum VectorSimilarity: Hashable, Sendable {
    case cosine, dotProduct, euclidean

    /// - Parameter name: in upper case.
    public init?(name: String) {
        switch name {
        case "COSINE": self = .cosine
        case "DOT_PRODUCT": self = .dotProduct
        case "EUCLIDEAN": self = .euclidean
        default: return nil
        }
    }

    public init(_ index: IndexDefinition) {
        self = index.options["similarity_function"].flatMap { VectorSimilarity(name: $0.uppercased()) } ?? .cosine
    }
}
