import MoaiCRDT

extension EncodedPart {
  /// The rule that an edit of this part carries.
  func rule(storedAs stored: StateValue, since old: EncodedPart?) -> EditRule? {
    if let declaredRule { return .standard(declaredRule) }
    switch nature {
    case .number: return .number
    case .indivisible: return .whole
    case .opaque where !hasDeclaredRules: return .whole
    case .enumeration:
      if fields?.count == 1, fields?.first?.value.fields != nil { return .variant }
      // The enum has its own encoding, so the swarm cannot see which case it holds.
      if !hasDeclaredRules || old?.nature != nature && old != nil { return .whole }
      if fields != nil { return old == nil ? .variant : .unit }
    case .plain, .opaque: break
    }
    switch content {
    case .leaf, .record: return nil
    case .dictionary: return stored.arrayValue == nil ? nil : .pairs
    case .list, .set:
      guard let field = (items + (old?.items ?? [])).identifyingField else {
        if case .set = content { return .standard(.set) } else { return nil }
      }
      return field == "id" ? nil : .standard(.key(field.string))
    }
  }
}
