/// A step of a key path through an item that another agent may remove, as in `\.messages[id: "m1"].text`.
///
/// Swift cannot write through a key path with optional chaining. Through this type, a missing item's text reads as
/// empty and ignores writes, which ``SharedDocument/append(_:to:startsRun:)`` reports as an error.
@dynamicMemberLookup public struct RemovableItem<Wrapped> {
  fileprivate var wrapped: Wrapped?

  public subscript(dynamicMember keyPath: WritableKeyPath<Wrapped, String>) -> String {
    get { wrapped?[keyPath: keyPath] ?? "" }
    set { wrapped?[keyPath: keyPath] = newValue }
  }

  @_disfavoredOverload
  public subscript<Part>(dynamicMember keyPath: WritableKeyPath<Wrapped, Part>) -> RemovableItem<Part> {
    get { RemovableItem<Part>(wrapped: wrapped?[keyPath: keyPath]) }
    set { if let part = newValue.wrapped { wrapped?[keyPath: keyPath] = part } }
  }

  /// The item with an ID, in a list inside this item.
  public subscript<Item: Identifiable>(id id: Item.ID) -> RemovableItem<Item> where Wrapped == [Item] {
    get { RemovableItem<Item>(wrapped: wrapped?.last { $0.id == id }) }
    set { wrapped?[id: id] = newValue }
  }
}

// These subscripts are disfavored, so that a program's own `subscript(id:)` takes precedence.
extension Array where Element: Identifiable {
  /// The item with an ID. Assigning replaces or appends the item, and assigning nil removes it.
  @_disfavoredOverload
  public subscript(id id: Element.ID) -> Element? {
    get { last { $0.id == id } }
    set {
      let place = lastIndex { $0.id == id }.map { $0..<$0 + 1 } ?? endIndex..<endIndex
      replaceSubrange(place, with: newValue.map { [$0] } ?? [])
    }
  }
}

extension MutableCollection where Self: BidirectionalCollection, Element: Identifiable {
  /// The item with an ID, for a key path to one of its texts.
  @_disfavoredOverload
  public subscript(id id: Element.ID) -> RemovableItem<Element> {
    get { RemovableItem(wrapped: last { $0.id == id }) }
    set { if let item = newValue.wrapped, let index = lastIndex(where: { $0.id == id }) { self[index] = item } }
  }
}

extension Dictionary {
  /// The value of a key, for a key path to one of its texts.
  @_disfavoredOverload
  public subscript(id key: Key) -> RemovableItem<Value> {
    get { RemovableItem(wrapped: self[key]) }
    set { if let value = newValue.wrapped { self[key] = value } }
  }
}
