#!/bin/bash
# suite.sh PORT [unit/file ...]: run the Tcl suite of Redis 7.0.15, in its external-server mode, against
# the server that listens on 127.0.0.1:PORT. Prints a line for each file and a total:
#   unit/type/stream ok 63 err 0 ignore 8 peer 63/63 sec 9
# ok, err, ignore: what the suite itself counted. peer M/N: of the N tests of that file that pass on
# redis-server 7.0.15, M passed here, by test name (N is the recorded baseline, redis-7.0.15.names).
# Exit: 0 when M >= SUITE_MIN % of N over the files asked for; 1 below it; 2 when it could not run.
#
# suite.sh spawn:LAUNCHER [unit/file ...]: the same, but the suite starts its own servers, as upstream's does:
# LAUNCHER CONFIG-FILE [--option value ...], in the place of redis-server. It gets a redis.conf; its standard output
# must have a line with ' PID: <its pid>' (so it must exec the server) and one with 'Ready to accept'. This
# runs the tests too that external mode leaves out: authentication, ACL, INFO, limits, memory policies,
# persistence, DEBUG (baseline redis-7.0.15.spawn.names).
#
# suite.sh fetch: only get the suite.
#
# The suite is not kept here: it is Debian 12's source package of redis 7.0.15 (BSD), fetched once with
# apt-get source and run unmodified. On another system, unpack that package as SUITE_HOME/src.
#   SUITE_HOME      cache of the source          (~/.cache/millrace/redis-suite)
#   SUITE_TAGS      --tags                       (-needs:debug; in spawn mode none)
#   SUITE_ARGS      more words for runtest       (e.g. "--singledb", "--ignore-encoding")
#   SUITE_FILE_S    wall limit for one run of one file, seconds                       (400)
#   SUITE_STALL_S   no test starts or ends for so long: the one in progress hangs     (120)
#   SUITE_TRIES     runs of one file at most; each rerun skips the test that hung   (5)
#   SUITE_OUT       folder for the logs, missed.txt and passed.txt   (a new one under /tmp; named last, on stderr)
#   SUITE_MIN       percentage of the baseline for exit 0            (100)
#   SUITE_BASELINE  file of the baseline         (beside this script)
#   SUITE_RECORD    file to write the names that passed to, in the baseline's form
#   SUITE_BASEPORT  first local port that the suite may use: 40 around it, or 80 from it in spawn mode   (7391; 7310)
set -u
lib=$(cd "$(dirname "$0")" && pwd)
port=${1:-}; shift
spawn=
case $port in
  fetch) ;;
  spawn:?*) spawn=$(command -v "${port#spawn:}") && spawn=$(realpath -s "$spawn") || { echo "suite.sh: no launcher ${port#spawn:}" >&2; exit 2; } ;;
  *) [[ $port =~ ^[0-9]+$ ]] || { echo "usage: suite.sh fetch|PORT|spawn:LAUNCHER [unit/file ...]" >&2; exit 2; } ;;
