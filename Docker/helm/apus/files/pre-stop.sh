#!/bin/sh
# The preStop hook: delays SIGTERM until the cluster can do without this node. The broker keeps serving meanwhile.
# Arguments: SAFE_STOP_WAIT_SECONDS MISSING_NODE_WAIT_SECONDS CLIENT_FLAG...
safe_wait=$1 missing_wait=$2
shift 2
node=${POD_NAME##*-} tmp=${TMPDIR:-/tmp}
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

until rm "$tmp/stop-now" 2>/dev/null; do
  # shellcheck disable=SC2046
  if missing=$(apus broker api-versions $(other_nodes) "$@" 2>&1 >/dev/null); then missing=; else missing=${missing:-no response}; fi
  verdict=$(apus cluster can-stop "$node" --json "$@" 2>&1)
  status=$?
  now=$(date +%s)
  printf '%s\n' "$missing" "$verdict" >"$tmp/stop-status"
  # A broker that is itself down, or a cluster without a quorum, gains nothing from a long wait. It may need this restart.
  if [ $((now - started)) -lt "$missing_wait" ] && [ "$status" -le 1 ] &&
    { [ -n "$missing" ] || echo "$verdict" | grep -Eq "$temporary"; } && apus broker api-versions "$node" "$@" >/dev/null 2>&1; then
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
