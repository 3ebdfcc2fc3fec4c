#!/usr/bin/env bash
# What sealing segments gives and costs: sizes on the disk by kind of data, reads from compressed segments, and producing while segments are
# sealed. Results go to Benchmarks/results. The machine should have nothing else to do.
#
#   BROKER_BINARY   another `apus` than the release build
#   MIB             how much of each kind of data is written (1024)
#   ROUNDS          how often each side of a comparison runs (5)
#   SECONDS_EACH    how long each run of a comparison takes (10)
set -euo pipefail

source "$(dirname "$0")/broker.sh"
mib=${MIB:-1024}
rounds=${ROUNDS:-5}
seconds=${SECONDS_EACH:-10}
mkdir -p "$root/Benchmarks/results"
results=$root/Benchmarks/results/storage.md
case $(stat --file-system --format %T "$work") in
  tmpfs | ramfs) echo "storage.sh: $root/.build is in memory (tmpfs): move the checkout to a disk" >&2; exit 1 ;;
esac

# start_sealing [KEY=VALUE...]: a broker that seals closed segments at once.
start_sealing() { start segment.zstd.lag.ms=0 log.cleaner.backoff.ms=50 log.flush.offset.checkpoint.interval.ms=200 "$@"; }
# field KEY: of the JSON object on standard input.
field() { sed -E "s/.*\"$1\": *([0-9.eE+-]+).*/\1/"; }
megabytes() { find "$work/data/$1-0" -name "$2" -printf '%s\n' | awk '{ s += $1 } END { printf "%.0f", s / 1e6 }'; }
# Without the right to it, reads are from memory, and the results say so.
drop_caches() { sync; { echo 3 >/proc/sys/vm/drop_caches; } 2>/dev/null && cold=yes || cold=no; }
cold=no

# read_back TOPIC: sets read_result to the MB/s and the broker's CPU seconds per GB of one reader, after a restart, so that nothing is in the
# broker's memory. Not printed, as the broker that it starts would be lost with a subshell.
read_back() {
  local json
  stop
  drop_caches
  start_sealing
  json=$("$apus" bench consume --topic "$1" --json --bootstrap "$address" --broker-pid "$broker")
  read_result=$(printf '%.0f MB/s, %.2f s/GB' "$(field mb_per_second <<<"$json")" "$(field broker_cpu_seconds_per_gb <<<"$json")")
}

# kind CONTENTS COMPRESSION: writes so much of it, seals it, and prints a row of the table.
kind() {
  local contents=$1 compression=$2 topic=$1-$2 raw sealed read_raw read_sealed began ticks batch=16384
  echo "-- $topic" >&2
  start_sealing
  "$apus" topic create "$topic" --config segment.compression=none --config segment.bytes=67108864 --bootstrap "$address" >&2
  # By batches of one size before compression, so that there is as much of each.
  "$apus" bench produce --topic "$topic" --contents "$contents" --compression "$compression" --batch-size "$batch" --acks all \
    --records $(( mib * 1048576 / $([ "$contents" = logs ] && echo 300 || echo 60) )) --bootstrap "$address" >&2
  raw=$(megabytes "$topic" '*.log')
  read_back "$topic"
  read_raw=$read_result
  began=$(date +%s%N)
  ticks=$(cpu_ticks)
  "$apus" topic alter "$topic" --config segment.compression=zstd --config segment.zstd.recompress="${3:-false}" --bootstrap "$address" >&2
  # The last one stays; those that would not shrink do, too.
  local left=-1 now
  while now=$(megabytes "$topic" '*.log'); [ "$now" != "$left" ]; do left=$now; sleep 2; done
  ticks=$(( $(cpu_ticks) - ticks ))
  sealed=$(( $(megabytes "$topic" '*.log.zst') + $(megabytes "$topic" '*.log') ))
  read_back "$topic"
  read_sealed=$read_result
  printf '| %s | %s%s | %s | %s | %s | %s | %s |\n' "$contents" "$compression" "${3:+, recompressed}" "$raw" "$sealed" \
    "$(awk -v t="$ticks" -v hz="$(getconf CLK_TCK)" -v mb="$raw" 'BEGIN { printf "%.2f", t / hz / mb * 1000 }')" "$read_raw" "$read_sealed"
  stop
  rm -rf "$work/data"
}

