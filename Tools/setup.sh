#!/bin/sh
# Makes sure that the package can be built: a Swift compiler that is new enough, and the SQLite and zlib libraries.
# Installs a library only if it is missing. Says nothing when all is well.
set -eu

fail() {
  echo "error: $1" >&2
  exit 1
}

command -v swift >/dev/null 2>&1 || fail "swift was not found; install Swift 6.2 or later from https://www.swift.org/install"
version=$(swift --version 2>/dev/null </dev/null | sed -n 's/.*Swift version \([0-9]*\)\.\([0-9]*\).*/\1 \2/p' | head -n 1)
[ -n "$version" ] || fail "swift does not run; 'swift --version' should print its version"
set -- $version
if [ "$1" -lt 6 ] || { [ "$1" -eq 6 ] && [ "$2" -lt 2 ]; }; then
  fail "this is Swift $1.$2; install Swift 6.2 or later from https://www.swift.org/install"
fi

# macOS: the SDK has SQLite. (Not run on macOS yet.)
if [ "$(uname -s)" = Darwin ]; then
  [ -f "$(xcrun --show-sdk-path 2>/dev/null)/usr/include/sqlite3.h" ] && exit 0
  command -v brew >/dev/null 2>&1 || fail "the macOS SDK was not found; run: xcode-select --install"
  brew install sqlite </dev/null || fail "brew install sqlite failed; run: xcode-select --install"
  exit 0
fi

compiler=
for candidate in clang cc gcc; do
  if command -v "$candidate" >/dev/null 2>&1; then
    compiler=$candidate
    break
  fi
done
[ -n "$compiler" ] || fail "no C compiler (clang, cc or gcc) was found; Swift needs one to link"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# links HEADER LIBRARY: whether a program can use both.
links() {
  printf '#include <%s.h>\nint main(void) { return 0; }\n' "$1" >"$scratch/probe.c"
  "$compiler" "$scratch/probe.c" "-l$2" -o "$scratch/probe" >/dev/null 2>&1
}

# require HEADER LIBRARY DEBIAN-PACKAGE
require() {
  links "$1" "$2" && return
  command -v apt-get >/dev/null 2>&1 || fail "$1.h or its library is missing; install your system's equivalent of $3"
  "$(dirname "$0")/apt-install.sh" "$3"
  links "$1" "$2" || fail "$3 was installed, but $compiler still cannot use <$1.h> with -l$2"
}

require sqlite3 sqlite3 libsqlite3-dev
require zlib z zlib1g-dev
