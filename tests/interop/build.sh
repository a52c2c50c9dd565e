#!/bin/sh
# Puts the foreign programs of the interop tests into tests/interop/bin/. Running it again costs nothing.
#
#   build.sh              Go etcd of go/go.mod: etcd (also as "server"), etcdctl, etcdutl
#   build.sh debian       besides, Debian's etcd 3.4: debian/etcd, debian/etcdctl
#   build.sh 3.6          besides, Go etcd of go36/go.mod: etcd-3.6, etcdutl-3.6
#   build.sh 3.5          besides, Go etcd of go35/go.mod: etcd-3.5
#   build.sh common.test  besides, a package of etcd's own tests, of etcd-tests/go.mod: etcd-tests/common.test
#   build.sh e2e.test     likewise
#   build.sh common-proxy.test  the same with an `etcd grpc-proxy` before each member
#   build.sh prometheus   besides, Debian's promtool, and etcd's own alert rules and dashboard as JSON: prometheus/
#   build.sh otlp         besides, the OpenTelemetry collector's receiver of traces, of otlp/go.mod: otlp
#   build.sh proxies      besides, Debian's haproxy and nginx: proxies/
#   build.sh containerd   besides, Debian's containerd, runc, network plugins and nft, for a kubelet: containerd/
#   build.sh containerd-1.7  besides, Debian 13's containerd, which can pin images: containerd-1.7/
#   build.sh chromium     besides, Debian's browser for the tests of the console; installed, so it needs root
#   build.sh fuse         besides, the file system with a bad sector: bad-sector; installs libfuse, so it needs root
set -eu

cd "$(dirname "$0")"
here=$(pwd)
bin=$here/bin
mkdir -p "$bin"

# Nothing is rebuilt while the pins and the compiler are those of the last build.
build_go() {
  stamp=$(cat go/go.mod go/go.sum && go version)
  if [ -f "$bin/.go-stamp" ] && [ "$stamp" = "$(cat "$bin/.go-stamp")" ] &&
    [ -x "$bin/etcd" ] && [ -x "$bin/etcdctl" ] && [ -x "$bin/etcdutl" ]; then
    return
  fi
  for program in server etcdctl etcdutl; do
    (cd go && CGO_ENABLED=0 go build -mod=readonly -trimpath -o "$bin/$program.new" "go.etcd.io/etcd/$program/v3")
    # Renamed, because a program that is running cannot be overwritten.
    mv -f "$bin/$program.new" "$bin/$program"
  done
  ln -sf server "$bin/etcd"
  printf '%s' "$stamp" >"$bin/.go-stamp"
}

