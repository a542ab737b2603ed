#!/bin/sh
# Gives the tests what they use of Debian's or Ubuntu's packages, where it is missing and can be installed without asking: a browser, what
# checks the form and the types of the page's sources, the client library of NATS, and tmux and iproute2 for the real coding agents. A
# machine that cannot have them is told which tests are skipped, and that is no failure. The TypeScript client also
# needs Node 20 or later, which Tools/node.sh provides.
set -eu
cd "$(dirname "$0")/.."

missing=
command -v chromium >/dev/null 2>&1 && command -v chromedriver >/dev/null 2>&1 || missing="chromium chromium-driver"
command -v clang-format >/dev/null 2>&1 || missing="$missing clang-format"
command -v tsc >/dev/null 2>&1 || missing="$missing node-typescript"
[ -d /usr/share/nodejs/react-dom/umd ] || missing="$missing node-react-dom"
command -v tmux >/dev/null 2>&1 || missing="$missing tmux"
command -v curl >/dev/null 2>&1 || missing="$missing curl"
command -v bwrap >/dev/null 2>&1 || missing="$missing bubblewrap"
command -v socat >/dev/null 2>&1 || missing="$missing socat"
command -v git-lfs >/dev/null 2>&1 || missing="$missing git-lfs"
command -v ssh-keygen >/dev/null 2>&1 || missing="$missing openssh-client"
command -v ps >/dev/null 2>&1 || missing="$missing procps"
PATH=$PATH:/usr/sbin:/sbin command -v ip >/dev/null 2>&1 || missing="$missing iproute2"
find /usr/lib /usr/local/lib /opt/homebrew/lib -name 'libnats.so*' -o -name 'libnats*.dylib' 2>/dev/null | grep -q . ||
  missing="$missing libnats-dev"
# One by one, because some systems do not have all.
for package in $missing; do
  Tools/apt-install.sh "$package" >/dev/null 2>&1 </dev/null ||
    echo "*** $package cannot be installed here: the tests that need it will be SKIPPED ***" >&2
done
Tools/node.sh >/dev/null || echo "*** the tests of the TypeScript client will be SKIPPED ***" >&2
