import Foundation
import MoaiFlowSQLite

/// Merges two concurrent versions with each of the three strategies. The resolver needs no swarm.
func resolveVersions() throws {
  print("1. Alice and Bob change one configuration at once. Bob is a second later.")
  let now = Date()
  let versions = [
    try StateVersion(key: "config", value: ["retries": 3, "timeout": 30], version: 1, date: now, agent: "alice"),
    try StateVersion(key: "config", value: ["timeout": 60], version: 1, date: now + 1, agent: "bob"),
  ]

  let newest = try ConflictResolver(strategy: .lww).resolve(versions)
  try check("Last write wins keeps Bob's version", newest.value, is: ["timeout": 60])

  let concurrent = try ConflictResolver(strategy: .vector).resolve(versions)
  try check("Vector clocks also keep Alice's", concurrent.version.siblings.first?.value, is: versions[0].value)

  let merged = try ConflictResolver(strategy: .crdt).resolve(versions)
  try check("A CRDT merges them by field", merged.value, is: ["retries": 3, "timeout": 60])
}
