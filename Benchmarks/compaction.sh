#!/usr/bin/env bash
# What compacting a large log takes: time, CPU and memory, with more keys than the map for them holds (log.cleaner.dedupe.buffer.size).
# Writes Benchmarks/results/compaction.md; takes some ten minutes and twice the log's size on the disk.
#
#   BROKER_BINARY   another `apus` than the release build
#   KEYS            how many different ones there are (50000000); a tenth of them has two records
#   VALUE_BYTES     of each record (195): with its key and the rest 215, so that there are 11 GB
#   SEGMENT_BYTES   segment.bytes (1073741824, the default)
#   BUFFER          log.cleaner.dedupe.buffer.size (134217728, the default)
set -euo pipefail

source "$(dirname "$0")/broker.sh"
keys=${KEYS:-50000000}
value_bytes=${VALUE_BYTES:-195}
buffer=${BUFFER:-134217728}
memory() { awk '/^VmHWM/ { printf "%.0f", $2 / 1024 }' "/proc/$broker/status"; }
bytes() { find "$work/data/table-0" \( -name '*.log' -o -name '*.log.zst' \) -printf '%s\n' | awk '{ s += $1 } END { printf "%.2f", s / 1e9 }'; }

start log.cleaner.enable=false segment.compression=none flush.policy=os
"$apus" topic create table --config cleanup.policy=compact --config min.cleanable.dirty.ratio=0.01 \
  --config segment.bytes="${SEGMENT_BYTES:-1073741824}" --bootstrap "$address"
echo "-- writing $keys keys, and a tenth of them again" >&2
awk -v keys="$keys" -v size="$value_bytes" 'BEGIN {
  value = "{\"state\":\"active\",\"notes\":\""
  while (length(value) < size - 10) value = value "lorem ipsum dolor sit amet "
  value = substr(value, 1, size - 10)
  for (n = 1; n <= keys; n++) printf "%08d:%s%010d\n", n, value, n
  for (n = 1; n <= keys / 10; n++) printf "%08d:%s%010d\n", n * 10, value, n
}' | "$apus" produce table --key-separator : --batch-size 64KiB --bootstrap "$address"
written=$(bytes)
stop

echo "-- compacting $written GB" >&2
start log.cleaner.dedupe.buffer.size="$buffer" log.cleaner.backoff.ms=100 segment.compression="${AT_REST:-zstd}"
before=$(memory)
began=$(date +%s)
ticks=$(cpu_ticks)
# Done when nothing was compacted or sealed for a while.
last=-1
while now=$(grep -c ' compacted \| compression ' "$work/log" || true); [ "$now" != "$last" ] || [ "$now" = 0 ]; do last=$now; sleep "${QUIET:-60}"; done
printf 'Compacted %s GB to %s GB in %s s (the last %s s idle), using %.0f CPU s. Peak RSS: %s MiB before, %s MiB after.\n' \
  "$written" "$(bytes)" "$(( $(date +%s) - began ))" "${QUIET:-60}" "$(awk -v t="$(( $(cpu_ticks) - ticks ))" -v hz="$(getconf CLK_TCK)" 'BEGIN { print t / hz }')" \
  "$before" "$(memory)" >"$work/summary"
settings="KEYS=$keys VALUE_BYTES=$value_bytes BUFFER=$buffer${SEGMENT_BYTES:+ SEGMENT_BYTES=$SEGMENT_BYTES}${AT_REST:+ AT_REST=$AT_REST}"
{
  "$root/Benchmarks/conditions.py" 'Log compaction' "$settings Benchmarks/run compaction" "$work"
  cat "$work/summary"
} | tee "$root/Benchmarks/results/compaction.md"
grep ' compacted ' "$work/log" || true
