# What .ci/run and .ci/check share: how a stage is run, timed and logged.

# What a stage proves must not depend on the caller's variables, or on those of a make that has called us.
unset MAKEFLAGS MAKELEVEL MFLAGS RUN TESTS EXCEPT LABEL EXCEPT_LABEL K3S_BIN
logs=bin/logs
mkdir -p "$logs"

# stage NAME COMMAND... runs a command, and keeps its output in $logs/NAME.log.
stage() {
  local name=$1 start=$SECONDS used status=0
  shift
  echo "=== $name"
  rm -f "$logs/$name".*
  used=$(processor_time)
  TEST_LOG=$PWD/$logs/$name "$@" </dev/null | tee "$logs/$name.log" || status=$?
  timing="$name: $((SECONDS - start)) s, processor time $(($(processor_time) - used)) s"
  echo "=== $timing"
  if [ $status != 0 ]; then
    explain "$logs/$name.log"
    echo "FAILED: $name. Its output is in $logs/$name.log."
  fi
  return $status
}

# processor_time counts the whole machine, because not all processes of a lab are children of its test.
processor_time() { awk '/^cpu / { print int(($2 + $3 + $4 + $7 + $8) / 100) }' /proc/stat; }

# explain repeats the last messages of each failed test, without the journals that hide them.
explain() {
  awk '/^=== (RUN|CONT|NAME) / { test = $3; sub(/\/.*/, "", test) }
    /^ +[a-z0-9_]+\.go:[0-9]+: / && !/the journal of/ { said[test, ++count[test]] = substr($0, 1, 400) }
    /^--- FAIL/ { print; n = count[$3]; for (i = n > 8 ? n - 7 : 1; i <= n; i++) print said[$3, i] }' "$1"
}

# check_skips LOG... lists the skips and retries. It fails on a skip that nothing accounts for.
check_skips() { CGO_ENABLED=0 GOFLAGS=$(make -s goflags) go run ./mesh-tests/ci skips "$@"; }

# install_tools installs what the race detector and the tests of make slow need. The labs fetch the rest themselves.
install_tools() {
  local missing=()
  command -v cc >/dev/null || missing+=(gcc libc6-dev)
  command -v make >/dev/null || missing+=(make)
  command -v git >/dev/null || missing+=(git)
  command -v dbus-daemon >/dev/null || missing+=(dbus-daemon)
  command -v groff >/dev/null || missing+=(groff-base)
  command -v ip >/dev/null || missing+=(iproute2)
  command -v curl >/dev/null || missing+=(curl)
  command -v jq >/dev/null || missing+=(jq)
  command -v nft >/dev/null || missing+=(nftables)
  test -x /lib/systemd/systemd-journal-remote || missing+=(systemd-journal-remote)
  /usr/bin/python3 -c 'import etcd3' 2>/dev/null || missing+=(python3-grpcio python3-etcd3)
  mesh-tests/tools/apt.sh "${missing[@]}"
}

require_root() {
  [ "$(id -u)" = 0 ] && return
  echo "This needs root, because its labs boot hosts. Run: sudo env \"PATH=\$PATH\" $*" >&2
  exit 2
}

# as_user COMMAND... runs a command as the user nobody, in a copy of the tree. That user has Go caches of its own,
# because root must not run what another user can write. It gets a copy of what root has built or used lately.
as_user() (
  home=/var/cache/suffrage-nobody
  nobody=(setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups)
  if grep -qsx 1 /proc/sys/kernel/apparmor_restrict_unprivileged_userns; then
    echo "AppArmor restricts user namespaces here, so some tests skip without root."
    echo "To run them: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0"
  fi
  tree=$(mktemp -d) || exit
  trap 'rm -rf "$tree"' EXIT
  git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C "$tree" &&
    chown -R nobody: "$tree" && install -d -o nobody "$home" && "${nobody[@]}" mkdir -p $home/.cache/go-build || exit
  # This only saves time, so a failure does no harm. Go renews the time of a file that it uses once an hour.
  (cd "$(go env GOCACHE)" && find ./?? -type f -mmin -90 | tar -c -T -) |
    "${nobody[@]}" tar -x -m --skip-old-files -C $home/.cache/go-build || true
  # With root's go command and root's GOTOOLCHAIN, that user gets the same version. It cannot read one that root has downloaded.
  env -C "$tree" -u GOCACHE -u GOMODCACHE -u GOPATH -u GOENV -u XDG_CACHE_HOME -u XDG_CONFIG_HOME -u XDG_RUNTIME_DIR -u TEST_LOG \
    HOME=$home USER=nobody LOGNAME=nobody PATH="$(GOTOOLCHAIN=local go env GOROOT)/bin:/usr/bin:/bin" GOPROXY="$(go env GOPROXY)" \
    GOTOOLCHAIN="$(go env GOTOOLCHAIN)" "${nobody[@]}" "$@"
)
