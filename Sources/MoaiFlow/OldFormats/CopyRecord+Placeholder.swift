extension CopyRecord {
  /// Whether the record has no copy behind it, so that a full sync must not wait for one.
  ///
  /// Journals of 0.8.0 and earlier can have such records, on stream 0. They expire like any idle copy.
  var isPlaceholder: Bool { stream == 0 }
}
