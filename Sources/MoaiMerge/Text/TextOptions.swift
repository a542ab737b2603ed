/// How one text merges.
struct TextOptions {
  /// The knowledge that can make a result certain although git would not give it.
  enum Trust {
    /// None, because the text's name has an unknown extension.
    case lines
    case format
    /// The rule ``MergeRule/text`` or git's attribute `merge=union`.
    case intent
  }

  var format: DocumentFormat
  var trust = Trust.format
  var sameChange = DocumentMerge.SameChange.standard
  /// See ``Merger/countsRepeats``.
  var countsRepeats = false
  /// See ``Merger/isRewind``.
  var isRewind = false
  /// Set by the rule ``MergeRule/lines``.
  var refusesGuesses = false
  /// For version control. A lawful ``PlainMerge`` then has no guesses, not even under a renamed parent.
  var acceptsPlainMerge = false
  var budget = MergeBudget()

  /// Whether only the ``PlainMerge`` is certain.
  var hasOnlyLines: Bool { trust == .lines || trust == .format && (format == .code || format == .json) }
}
