#!/usr/bin/env bash
# bash scripts/smoke.sh [directory with a node binary]
# Builds the addon and the program with that Node in a temporary copy, and runs the smoke tests on the result.
# Uses the checkout's node_modules and leaves its build alone. The last line counts steps: 'N passed, N failed'.
set -uo pipefail
if [[ $# -gt 0 ]]; then
  [[ -x $1/node ]] || { echo "smoke: there is no node in $1"; echo "0 passed, 1 failed"; exit 1; }
  PATH=$(realpath "$1"):$PATH
fi
root=$(realpath "$(dirname "$0")/..")
copy=$(mktemp -d) || exit 1
trap 'rm -rf "$copy"' EXIT
cd "$root" && cp -r --parents package.json tsconfig*.json client console scripts src test native/{binding.gyp,src} "$copy" || exit 1
cd "$copy" && ln -s "$root/node_modules" . || exit 1

# LMDB's build does not depend on the Node version.
[[ ! -d $root/native/build/lmdb ]] || { mkdir native/build && cp -r "$root/native/build/lmdb" native/build; } || exit 1
# The install keeps this program only if the same Node has built it from the same sources.
[[ ! -d $root/dist ]] || cp -r "$root/dist" . || exit 1
# The headers of this Node are what is tested, and optimizing would take most of the time.
export MILLRACE_WERROR=1 CXXFLAGS='-O0 -fno-lto'

passed=0 failed=0
step() {
  if node "$@" >step.log 2>&1; then
    passed=$((passed + 1))
    echo "ok ${*: -1} on Node $(node --version)"
  else
    failed=$((failed + 1))
    cat step.log
    return 1
  fi
}

tests=(test/{server/{smoke,millrace,cli/inspector-signal},unit/runtime/tuning}.test.ts)
# The next tests rely on limits and async hooks that differ between Node releases.
tests+=(test/{unit/{base/allocation,native/memory-room},fault/out-of-memory,project/scripts/compile-tests}.test.ts)
step scripts/install.mjs && for test in "${tests[@]}"; do
  TAP_TIMEOUT=300 step --import tsx "$test"
done
echo "$passed passed, $failed failed"
[[ $failed == 0 ]]
