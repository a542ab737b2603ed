import Foundation
import GRDBSQLite
import Synchronization

/// Zeroes the unallocated space of each b-tree page on its way from the WAL into the database.
///
/// `secure_delete` zeroes a row where it is. But when SQLite balances a tree, it leaves copies of the moved rows between
/// a page's cell pointers and its cells, and only a `VACUUM` of the whole file would remove those. SQLite never reads
/// that space ("Database File Format", section 1.6, on sqlite.org).
enum PageScrubber {
  /// An overflow or freelist page starts with a page number. Below 2²⁵ pages, that cannot look like a b-tree's page
  /// type. Half of it leaves room for the pages that are still in the WAL. Larger files are written as they are.
  private static let pageLimit: Int64 = 1 << 24

  /// For the address of each of SQLite's method tables, that of two tables: the replacement, then a copy of the original.
  /// They are never freed.
  private static let tables = Mutex<[UInt: UInt]>([:])

  /// Replaces the write method of a connection's database file. The file must not use `auto_vacuum`, whose pointer maps
  /// can look like b-tree pages.
  static func install(in file: UnsafeMutablePointer<sqlite3_file>) {
    guard let original = file.pointee.pMethods else { return }
    let key = UInt(bitPattern: original)
    let address = tables.withLock { tables in
      if let known = tables[key] { return known }
      let pair = UnsafeMutablePointer<sqlite3_io_methods>.allocate(capacity: 2)
      pair.initialize(repeating: original.pointee, count: 2)
      pair[0].xWrite = { PageScrubber.write(to: $0, bytes: $1, count: $2, offset: $3) }
      tables[key] = UInt(bitPattern: pair)
      return UInt(bitPattern: pair)
    }
    file.pointee.pMethods = UnsafePointer(bitPattern: address)
  }

  private static func write(
    to file: UnsafeMutablePointer<sqlite3_file>?, bytes: UnsafeRawPointer?, count: CInt, offset: sqlite3_int64
  ) -> CInt {
    guard let original = file?.pointee.pMethods?[1], let write = original.xWrite else { return SQLITE_IOERR }
    let page = UnsafeRawBufferPointer(start: bytes, count: Int(count))
    var size: sqlite3_int64 = 0
    // The first page has only the schema.
    guard offset > 0, let gap = unallocatedSpace(of: page), original.xFileSize?(file, &size) == SQLITE_OK,
      size / Int64(count) < pageLimit
    else { return write(file, bytes, count, offset) }
    return withUnsafeTemporaryAllocation(byteCount: page.count, alignment: 8) { copy in
      copy.copyMemory(from: page)
      UnsafeMutableRawBufferPointer(rebasing: copy[gap]).initializeMemory(as: UInt8.self, repeating: 0)
      return write(file, copy.baseAddress, count, offset)
    }
  }

  /// Scrubs the pages that another program has moved from the WAL into the database. It reads the whole file.
  ///
  /// Scrubbing changes no byte that SQLite reads, so it is safe beside readers and under a power failure.
  ///
  /// - Parameter isIntact: asked before the first write. In a damaged page, live cells can look unallocated.
  /// - Returns: false if some pages may still have old content.
  static func scrubAllPages(of file: SQLiteFile, pageSize: Int, isIntact: () -> Bool) -> Bool {
    guard let size = file.size else { return false }
    guard size / Int64(pageSize) < pageLimit else { return true }
    var hasWritten = false
    let chunkSize = pageSize * 256
    for start in stride(from: Int64(pageSize), to: size, by: chunkSize) {
      guard let chunk = file.read(chunkSize, at: start) else { return false }
      for offset in stride(from: 0, through: chunk.count - pageSize, by: pageSize) {
        let page = chunk[offset..<offset + pageSize]
        guard page.withUnsafeBytes(hasOldContent) else { continue }
        guard hasWritten || isIntact(), file.write(page, at: start + Int64(offset)) == SQLITE_OK else { return false }
        hasWritten = true
      }
    }
    return !hasWritten || file.sync() == SQLITE_OK
  }

  private static func hasOldContent(_ page: UnsafeRawBufferPointer) -> Bool {
    guard let gap = unallocatedSpace(of: page), let start = page.baseAddress?.advanced(by: gap.lowerBound) else {
      return false
    }
    // All bytes are zero if the first is, and each equals the next.
    return page[gap.lowerBound] != 0 || memcmp(start, start + 1, gap.count - 1) != 0
  }

  /// Nil if this is not a b-tree page, or if it is full.
  static func unallocatedSpace(of page: UnsafeRawBufferPointer) -> Range<Int>? {
    guard page.count >= 512 else { return nil }
    let headerSize: Int
    switch page[0] {
    case 2, 5: headerSize = 12
    case 10, 13: headerSize = 8
    default: return nil
    }
    func number(at offset: Int) -> Int { Int(page[offset]) << 8 | Int(page[offset + 1]) }
    let endOfPointers = headerSize + 2 * number(at: 3)
    // Zero stands for 65,536, in an empty page of that size.
    let startOfCells = number(at: 5) == 0 ? 65_536 : number(at: 5)
    return endOfPointers < startOfCells && startOfCells <= page.count ? endOfPointers..<startOfCells : nil
  }
}
