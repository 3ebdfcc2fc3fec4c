#!/usr/bin/env bash
# Prints the path of a release's binary, for the upgrade tests: build-first-release.sh [309f17b | 4534aab]
# Builds it once from the git history, unless OLD_BROKER_BINARY (309f17b) or SECOND_RELEASE_BINARY (4534aab) names it.
set -euo pipefail

case ${1:-309f17b} in
  309f17b) commit=309f17bc6f1da31ca607819608bcc8cd64d62417 name=first-release variable=OLD_BROKER_BINARY ;;
  4534aab) commit=4534aab6317d2242765f024f7606b4bbe46cb45b name=second-release variable=SECOND_RELEASE_BINARY ;;
  *) echo "$1 is not a released commit: use 309f17b or 4534aab" >&2; exit 64 ;;
esac

if [ -n "${!variable:-}" ]; then
  realpath -e "${!variable}"
  exit
fi

cd "$(dirname "$0")/../.."
source=$PWD/.build/$name
binary=$source/.build/release/apus

if [ ! -x "$binary" ]; then
  if ! git cat-file -e "$commit" 2>/dev/null; then
    echo "commit ${commit:0:7} is not in this clone: run 'git fetch --unshallow', or set $variable" >&2
    exit 1
  fi
  mkdir -p "$source"
  git archive "$commit" | tar -x -C "$source"
  SOURCE_COMMIT=$commit swift build --package-path "$source" -c release --product apus --static-swift-stdlib \
    -debug-info-format none -Xswiftc -cross-module-optimization >&2
fi
echo "$binary"
