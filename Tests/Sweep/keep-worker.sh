#!/usr/bin/env bash
# Copies the test build of apus-lab to .build/sweep/worker, and records the commit that the tally will name.
set -euo pipefail
cd "$(dirname "$0")/../.."

simulated=(Sources ':!Sources/Edges' ':!Sources/Tools' ':!*/MutantCase.swift')
commit=$(git log -1 --format=%h --abbrev=8 -- "${simulated[@]}" 2>/dev/null) || commit=unknown
[ -z "$(git status --porcelain -- "${simulated[@]}" 2>/dev/null)" ] || commit+=+

rm -f .build/sweep/commit
install -D .build/test/apus-lab .build/sweep/worker
printf %s "$commit" >.build/sweep/commit
