#!/bin/sh
# Installs the clients that Tools/coding-agents.txt lists into the virtual environment .build-coding-agents, and reinstalls them when
# that file changes. The tests use only the binaries in these packages, so their Python dependencies are left out.
set -eu
cd "$(dirname "$0")/.."
folder=.build-coding-agents

# The tests need Linux namespaces. Elsewhere they report that they are skipped.
[ "$(uname)" = Linux ] || exit 0
! cmp -s Tools/coding-agents.txt $folder/ready || exit 0
echo "installing Tools/coding-agents.txt into $folder"
python3 -m venv --clear $folder
$folder/bin/pip install --quiet --disable-pip-version-check --no-deps --requirement Tools/coding-agents.txt || {
  echo "error: pip could not install Tools/coding-agents.txt" >&2
  exit 1
}
cp Tools/coding-agents.txt $folder/ready
