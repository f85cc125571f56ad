# Sourced by the scripts that install packages of Debian.
# shellcheck shell=sh

# install_packages WHY PACKAGE…: fails without apt, without root or sudo, or if the archive is unreachable.
install_packages() (
  why=$1
  shift
  command -v apt-get >/dev/null || exit 1
  sudo=
  if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || exit 1
    sudo=sudo
    [ -t 0 ] || sudo='sudo --non-interactive'
  fi
  echo "setup: installing Debian packages $* ($why)"
  $sudo env DEBIAN_FRONTEND=noninteractive sh -c \
    'apt-get update -qq; apt-get install -y -qq --no-install-recommends "$@"' sh "$@" >/dev/null
)
