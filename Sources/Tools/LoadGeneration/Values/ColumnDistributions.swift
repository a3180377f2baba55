/// How the values of a column are distributed.
package struct ColumnDistributions: Sendable {
    package var size: ValueDistribution
    package var population: ValueDistribution
    /// For a clustering column, the number of values under each value of the preceding column.
    package var cluster: ValueDistribution

    package init(
        size: ValueDistribution = ColumnValues.defaultSize,
        population: ValueDistribution = ColumnValues.defaultPopulation,
        cluster: ValueDistribution = .fixed(1)
    ) {
        self.size = size
        self.population = population
        self.cluster = cluster
    }
}
