#!/usr/bin/env bash
# bash scripts/build-release.sh COMMIT DIRECTORY
# Builds a release from 1.0.0 on for the upgrade tests, with the packages of its own lock file and its own patches to
# LMDB. The program is DIRECTORY/dist/cli/main.js. To save time, the server is not optimized, type-checked
# or bundled.
set -euo pipefail
[[ $# == 2 ]] || { echo "usage: bash scripts/build-release.sh COMMIT DIRECTORY" >&2; exit 2; }
root=$(realpath "$(dirname "$0")/..")
mkdir -p "$2" && cd "$2"
# A release has either lua/ or, from 2.0.0 on, the workspace client/, whose build the server imports. Later ones
# also have the workspace shared/.
libraries=$(git -C "$root" ls-tree --name-only "$1" client lua shared)
git -C "$root" archive "$1" package.json package-lock.json tsconfig.json native scripts/install src $libraries | tar x
install_packages() { npm ci --ignore-scripts --prefer-offline --no-audit --no-fund "$@"; }
if [[ -d client ]]; then
  install_packages --workspace client
  for workspace in shared client; do
    [[ ! -d $workspace ]] || npm run build --workspace "$workspace"
  done
fi
install_packages --omit=dev

CFLAGS='-O0 -fno-lto -w' CXXFLAGS='-O0 -fno-lto -w' node --input-type=module --eval "
  import { addonTarget, lmdbTarget } from './scripts/install/native.mjs'
  import { withBuildTools } from './scripts/install/npm-packages.mjs'
  await withBuildTools([...addonTarget.tools, ...lmdbTarget.tools], async () => {
    await addonTarget.build()
    await lmdbTarget.build()
  })"
"$root/node_modules/.bin/esbuild" 'src/**/*.ts' --outbase=src --outdir=dist --format=esm --target=node26 --log-level=warning
