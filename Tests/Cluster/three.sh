#!/usr/bin/env bash
# Three brokers on this machine, each with a vote: `three.sh up` starts them and says how to use them, `three.sh down` stops them.
# Their data stays in ./apus-cluster. The tarball has this script as bin/apus-local-cluster.
set -euo pipefail

here=$(dirname "$(realpath "$0")")
if [ -e "$here/apus" ]; then
  apus=${APUS:-$here/apus} up_command="${0##*/} up" down_command="${0##*/} down"
else
  apus=${APUS:-${here%/*/*}/.build/release/apus} up_command="make cluster" down_command="make cluster-down"
fi
data=${CLUSTER_DATA:-$PWD/apus-cluster}
voters=1@127.0.0.1:9093,2@127.0.0.1:9095,3@127.0.0.1:9097
bootstrap=127.0.0.1:9092,127.0.0.1:9094,127.0.0.1:9096

# The process of a node, if it runs: a number from an earlier run may belong to somebody else by now.
running() {
  local pid
  pid=$(cat "$data/node-$1.pid" 2>/dev/null) && ps -ww -o args= -p "$pid" | grep -qF -- "--data $data/node-$1 " && echo "$pid"
}

start() {
  local client=$((9090 + 2 * $1)) registry=127.0.0.1:$((8080 + $1))
  if (: <>"/dev/tcp/${registry/://}") 2>/dev/null; then
    echo "${0##*/}: another program uses $registry, so node $1 serves no schema registry" >&2
    registry=
  fi
  nohup "$apus" start --data "$data/node-$1" --set node.id="$1" --set process.roles=broker,controller \
    --set controller.quorum.voters="$voters" --set controller.listener.names=CONTROLLER \
    --set listeners="PLAINTEXT://127.0.0.1:$client,CONTROLLER://127.0.0.1:$((client + 1))" \
    --set http.listener="127.0.0.1:$((9643 + $1))" --set default.replication.factor=3 --set min.insync.replicas=2 \
    --set schema.registry.listener="$registry" >"$data/node-$1.out" 2>>"$data/node-$1.log" </dev/null &
  echo $! >"$data/node-$1.pid"
}

up() {
  [ -x "$apus" ] || { echo "${0##*/}: $apus is missing: build it with \`make build\`" >&2; exit 1; }
  mkdir -p "$data"
  for node in 1 2 3; do running $node >/dev/null || start $node; done
  SECONDS=0
  while ((SECONDS < 60)); do
    # 1 is a cluster that answers and is not whole yet.
    if "$apus" cluster status --bootstrap "$bootstrap" --timeout 2s >"$data/status" 2>&1; then
      cat "$data/status"
      cat <<TEXT

Three nodes are running, with their data in $data. Try:
  export APUS_BOOTSTRAP=$bootstrap
  $apus topic create orders --replica-assignment 1:2:3,2:3:1,3:1:2
  $apus cluster leaders --topic orders
  $apus cluster leaders --watch &            # follow leader changes
  kill -9 \$(cat $data/node-1.pid)            # force a failover
  $apus cluster explain orders 0             # show each change and its cause
  $(printf %-42s "$up_command") # restart the killed node
Web console: http://127.0.0.1:9645/ (nodes 1 to 3 use ports 9644 to 9646)
Schema registry: http://127.0.0.1:8081 (nodes 1 to 3 use ports 8081 to 8083)
Logs: $data/node-*.log
Stop the cluster with \`$down_command\`.
TEXT
      return
    fi
    for node in 1 2 3; do
      running $node >/dev/null || { echo "${0##*/}: node $node exited. Last log lines:" >&2; tail -5 "$data/node-$node.log" >&2; exit 1; }
    done
    sleep 0.1
  done
  cat "$data/status" >&2
  echo "${0##*/}: the cluster is not healthy after 60 s" >&2
  exit 1
}

down() {
  local pids=() pid
  for node in 1 2 3; do if pid=$(running $node); then kill "$pid" && pids+=("$pid"); fi; done
  [ ${#pids[@]} != 0 ] || echo "${0##*/}: no node runs with its data in $data; use the directory in which you started them" >&2
  for pid in ${pids[@]+"${pids[@]}"}; do
    for _ in $(seq 600); do kill -0 "$pid" 2>/dev/null || break; sleep 0.1; done
    ! kill -0 "$pid" 2>/dev/null || { echo "${0##*/}: process $pid did not stop within 60 s" >&2; exit 1; }
  done
  rm -f "$data"/node-*.pid
}

case "${1:-}" in
  up) up ;;
  down) down ;;
  *) echo "usage: ${0##*/} up|down" >&2; exit 64 ;;
esac
