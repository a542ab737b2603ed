#!/bin/sh
# Creates the virtual environment .build-python from Tools/requirements.txt, and recreates it when that file or Python
# changes. Installs python3-venv with apt if it is missing. Prints nothing if the environment is current.
set -eu
cd "$(dirname "$0")/.."
folder=.build-python
fail() {
  echo "error: $1" >&2
  exit 1
}
can_make() { "$python" -c 'import ensurepip, venv' >/dev/null 2>&1; }
is_recent() { "$python" -c 'import sys; sys.exit(sys.version_info < (3, 10))'; }
# A distribution optimizes its Python with profiles. One that pyenv builds by default needs about 40 % more time.
python=/usr/bin/python3
can_make && is_recent || python=python3
can_make || Tools/apt-install.sh python3 python3-venv
can_make || fail "$(command -v python3) cannot make virtual environments; install its module venv"
is_recent || fail "this is $(python3 --version); install Python 3.10 or later"
wanted=$("$python" -c 'import sys; print(sys.version)' | cat - Tools/requirements.txt)
if [ "$wanted" != "$(cat $folder/ready 2>/dev/null)" ]; then
  echo "installing Tools/requirements.txt into $folder"
  "$python" -m venv --clear $folder
  # The tests put this folder on PATH, because a version manager's shim can take 0.2 s for each start of `python3`.
  mkdir $folder/base
  ln -s "$("$python" -c 'import sys; print(sys.executable)')" $folder/base/python3
  $folder/bin/pip install --quiet --disable-pip-version-check --requirement Tools/requirements.txt ||
    fail "pip could not install Tools/requirements.txt"
  printf '%s\n' "$wanted" >$folder/ready
fi