# Extracts Debian's packages into $work/root. Unlike installing them, that needs no root and starts no service.
extract_packages() {
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  (
    cd "$work"
    apt-get download "$@" >/dev/null 2>&1 || {
      apt-get update >/dev/null
      apt-get download "$@" >/dev/null
    }
    for package in ./*.deb; do
      dpkg-deb --extract "$package" root
    done
  )
}

unpack_debian() {
  if [ -x "$bin/debian/etcd" ] && [ -x "$bin/debian/etcdctl" ]; then
    return
  fi
  extract_packages etcd-server etcd-client
  mkdir -p "$bin/debian"
  cp "$work/root/usr/bin/etcd" "$work/root/usr/bin/etcdctl" "$bin/debian/"
  rm -rf "$work"
}

# The libraries that this machine lacks go beside the programs.
unpack_proxies() {
  if [ -x "$bin/proxies/haproxy" ] && [ -x "$bin/proxies/nginx" ]; then
    return
  fi
  apt-cache show haproxy >/dev/null 2>&1 || apt-get update >/dev/null
  libraries=$(apt-get install --simulate --no-install-recommends haproxy nginx | sed -n 's/^Inst \(lib[^ ]*\) (.*/\1/p')
  # shellcheck disable=SC2086 # One argument for each library.
  extract_packages haproxy nginx $libraries
  mkdir -p "$bin/proxies"
  find "$work/root" -name 'lib*.so.*' -exec cp -P {} "$bin/proxies/" \;
  cp "$work/root/usr/sbin/haproxy" "$work/root/usr/sbin/nginx" "$bin/proxies/"
  rm -rf "$work"
}

unpack_containerd() {
  if [ -d "$bin/containerd" ]; then
    return
  fi
  packages="containerd runc containernetworking-plugins nftables"
  apt-cache show containerd >/dev/null 2>&1 || apt-get update >/dev/null
  # shellcheck disable=SC2086 # One argument for each package.
  libraries=$(apt-get install --simulate --no-install-recommends $packages | sed -n 's/^Inst \(lib[^ ]*\) (.*/\1/p')
  # shellcheck disable=SC2086
  extract_packages $packages $libraries
  mkdir "$work/libraries"
  find "$work/root" -name 'lib*.so.*' -exec cp -P {} "$work/libraries/" \;
  mv "$work/libraries" "$work/root/"
  mv "$work/root" "$bin/containerd"
  rm -rf "$work"
}

# apt keeps the index of that release in a directory of its own.
unpack_later_containerd() {
  if [ -d "$bin/containerd-1.7" ]; then
    return
  fi
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  (
    cd "$work"
    mkdir -p lists/partial empty
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main" >sources.list
    set -- -o "Dir::State=$work" -o "Dir::Cache=$work" -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/empty"
    apt-get "$@" update >/dev/null
    apt-get "$@" download containerd/trixie >/dev/null
    dpkg-deb --extract ./*.deb root
  )
  mv "$work/root/usr/bin" "$bin/containerd-1.7"
  rm -rf "$work"
}

install_chromium() {
  if command -v chromium >/dev/null; then
    return
  fi
  apt-get update >/dev/null
  apt-get install --yes --no-install-recommends chromium >/dev/null
}

build_fuse() {
  if [ ! -e /usr/include/fuse3/fuse.h ]; then
    apt-get update >/dev/null
    apt-get install --yes --no-install-recommends libfuse3-dev >/dev/null
  fi
  gcc -std=gnu2x -O2 -Wall -Werror -I/usr/include/fuse3 -o "$bin/bad-sector" ../../harness/disk-faults/shim/bad-sector.c -lfuse3
}

# The rules are compiled as the mixin's own Makefile does.
build_prometheus() {
  if [ -s "$bin/prometheus/dashboards.json" ]; then
    return
  fi
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  mkdir -p "$bin/prometheus"
  # The module of etcd's repository itself, which no program needs.
  version=$(sed -n 's|.*go.etcd.io/etcd/server/v3 ||p' go/go.mod)
  mixin=$(cd "$work" && go mod download -json "go.etcd.io/etcd/v3@$version" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')/contrib/mixin
  (
    cd "$work"
    apt-get download prometheus jsonnet libjsonnet0 >/dev/null 2>&1
    for package in ./*.deb; do
      dpkg-deb --extract "$package" root
    done
    LD_LIBRARY_PATH=$(dirname "$(find "$PWD/root" -name 'libjsonnet.so*' | head -n 1)")
    export LD_LIBRARY_PATH
    alerts="((import '$mixin/config.libsonnet') + (import '$mixin/alerts/alerts.libsonnet')).prometheusAlerts"
    root/usr/bin/jsonnet -e "$alerts" >"$bin/prometheus/rules.json"
    # The newer dashboards need a library, and ask for the same metrics.
    dashboards="((import '$mixin/mixin.libsonnet') + { _config+:: { grafana7x: true } }).grafanaDashboards"
    root/usr/bin/jsonnet -e "$dashboards" >"$bin/prometheus/dashboards.new"
    cp root/usr/bin/promtool "$bin/prometheus/"
    mv "$bin/prometheus/dashboards.new" "$bin/prometheus/dashboards.json"
  )
}

# Takes the directory of the pins, etcd's module, and the name of the program.
build_older() {
  if [ ! -x "$bin/$3" ]; then
    (cd "$1" && CGO_ENABLED=0 go build -mod=readonly -trimpath -o "$bin/$3" "go.etcd.io/etcd/$2/v3")
  fi
}

build_otlp() {
  if [ ! -x "$bin/otlp" ]; then
    (cd otlp && CGO_ENABLED=0 go build -mod=readonly -trimpath -o "$bin/otlp" .)
  fi
}

# A package of etcd's own tests as a program, and the certificates that it uses.
build_tests() {
  program=$bin/etcd-tests/$1
  stamp=$(cat etcd-tests/go.mod etcd-tests/go.sum && go version)
  if [ -x "$program" ] && [ "$stamp" = "$(cat "$program.stamp")" ]; then
    return
  fi
  mkdir -p "$bin/etcd-tests"
  package=${1%.test}
  tags=e2e
  case $package in *-proxy) tags=e2e,cluster_proxy ;; esac
  (
    cd etcd-tests
    module=go.etcd.io/etcd/tests/v3
    CGO_ENABLED=0 go test -vet=off -mod=readonly -trimpath -tags "$tags" -c -o "$program" "$module/${package%-proxy}"
    ln -sfn "$(go list -mod=readonly -m -f '{{.Dir}}' "$module")/fixtures" "$bin/etcd-tests/fixtures"
  )
  printf '%s' "$stamp" >"$program.stamp"
}

build_go
for part in "$@"; do
  case $part in
  debian) unpack_debian ;;
  proxies) unpack_proxies ;;
  containerd) unpack_containerd ;;
  containerd-1.7) unpack_later_containerd ;;
  chromium) install_chromium ;;
  fuse) build_fuse ;;
  3.6)
    build_older go36 server etcd-3.6
    build_older go36 etcdutl etcdutl-3.6
    ;;
  3.5) build_older go35 server etcd-3.5 ;;
  otlp) build_otlp ;;
  prometheus) build_prometheus ;;
  *.test) build_tests "$part" ;;
  esac
done
