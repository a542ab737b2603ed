import MoaiCRDT

extension SwarmMachine {
  func snapshot(of key: StateKey) -> DocumentSnapshot {
    let row = core.state.keys.slot(of: key).map { core.state.keys[$0] }
    let record = row?.record.isDeleted == false ? row?.record : nil
    let policy = core.settings.settings.policy(for: key)
    return DocumentSnapshot(
      key: key, record: record, revision: record == nil ? 0 : row?.revision ?? 0,
      unchangedSince: row?.revision ?? horizon,
      type: record?.header.type ?? policy?.type, rules: policy?.merge ?? MergeRules(), schema: policy?.schema,
      agents: core.agents,
      horizon: horizon, unchangedWrites: core.unchangedWrites[key])
  }
}
