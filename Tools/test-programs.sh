#!/bin/sh
# Gives the tests real programs to run with: nginx, caddy, sqlite3 and nats-server. What is on the PATH is used as it is. What is missing is
# unpacked from the packages of Debian or Ubuntu into .build-tools/, as any user: nothing is installed, and no service is started.
#
# nats-server comes from Debian's testing suite, on Ubuntu too: stable systems have versions on which hubs do not start. Its package needs
# nothing but glibc 2.34.
#
# A test looks for a program on the PATH first, then in .build-tools/bin, and skips with a reason where it is in neither. A configuration
# of nginx names its own pid file, logs and *_temp_path, as the folders that Debian's package makes for them may not be there.
#
# Says nothing when all are there. One that cannot be had is said, and is no failure.
set -eu
cd "$(dirname "$0")/.."
tools=$PWD/.build-tools

# Whether the one on the PATH is as new as docs/operate/Cluster.md asks.
new_nats_server() {
  found=$(nats-server --version 2>/dev/null | sed 's/.*v//')
  [ "$(printf '%s\n' 2.15.1 "${found:-0}" | sort -V | head -n 1)" = 2.15.1 ]
}

missing=
new_nats_server || [ -x "$tools/bin/nats-server" ] || missing=nats-server
for program in nginx caddy sqlite3; do
  if command -v "$program" >/dev/null 2>&1 || [ -x "$tools/bin/$program" ]; then
    continue
  elif [ -x "/usr/sbin/$program" ]; then
    # Where Debian keeps nginx, which only root has on the PATH.
    mkdir -p "$tools/bin"
    ln -sf "/usr/sbin/$program" "$tools/bin/$program"
  else
    missing="$missing $program"
  fi
done
[ -n "$missing" ] || exit 0

cannot_be_had() {
  echo "*** $1 cannot be had here ($2): the tests that need it will be SKIPPED ***" >&2
}

if ! command -v apt-get >/dev/null 2>&1 || ! command -v dpkg >/dev/null 2>&1; then
  for program in $missing; do
    cannot_be_had "$program" "there is no apt-get; install it by hand"
  done
  exit 0
fi

# Lists and packages of its own, so that neither root nor a recent `apt-get update` is needed, and the machine's are left alone.
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch/lists/partial" "$scratch/archives/partial" "$tools/bin"
apt() {
  apt-get -qq -o Dir::State::Lists="$scratch/lists" -o Dir::Cache="$scratch" -o Dir::Cache::Archives="$scratch/archives" \
    -o APT::Sandbox::User="$(id -un)" -o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20 -o Acquire::Retries=2 \
    -o Debug::NoLocking=1 "$@" </dev/null
}
echo "unpacking" $missing "into .build-tools"
apt update >"$scratch/log" 2>&1 || true

# The same for Debian's testing suite. Ubuntu has the keys of Debian in a package.
testing() {
  apt -o Dir::Etc::SourceList="$scratch/testing.list" -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$scratch/testing" \
    -o Acquire::Languages=none "$@"
}
fetch_from_testing() {
  keys=/usr/share/keyrings/debian-archive-keyring.gpg
  if [ ! -f "$keys" ]; then
    apt download debian-archive-keyring && dpkg -x debian-archive-keyring_*.deb "$scratch/keys" && rm debian-archive-keyring_*.deb
    keys=$scratch/keys$keys
  fi
  mkdir -p "$scratch/testing/partial"
  echo "deb [signed-by=$keys] http://deb.debian.org/debian testing main" >"$scratch/testing.list"
  testing update && testing download "$1"
}

# fetch PROGRAM: the package of that name, and what it needs that is not installed, into the folder where this is called.
fetch() {
  if [ "$1" = nats-server ]; then
    fetch_from_testing "$1"
    return
  fi
  packages=$(apt install --simulate --no-install-recommends "$1" | sed -n 's/^Inst \([^ ]*\).*/\1/p')
  [ -n "$packages" ] || return 1
  # shellcheck disable=SC2086 # a list of names
  apt download $packages
}

# unpack PROGRAM: what `fetch` gets; then a script in .build-tools/bin that starts it.
unpack() {
  mkdir "$scratch/$1"
  (cd "$scratch/$1" && fetch "$1") >"$scratch/log" 2>&1 || return 1
  rm -rf "${tools:?}/$1"
  for package in "$scratch/$1"/*.deb; do
    dpkg -x "$package" "$tools/$1" 2>"$scratch/log" || return 1
  done
  found=$(cd "$tools/$1" && find . -type f -name "$1" -perm -u+x -path '*bin/*' | head -n 1)
  [ -n "$found" ] || { echo "there is no such program in its package" >"$scratch/log"; return 1; }
  libraries=$(cd "$tools/$1" && find . -name '*.so*' -exec dirname {} + | sort -u | sed 's/^\./$here/' | paste -sd: -)
  {
    echo '#!/bin/sh'
    echo "here=\$(dirname \"\$(dirname \"\$(readlink -f \"\$0\")\")\")/$1"
    [ -z "$libraries" ] || echo "export LD_LIBRARY_PATH=\"$libraries\${LD_LIBRARY_PATH:+:\$LD_LIBRARY_PATH}\""
    # In the place of this script, so that whoever started it can end it by its id.
    echo "exec \"\$here/${found#./}\" \"\$@\""
  } >"$scratch/start"
  chmod 755 "$scratch/start"
  mv "$scratch/start" "$tools/bin/$1"
  case $1 in nginx) ask=-v ;; caddy) ask=version ;; *) ask=--version ;; esac
  "$tools/bin/$1" "$ask" >"$scratch/log" 2>&1 || { rm "$tools/bin/$1"; return 1; }
}

for program in $missing; do
  unpack "$program" || cannot_be_had "$program" "$(grep -v '^W:' "$scratch/log" | tail -n 1)"
done
