import HeapModule

/// Ready tasks in the order in which they became ready.
///
/// Tasks with the same files wait behind the first of them. A claim that finds those files reserved therefore skips all
/// of these tasks in one step.
struct ReadyLine: Sendable {
  /// The first task with these files.
  struct Head: Comparable, Sendable {
    let place: ReadyQueue.Place
    let files: [FilePattern]

    static func < (left: Self, right: Self) -> Bool { left.place < right.place }
  }

  private var places: [[FilePattern]: Heap<ReadyQueue.Place>] = [:]
  /// Has the first of each heap in ``places``. Outdated heads are dropped when they reach the front.
  private var heads = Heap<Head>()

  var isEmpty: Bool { places.isEmpty }

  mutating func insert(_ place: ReadyQueue.Place, _ files: [FilePattern]) {
    places[files, default: []].insert(place)
    if places[files]?.min == place { heads.insert(Head(place: place, files: files)) }
  }

  mutating func remove(_ task: TaskID, _ files: [FilePattern]) {
    guard let old = places[files] else { return }
    places[files] = Heap(old.unordered.filter { $0.task != task })
    if old.min?.task == task { promoteNext(with: files) }
  }

  /// The first task that is still ready. The tasks before it are dropped.
  mutating func first(where isReady: (ReadyQueue.Place, [FilePattern]) -> Bool) -> Head? {
    while let head = heads.min {
      if places[head.files]?.min != head.place {
        heads.removeMin()
      } else if isReady(head.place, head.files) {
        return head
      } else {
        removeFirst()
      }
    }
    return nil
  }

  /// Removes the task that ``first(where:)`` has just returned.
  mutating func removeFirst() {
    let files = heads.removeMin().files
    places[files]?.removeMin()
    promoteNext(with: files)
  }

  /// Hides that task, and all others with its files, until ``restore(_:)``.
  mutating func skipFirst() { heads.removeMin() }

  mutating func restore(_ head: Head) { heads.insert(head) }

  private mutating func promoteNext(with files: [FilePattern]) {
    guard let next = places[files]?.min else { return places[files] = nil }
    heads.insert(Head(place: next, files: files))
  }
}
