#!/bin/sh
# Installs Mistral's Vibe, a real ACP agent, into the virtual environment .build-acp-agent. It needs Python 3.12, which
# micromamba provides if the system has none. Without either, the tests report that they are skipped.
set -eu
cd "$(dirname "$0")/.."
folder=.build-acp-agent
package=mistral-vibe==3.0.3

[ "$(uname)" = Linux ] || exit 0
[ "$(cat $folder/ready 2>/dev/null)" != $package ] || exit 0
echo "installing $package into $folder"
if python3 -c 'import sys; sys.exit(sys.version_info < (3, 12))'; then
  python3 -m venv --clear $folder
elif command -v micromamba >/dev/null; then
  rm -rf $folder
  micromamba create --quiet --yes --prefix "$PWD/$folder" --channel conda-forge python=3.12 pip
else
  echo "skipped: $package needs Python 3.12 or micromamba" >&2
  exit 0
fi
install="$folder/bin/python -m pip install --quiet --disable-pip-version-check --no-deps"
$install $package
# Vibe pins every dependency. Any version of certifi will do, because the tests use no TLS.
sed -n 's/^Requires-Dist: //p' $folder/lib/python*/site-packages/mistral_vibe-*.dist-info/METADATA |
  sed 's/^certifi==.*/certifi/' | sort -u >$folder/requirements.txt
$install --requirement $folder/requirements.txt
echo $package >$folder/ready
