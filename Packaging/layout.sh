# shellcheck shell=bash disable=SC2034
# Where each file is installed. Sourced by `install` and `uninstall`.

prefix=${PREFIX:-/usr/local}
# zsh and sh do not expand the tilde in `make install PREFIX=~/.local`.
[[ $prefix/ != \~/* ]] || prefix=$HOME${prefix:1}
prefix=$(realpath --canonicalize-missing --no-symlinks -- "$prefix")
destination=${DESTDIR:-}$prefix

declare -A installed=(
  [apus]=$destination/bin/apus
  [lab]=$destination/libexec/apus/apus-lab
  [man]=$destination/share/man/man1/apus.1
  [bash]=$destination/share/bash-completion/completions/apus
  [zsh]=$destination/share/zsh/site-functions/_apus
  [fish]=$destination/share/fish/vendor_completions.d/apus.fish
)

# Messages cite its pages as Docs/NAME.md.
manual=$destination/share/doc/apus/Docs

# Lists the directories that `install` created, so that `uninstall` removes those and keeps, say, an empty /usr/local/bin.
directory_list=$destination/libexec/apus/created-directories