esac
home=$(realpath -m "${SUITE_HOME:-${XDG_CACHE_HOME:-$HOME/.cache}/millrace/redis-suite}")
tags=${SUITE_TAGS--needs:debug} file_s=${SUITE_FILE_S:-400}
stall_s=${SUITE_STALL_S:-120} tries=${SUITE_TRIES:-5} base=${SUITE_BASELINE:-$lib/redis-7.0.15.names}
min=${SUITE_MIN:-100} baseport=${SUITE_BASEPORT:-7391}
[[ -z $spawn ]] || { tags=${SUITE_TAGS-} base=${SUITE_BASELINE:-$lib/redis-7.0.15.spawn.names} baseport=${SUITE_BASEPORT:-7310}; }
export TERM=dumb
all="unit/type/stream unit/type/stream-cgroups unit/type/hash unit/type/zset unit/type/set unit/type/string
unit/type/list unit/type/list-2 unit/type/list-3 unit/type/incr unit/expire unit/scan unit/keyspace unit/multi
unit/scripting unit/functions unit/pubsub unit/protocol unit/auth unit/acl unit/acl-v2 unit/info
unit/info-command unit/introspection unit/introspection-2 unit/querybuf unit/obuf-limits unit/maxmemory unit/dump
unit/sort unit/bitops unit/bitfield unit/hyperloglog unit/geo unit/limits unit/quit unit/tracking unit/other
unit/slowlog unit/latency-monitor unit/lazyfree unit/pause"
(($#)) || set -- $all

command -v tclsh >/dev/null || { echo "suite.sh: install tcl" >&2; exit 2; }

# the source package, by a private apt state: the machine's own apt settings stay as they are
fetch() {
  local a=$home/apt v
  mkdir -p "$a/lists/partial" "$a/cache/archives/partial" && cd "$home" || return 1
  # the machine's own Debian sources, asked for source packages
  local f; rm -rf "$a/parts"; mkdir -p "$a/parts"; : >"$a/src.list"
  for f in /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do
    [[ -f $f ]] && sed -n 's/^deb /deb-src /p' "$f" | grep -i debian >>"$a/src.list"
  done
  for f in /etc/apt/sources.list.d/*.sources; do
    [[ -f $f ]] && grep -qi 'URIs:.*debian' "$f" && sed 's/^Types:.*/Types: deb-src/' "$f" >"$a/parts/${f##*/}"
  done
  local o=(-o Dir::Etc::sourcelist="$a/src.list" -o Dir::Etc::sourceparts="$a/parts" -o Dir::State::lists="$a/lists"
    -o Dir::Cache="$a/cache" -o APT::Sandbox::User=root)
  apt-get "${o[@]}" update || return 1
  v=$(apt-cache "${o[@]}" showsrc redis | sed -n 's/^Version: \(5:7\.0\.15[-+~].*\)/\1/p' | sort -V | tail -1)
  [[ -n $v ]] || return 1
  apt-get "${o[@]}" source --download-only "redis=$v" || return 1
  rm -rf src.new
  # Upstream's tarball alone lacks the tests that came with Debian's security fixes.
  dpkg-source -x "redis_${v#*:}.dsc" src.new || return 1
  rm -rf src && mv src.new src
}
if [[ ! -f $home/src/tests/test_helper.tcl ]]; then
  mkdir -p "$home" && (fetch) >"$home/fetch.log" 2>&1 ||
    { echo "suite.sh: could not fetch the suite with apt-get and dpkg-source, see $home/fetch.log" >&2; exit 2; }
fi
[[ $port != fetch ]] || exit 0
out=${SUITE_OUT:-$(mktemp -d)}; mkdir -p "$out" || exit 2
out=$(cd "$out" && pwd)
src=$home/src
if [[ -n $spawn ]]; then # the suite starts src/redis-server: a tree of links with the launcher in that place
  src=$out/tree
  rm -rf "$src"; mkdir -p "$src/src" && cp -r "$home/src/tests" "$home/src/runtest" "$src/" && ln -s "$home/src/utils" "$src/utils" &&
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$spawn" >"$src/src/redis-server" && chmod +x "$src/src/redis-server" || exit 2
  for x in redis-cli redis-benchmark; do command -v $x >/dev/null && ln -s "$(command -v $x)" "$src/src/$x"; done
fi
for f; do
  [[ -f $src/tests/${f%.tcl}.tcl ]] || { echo "suite.sh: the suite has no file $f" >&2; exit 2; }
done

ping() { # one RESP PING, answered within 5 s, and not with -BUSY
  timeout 6 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$1" || exit 1; printf "*1\r\n\$4\r\nPING\r\n" >&3; IFS= read -r -t 5 l <&3; [[ $l == +* || $l == -NOAUTH* ]]' _ "$port" 2>/dev/null
}
alive() {
  local i
  [[ -z $spawn ]] || return 0
  for i in 1 2 3; do ping && return 0; sleep 0.5; done
  return 1
}
state() { [[ -n $spawn ]] || timeout 20 tclsh "$lib/suite.tcl" "$1" "$src" "$port" "$out/config" >>"$out/state.log" 2>&1; }

alive || { echo "suite.sh: nothing answers PING on port $port" >&2; exit 2; }
rm -f "$out"/*.log.* "$out"/{config,lines,missed.txt,passed.txt}
state save
if [[ -n $spawn ]]; then where=(--portcount 80); else where=(--host 127.0.0.1 --port "$port" --portcount 8); fi
for f; do
  f=${f%.tcl}; log=$out/${f//\//_}.log; skip=() n=0; : >"$log.skipped"
  SECONDS=0
  while ((n++ < tries)); do
    alive || break
    state restore
    (cd "$src" && exec timeout -k 5 "$file_s" ./runtest "${where[@]}" --baseport "$baseport" --clients 1 --durable \
      --timeout "$stall_s" --single "$f" --tags "$tags" ${SUITE_ARGS:-} "${skip[@]}") >"$log.$n" 2>&1 </dev/null
    stuck=$(sed -n 's/^sock[0-9a-f]* => (IN PROGRESS) //p' "$log.$n" | head -1)
    [[ -n $stuck ]] || break
    printf '%s\n' "$stuck" >>"$log.skipped"
    skip+=(--skiptest "$stuck")
  done
  [[ -e $log.1 ]] || : >"$log.1"
  tclsh "$lib/suite.tcl" count "$f" "$base" "$out" "$SECONDS" "${SUITE_RECORD:-}" "$log.skipped" "$log".[0-9]* 2>&1 | tee -a "$out/lines"
done
alive && state restore
awk -v min="$min" '{ok+=$3; err+=$5; ig+=$7; split($9,p,"/"); m+=p[1]; n+=p[2]; s+=$11}
  END {printf "total ok %d err %d ignore %d peer %d/%d sec %d\n", ok, err, ig, m, n, s; exit !(m*100 >= min*n)}' "$out/lines"
rc=$?
echo "logs: $out (missed.txt: what failed, hung or was not reached)" >&2
exit $rc
