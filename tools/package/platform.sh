# shellcheck shell=bash
# Functions for the scripts of this folder, which must also work with bash 3.2 and the BSD tools of macOS.

# Prints this machine's platform as in the name of a tarball, such as x86_64-linux or aarch64-macos.
platform() { echo "$(uname -m)-$(uname -s)" | sed 's/^arm64/aarch64/; s/Linux$/linux/; s/Darwin$/macos/'; }

# Prints the version of the checkout in the folder $1.
version_of() { sed -n 's/^version = "\(.*\)"$/\1/p' "$1/Cargo.toml"; }

sha256_command=(sha256sum)
[ "$(uname -s)" != Darwin ] || sha256_command=(shasum -a 256)
sha256() { "${sha256_command[@]}" "$@"; }
