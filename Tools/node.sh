#!/bin/sh
# Prints the folder that holds Node 20 or later, for the TypeScript client's tests. If the system has no such Node with
# npm, micromamba installs one from conda-forge into .build-node. Fails with a message if that is not possible.
set -eu
cd "$(dirname "$0")/.."
folder=$PWD/.build-node

is_recent() { "$1" -e 'process.exit(Number(parseInt(process.versions.node) < 20))' 2>/dev/null; }

if is_recent node && command -v npm >/dev/null; then
  dirname "$(command -v node)"
elif [ -f "$folder/ready" ]; then
  echo "$folder/bin"
elif command -v micromamba >/dev/null; then
  echo "installing Node into .build-node" >&2
  rm -rf "$folder"
  # The oldest version that the client supports.
  micromamba create --quiet --yes --prefix "$folder" --channel conda-forge 'nodejs=20' >&2
  touch "$folder/ready"
  echo "$folder/bin"
elif is_recent node && Tools/apt-install.sh npm >/dev/null 2>&1 </dev/null; then
  dirname "$(command -v node)"
else
  echo "Node 20 or later with npm is missing; install it, or install micromamba" >&2
  exit 1
fi
