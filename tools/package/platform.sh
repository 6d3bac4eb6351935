# shellcheck shell=bash
# Functions for the scripts of this folder, which must also work with bash 3.2 and the BSD tools of macOS.

# Prints this machine's platform as in the name of an archive, such as x86_64-linux or aarch64-macos.
# On Windows, the system's name is that of the shell's environment, such as MINGW64_NT-10.0-26100 in Git Bash.
platform() {
  echo "$(uname -m)-$(uname -s)" | sed 's/^arm64/aarch64/; s/Linux$/linux/; s/Darwin$/macos/; s/-.*_NT-.*/-windows/'
}

# Prints the version of the checkout in the folder $1.
version_of() { sed -n 's/^version = "\(.*\)"$/\1/p' "$1/Cargo.toml"; }

sha256_command=(sha256sum)
[ "$(uname -s)" != Darwin ] || sha256_command=(shasum -a 256)
sha256() { "${sha256_command[@]}" "$@"; }
