#if canImport(Darwin)
  import Darwin
#elseif canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#endif

/// Returns the first quarter of a test's seeds, or all of them if the variable `MOAI_FLOW_THOROUGH` is set.
///
/// Do not pass the indices of a table, because `make test` must run every row.
package func sample<Seeds: Collection>(_ seeds: Seeds) -> [Seeds.Element] where Seeds.Element: BinaryInteger {
  Array(getenv("MOAI_FLOW_THOROUGH") == nil ? seeds.prefix((seeds.count + 3) / 4) : seeds[...])
}
