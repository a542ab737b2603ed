#!/bin/sh
# Writes a Swift file that has the text of each FILE under its name. The EmbedDashboard plugin runs this script.
#
# usage: embed-dashboard.sh OUTPUT FILE...
set -eu
output=$1
shift
{
  printf 'extension PageFile {\n  static let texts: [String: String] = [\n'
  for file in "$@"; do
    printf '"%s": ########"""\n' "${file##*/}"
    cat "$file"
    printf '\n"""########,\n'
  done
  printf '  ]\n}\n'
} >"$output"
