#!/usr/bin/env bash
# bash scripts/build-release.sh COMMIT DIRECTORY
# Builds an earlier release quickly, for the rolling upgrade test: the addon without optimization, and TypeScript
# without a check or a bundle. Its program is DIRECTORY/dist/cli/main.js. It uses this checkout's packages and LMDB.
set -euo pipefail
[[ $# == 2 ]] || { echo "usage: bash scripts/build-release.sh COMMIT DIRECTORY" >&2; exit 2; }
root=$(realpath "$(dirname "$0")/..")
mkdir -p "$2" && cd "$2"
git -C "$root" archive "$1" package.json tsconfig.json lua native src | tar x
ln -s "$root/node_modules" .

# Without local headers node-gyp downloads them.
prefix=$(node -p 'path.join(process.execPath, "../..")')
[[ ! -e $prefix/include/node/node_api.h ]] || export npm_config_nodedir=$prefix
CXXFLAGS='-O0 -fno-lto -w' node_modules/.bin/node-gyp configure build --directory=native --jobs=max
ln -s "$root/native/build/lmdb" native/build
node_modules/.bin/esbuild 'src/**/*.ts' --outbase=src --outdir=dist --format=esm --target=node20 --log-level=warning
