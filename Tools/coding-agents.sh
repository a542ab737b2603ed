#!/bin/sh
# Installs the clients that Tools/coding-agents.txt lists into the virtual environment .build-coding-agents, and reinstalls them when
# that file changes. The tests use only the binaries in these packages, so their Python dependencies are left out.
set -eu
cd "$(dirname "$0")/.."
folder=.build-coding-agents

# The clients run only in Linux namespaces, but the tests of the session store import Claude's SDK on every system.
packages="--requirement Tools/coding-agents.txt"
[ "$(uname)" = Linux ] || packages=$(grep '^claude-agent-sdk' Tools/coding-agents.txt)
! cmp -s Tools/coding-agents.txt $folder/ready || exit 0
echo "installing Tools/coding-agents.txt into $folder"
python3 -m venv --clear $folder
$folder/bin/pip install --quiet --disable-pip-version-check --no-deps $packages || {
  echo "error: pip could not install Tools/coding-agents.txt" >&2
  exit 1
}
cp Tools/coding-agents.txt $folder/ready
