#!/usr/bin/env bash
# Prints the path of the first release's binary, for the upgrade tests.
# Without OLD_BROKER_BINARY, builds it once from the git history.
set -euo pipefail

if [ -n "${OLD_BROKER_BINARY:-}" ]; then
  realpath -e "$OLD_BROKER_BINARY"
  exit
fi

cd "$(dirname "$0")/../.."
commit=309f17bc6f1da31ca607819608bcc8cd64d62417
source=$PWD/.build/first-release
binary=$source/.build/release/apus

if [ ! -x "$binary" ]; then
  if ! git cat-file -e "$commit" 2>/dev/null; then
    echo "commit ${commit:0:7} is not in this clone: run 'git fetch --unshallow', or set OLD_BROKER_BINARY" >&2
    exit 1
  fi
  mkdir -p "$source"
  git archive "$commit" | tar -x -C "$source"
  swift build --package-path "$source" -c release --product apus --static-swift-stdlib -debug-info-format none \
    -Xswiftc -cross-module-optimization >&2
fi
echo "$binary"
