#!/bin/sh
# Usage: write-commit.sh PACKAGE_DIRECTORY OUTPUT_DIRECTORY
# Generates the Swift function that names the commit. SOURCE_COMMIT supplies it for sources without a git repository.
set -eu

# .ci/build writes this file into its copy of the checkout.
commit=${SOURCE_COMMIT:-$(cat "$1/COMMIT" 2>/dev/null || true)}
if [ -z "$commit" ] && [ -e "$1/.git" ]; then
  commit=$(git -C "$1" rev-parse --short=12 HEAD 2>/dev/null) || commit=
fi
case $commit in
  *[!0-9A-Za-z.+_-]*)
    echo "error: SOURCE_COMMIT may contain only letters, digits and . + _ -" >&2
    exit 1
    ;;
esac

mkdir -p "$2"
# The attributes keep the commit out of the module file. A change there would recompile the targets above.
text="@inline(never) @_semantics(\"optimize.no.crossmodule\") func sourceCommit() -> String { \"${commit:-unknown}\" }"
# Rewriting an unchanged file would relink the executables.
[ "$(cat "$2/SourceCommit.swift" 2>/dev/null)" = "$text" ] || echo "$text" >"$2/SourceCommit.swift"
