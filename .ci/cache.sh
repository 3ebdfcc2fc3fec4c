# shellcheck shell=bash
# Sourced from the root of the checkout. Sets `cache` to the directory that all checkouts share. It can be deleted between commands.

[ -z "${XDG_CACHE_HOME:-}" ] || XDG_CACHE_HOME=$(realpath -m "$XDG_CACHE_HOME")
cache=${XDG_CACHE_HOME:-${HOME:-}/.cache}/apus
if ! mkdir -p "$cache" 2>/dev/null || [ ! -w "$cache" ]; then
  echo "cannot write $cache; using .build/cache, which other checkouts do not share" >&2
  export XDG_CACHE_HOME=$PWD/.build/cache
  cache=$XDG_CACHE_HOME/apus
  mkdir -p "$cache"
fi
cache=$(realpath "$cache")

digest() { sha256sum | cut -c1-12; }

# `tool_directory NAME [VERSION]` prints where to install a tool, and links .build/NAME to that place.
tool_directory() {
  mkdir -p .build "$cache/tools"
  if [ -L ".build/$1" ] || [ ! -e ".build/$1" ]; then ln -sfn "$cache/tools/$1${2:+-$2}" ".build/$1"; fi
  realpath ".build/$1"
}
