#!/bin/sh
# The preStop hook: delays SIGTERM until the cluster can do without this node. The broker keeps serving meanwhile.
# Arguments: SAFE_STOP_WAIT_SECONDS MISSING_NODE_WAIT_SECONDS SHUTDOWN_SECONDS FIRST_NODE_ID HEADLESS_SERVICE CLIENT_FLAG...
safe_wait=$1 missing_wait=$2 shutdown_wait=$3 first_id=$4 service=$5
shift 5
# The kubelet would give a broker that hangs the whole grace period, and does not shorten it later.
[ -z "${KUBERNETES_SERVICE_HOST:-}" ] || trap '(sleep "$shutdown_wait"; killall -KILL apus) </dev/null >/dev/null 2>&1 &' EXIT
node=$((first_id + ${POD_NAME##*-})) tmp=${TMPDIR:-/tmp}
started=$(date +%s)
last_held=$started
# The blockers that end when another node catches up. The others come from a topic without a spare replica.
temporary='the quorum needs|min\.insync\.replicas=[0-9]+"|would be 0, [^"]*replication factor [2-9]'

# The ConfigMap has a file for each pod, and follows changes of `replicas`.
other_nodes() {
  for file in /etc/apus/config/*.properties; do
    file=${file%.properties}
    [ "${file##*-}" = "$node" ] || echo "${file##*-}"
  done
}

is_serving() {
  if [ "$first_id" = 0 ]; then apus broker api-versions "$node" "$@"; else apus health; fi >/dev/null 2>&1
}

# The other pods' names end with their Service, so they would seem to be missing for ever.
is_uninstalled() {
  [ -n "${KUBERNETES_SERVICE_HOST:-}" ] && nslookup "$service." 2>&1 | grep -q NXDOMAIN &&
    nslookup "kubernetes.default.${service#*.*.}." 2>&1 | grep -q '^Name:'
}

# A deleted pod's ConfigMap is no longer updated, so a decommissioned broker would wait for others that leave with it.
is_unused() {
  grep -qsx process.roles=broker "/etc/apus/config/$POD_NAME.properties" && partitions=$(apus cluster leaders --brief --json "$@") &&
    ! echo "$partitions" | tr -d ' \n' | grep -Eq "\"replicas\":\[([0-9]+,)*${node}[],]"
}

until rm "$tmp/stop-now" 2>/dev/null || is_uninstalled || is_unused "$@"; do
  # shellcheck disable=SC2046
  if missing=$(apus broker api-versions $(other_nodes) "$@" 2>&1 >/dev/null); then missing=; else missing=${missing:-no response}; fi
  verdict=$(apus cluster can-stop "$node" --json "$@" 2>&1)
  status=$?
  now=$(date +%s)
  printf '%s\n' "$missing" "$verdict" >"$tmp/stop-status"
  # A broker that is itself down, or a cluster without a quorum, gains nothing from a long wait. It may need this restart.
  if [ $((now - started)) -lt "$missing_wait" ] && [ "$status" -le 1 ] &&
    { [ -n "$missing" ] || echo "$verdict" | grep -Eq "$temporary"; } && is_serving "$@"; then
    last_held=$now
  elif [ "$status" = 0 ]; then
    exit 0
  elif [ $((now - last_held)) -ge "$safe_wait" ]; then
    # The output of a failed hook becomes an event of the pod.
    echo "stopping although the check failed: $verdict" >&2
    exit 1
  fi
  sleep 1
done
