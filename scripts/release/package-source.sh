#!/usr/bin/env bash
# bash package-source.sh PACKAGE DIRECTORY
# Unpacks the source package of the installed PACKAGE as DIRECTORY/source, so that both architectures get one
# version with the same patches. apt keeps its state in DIRECTORY, needs no root, and checks the archive's signatures.
set -euo pipefail
shopt -s nullglob
cd "$2"
package=$(dpkg-query --show --showformat '${source:Package}=${source:Version}' "$1")

mkdir -p parts lists/partial cache/archives/partial
for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
  [[ -f $file ]] || continue
  grep -qE '^(deb|URIs:) .*(debian|ubuntu|mirror\+file)' "$file" || continue
  sed -e 's/^deb /deb-src /' -e 's/^Types:.*/Types: deb-src/' "$file" >"parts/${file##*/}"
done
options=(-o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$PWD/parts" -o Dir::State::lists="$PWD/lists"
  -o Dir::Cache="$PWD/cache" -o APT::Sandbox::User="$(id -un)")
# One unreachable source fails the update, but need not fail the download.
apt-get "${options[@]}" update || true
apt-get "${options[@]}" source --download-only "$package"
dpkg-source --extract ./*.dsc source