note() { echo "$2" >>"$work/figure-$1"; }
median() { sort -g "$work/figure-$1" | awk '{ v[NR] = $1 } END { print NR % 2 ? v[(NR + 1) / 2] : (v[NR / 2] + v[NR / 2 + 1]) / 2 }'; }
all() { awk '{ printf "%.4g ", $1 }' "$work/figure-$1"; }

# beside: producing while segments are sealed, and while they are not, in turns.
beside() {
  local round side json
  for ((round = 0; round <= rounds; round++)); do
    for side in none zstd; do
      echo "-- round $round: segment.compression=$side" >&2
      start_sealing segment.compression=$side log.segment.bytes=67108864
      json=$("$apus" bench produce --topic t --contents logs --connections 2 --partitions 2 --duration "${seconds}s" --rate 200000 --acks all \
        --batch-size 16KiB --json --bootstrap "$address" --broker-pid "$broker")
      # The round before the first fills what caches there are, and is not counted.
      [ "$round" -eq 0 ] || { note "$side-rate-p50" "$(field p50_ms <<<"$json")"; note "$side-rate-p99" "$(field p99_ms <<<"$json")"; }
      json=$("$apus" bench produce --topic t --contents logs --connections 2 --duration "${seconds}s" --acks all --batch-size 64KiB --json \
        --bootstrap "$address" --broker-pid "$broker")
      [ "$round" -eq 0 ] || note "$side-full" "$(field mb_per_second <<<"$json")"
      [ "$side" = none ] || [ -n "$(find "$work/data" -name '*.log.zst' -print -quit)" ] || { echo "storage.sh: no segment was compressed" >&2; exit 1; }
      stop
      rm -rf "$work/data"
    done
  done
  printf '| segment.compression | none | zstd | each round, none | each round, zstd |\n|---|---|---|---|---|\n'
  printf '| 200,000 records/s, p50, ms | %s | %s | %s | %s |\n' "$(median none-rate-p50)" "$(median zstd-rate-p50)" "$(all none-rate-p50)" "$(all zstd-rate-p50)"
  printf '| 200,000 records/s, p99, ms | %s | %s | %s | %s |\n' "$(median none-rate-p99)" "$(median zstd-rate-p99)" "$(all none-rate-p99)" "$(all zstd-rate-p99)"
  printf '| unthrottled, MB/s | %s | %s | %s | %s |\n' "$(median none-full)" "$(median zstd-full)" "$(all none-full)" "$(all zstd-full)"
}

{
  for contents in logs events; do
    for compression in none lz4 zstd; do kind "$contents" "$compression"; done
    kind "$contents" lz4 true
  done
} >"$work/kinds"
beside >"$work/beside"

{
  "$root/Benchmarks/conditions.py" 'Segment compression' "MIB=$mib ROUNDS=$rounds SECONDS_EACH=$seconds Benchmarks/run storage" "$work"
  printf '## By kind of data\n\n%s MiB of values each, made by `apus bench produce --contents`, in batches of 16 KiB before compression. One consumer;\n' "$mib"
  printf 'the broker was restarted%s.\n\n' "$([ "$cold" = yes ] && echo ' and the page cache dropped' || echo ' (the page cache could not be dropped)')"
  printf '| data | producer codec | MB before | MB after | compression, CPU s/GB | fetch before (rate, CPU) | fetch after |\n|---|---|---|---|---|---|---|\n'
  cat "$work/kinds"
  printf '\n## Producing during compression\n\nLog lines, acks=all, `flush.policy=fsync`, two partitions; medians of %s rounds.\n\n' "$rounds"
  cat "$work/beside"
} >"$work/results.md"
mv "$work/results.md" "$results"
cat "$results"
echo "written to ${results#"$root"/}" >&2
