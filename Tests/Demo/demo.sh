#!/usr/bin/env bash
# `make demo`: starts three nodes, kills one leader and freezes another under load, measures the pauses and checks that nothing is lost.
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
binary=$(realpath -m "${BROKER_BINARY:-$root/.build/release/apus}")
file=README.md
cd "$root"
# APUS_* variables would reconfigure the nodes or point the clients at another cluster.
unset "${!APUS_@}"

apus() { "$binary" "$@"; }
fail() { echo "demo: $1" >&2; exit 1; }
heading() { if [ -t 1 ]; then printf '\n\033[1m== %s\033[0m\n' "$1"; else printf '\n== %s\n' "$1"; fi; }
# Prints a command line and runs it.
run() { printf '$ %s\n' "$1"; eval "$1"; }

# largest KEY JSON: prints the largest integer stored under KEY.
largest() {
  local rest=$2 result=-1
  while [[ $rest =~ \"$1\":\ ?([0-9]+)(.*) ]]; do
    result=$((BASH_REMATCH[1] > result ? BASH_REMATCH[1] : result))
    rest=${BASH_REMATCH[2]}
  done
  [ "$result" -ge 0 ] || fail "no $1 in: $2"
  echo "$result"
}

# wait_for DESCRIPTION COMMAND...: retries the command for up to 60 s, as long as the nodes are running.
wait_for() {
  local deadline=$((SECONDS + 60)) id
  until "${@:2}" >"$work/wait.log" 2>&1; do
    for id in "${!pids[@]}"; do kill -0 "${pids[id]}" 2>/dev/null || fail "node $id exited"; done
    [ "$SECONDS" -lt "$deadline" ] || fail "timed out waiting for $1"
    sleep 0.1
  done
}

# Picks six unused ports below the ephemeral range, where no outgoing connection takes one while its node is down.
choose_ports() {
  local sockets port hex
  sockets=$(cat /proc/net/tcp*)
  for ((port = 20000 + RANDOM % 10000; ${#ports[@]} < 6; port++)); do
    printf -v hex ':%04X ' "$port"
    [[ $sockets == *"$hex"* ]] || ports+=("$port")
  done
}

start_node() {
  : >"$work/node-$1.out"
  "$binary" start --data "$work/node-$1" --set node.id="$1" --set controller.listener.names=CONTROLLER \
    --set controller.quorum.voters="1@127.0.0.1:${ports[3]},2@127.0.0.1:${ports[4]},3@127.0.0.1:${ports[5]}" \
    --set listeners="PLAINTEXT://127.0.0.1:${ports[$1 - 1]},CONTROLLER://127.0.0.1:${ports[$1 + 2]}" \
    --set http.listener= --set default.replication.factor=3 --set min.insync.replicas=2 \
    >"$work/node-$1.out" 2>>"$work/node-$1.log" &
  pids[$1]=$!
}

wait_until_ready() {
  wait_for "node $1" test -s "$work/node-$1.out"
  cat "$work/node-$1.out"
}

current_leader() { largest leader "$(apus cluster leaders --topic file --brief --json)"; }
writer_is_active() { [ -n "$(apus consume "$1" --from-beginning --exit-at-end --count 1)" ]; }

# fail_leader SIGNAL TOPIC LINES: signals the file's leader while a writer writes to TOPIC, then sends LINES of the file.
# Sets `victim`, and `summary` to the results.
fail_leader() {
  local writer status report signalled_at failover_ms successor role=""
  run "apus topic create $2 --partitions 3"
  echo "\$ apus verify $2 --duration 5m --json &    # 1,000 numbered records per second, to one partition on each node"
  "$binary" verify "$2" --duration 5m --json >"$work/report.json" 2>"$work/writer.log" &
  writer=$!
  wait_for "the writer" writer_is_active "$2"
  sleep 1
  run "apus cluster leaders --topic $2"
  status=$(apus cluster status --json || true)
  victim=$(current_leader)
  [[ $status =~ \"quorum\":\{\"leader\":$victim, ]] && role=" (also the active controller)"
  [ "$1" != KILL ] || disown "${pids[victim]}"
  signalled_at=${EPOCHREALTIME//[!0-9]/}
  run "kill -$1 ${pids[victim]}    # node $victim, the file's leader"
  run "sed -n $3p $file | apus produce file"
  failover_ms=$(((${EPOCHREALTIME//[!0-9]/} - signalled_at) / 1000))
  sleep 1
  # On SIGTERM, `apus verify` stops writing and checks the log against what was acknowledged.
  kill -TERM "$writer"
  wait "$writer" || fail "apus verify failed: $(<"$work/report.json")"
  report=$(<"$work/report.json")
  echo "apus verify found every acknowledged record, once and in order."
  successor=$(current_leader)
  run "apus cluster explain file 0"
  summary="  Leader:    node $victim$role failed, node $successor took over
  Writer:    longest pause $(largest longestPauseMs "$report") ms; $(largest acknowledged "$report") records acknowledged, \
$(largest lost "$report") lost, $(largest duplicated "$report") duplicated, $(largest reordered "$report") reordered
  Failover:  $failover_ms ms until a new \`apus produce\` had sent its part of the file, including its startup"
}

show_healthy_cluster() {
  wait_for "a healthy cluster" apus cluster status --timeout 2s
  echo '$ apus cluster status'
  cat "$work/wait.log"
}

clean_up() {
  local status=$? pid
  {
    for pid in $(jobs -p); do kill -9 "$pid" || true; done
    wait
  } 2>/dev/null
  if [ "$status" -gt 0 ] && [ "$status" -lt 128 ]; then tail -n 15 "$work"/*.log >&2 || true; fi
  rm -rf "$work"
}

[ -x "$binary" ] || fail "$binary is missing: run \`make demo\`"
pids=() ports=()
# /tmp is often in memory, where syncs cost nothing and failover looks faster than it is.
work=$(mktemp -d "${DEMO_DIR:-/var/tmp}/apus-demo.XXXXXX")
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
filesystem=$(df --output=fstype "$work" | tail -n 1)

heading "Start three nodes"
echo "Data directory: $work ($filesystem)"
case $filesystem in tmpfs | ramfs) echo "Warning: this is in memory. For realistic times, set DEMO_DIR to a directory on a disk." ;; esac
choose_ports
for node in 1 2 3; do start_node "$node"; done
for node in 1 2 3; do wait_until_ready "$node"; done
run "export APUS_BOOTSTRAP=127.0.0.1:${ports[0]},127.0.0.1:${ports[1]},127.0.0.1:${ports[2]}"
wait_for "a healthy cluster" apus cluster status --timeout 2s

heading "Send the first third of a file: three replicas, acks=all, synced to disk"
line_count=$(wc -l <"$file")
third=$((line_count / 3))
run "apus topic create file --partitions 1"
run "head -n $third $file | apus produce file"

heading "A process crashes: kill the file's leader under load, and send the second third"
fail_leader KILL crash "$((third + 1)),$((2 * third))"
crash_summary=$summary

heading "Restart node $victim: it catches up and rejoins the ISR"
start_node "$victim"
wait_until_ready "$victim"
show_healthy_cluster

heading "A host is lost: freeze the file's leader, so that no connection closes, and send the rest"
fail_leader STOP freeze "$((2 * third + 1)),$line_count"

heading "Read the file back from the two remaining nodes"
run "apus consume file --from-beginning --exit-at-end | cmp - $file"
echo "The file is identical."

heading "Resume node $victim: it catches up and rejoins the ISR"
run "kill -CONT ${pids[victim]}"
show_healthy_cluster

heading "Stop the cluster"
kill -TERM "${pids[@]}"
for node in 1 2 3; do
  wait "${pids[node]}" || fail "node $node stopped with exit $?"
  echo "Node $node stopped with exit 0."
done

heading "Result"
cat <<TEXT
Crashed process (SIGKILL)
$crash_summary
Lost host (SIGSTOP), detected after broker.session.timeout.ms
$summary
All $line_count lines of the file came back as they were sent. Clients and timeouts had their default settings.

Next: \`make cluster\` starts three nodes and leaves them running. README.md shows what to try.
TEXT
