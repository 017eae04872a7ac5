# How .ci/run runs, logs and continues its stages. The caller sets SHARES and turn.
#
# $logs has a file STAGE.N for the Nth run of a stage. If that run passed, its last line gives its times.

if [ -n "${KEEP_LOGS:-}" ]; then
  # A result holds for one commit and one K3s.
  logs=$(realpath -m "$KEEP_LOGS")/$(git rev-parse --short=12 HEAD)
  if [ -n "${REAL_K3S:-}" ]; then
    logs+=-$(sha256sum <"$REAL_K3S" | cut -c1-12)
  fi
  mkdir -p "$logs"
  echo "The logs are in $logs. Delete that folder to start over."
  # Only an interrupted run continues. Otherwise every test could retry.
  if grep -rE -m1 '^(--- FAIL|FAIL)|"Action":"fail"' "$logs" >&2; then
    echo "An earlier run on this commit has failed. Fix the cause, and start over." >&2
    exit 1
  fi
else
  logs=$(mktemp -d)
fi
running= # the log of the present stage

finish() {
  if [ -n "$running" ]; then
    explain "$running"
    printf '\nFAIL\n' >>"$running"
  fi
  [ -n "${KEEP_LOGS:-}" ] || rm -rf "$logs"
}
trap finish EXIT
trap 'running=; exit 130' INT TERM HUP

# explain repeats the last messages of each failed test, without the journals that hide them.
explain() {
  awk '/^=== (RUN|CONT|NAME) / { test = $3; sub(/\/.*/, "", test) }
    /^ +[a-z0-9_]+\.go:[0-9]+: / && !/the journal of/ { said[test, ++count[test]] = substr($0, 1, 400) }
    /^--- FAIL/ { print; n = count[$3]; for (i = n > 8 ? n - 7 : 1; i <= n; i++) print said[$3, i] }' "$1"
}

has_passed() { grep -qsE '=== [a-z0-9-]+: [0-9]+ s, processor time [0-9]+ s$' <(tail -qn1 "$@" 2>/dev/null); }

# as_make runs a command with the Makefile's settings for Go. With others, Go would compile everything again.
as_make() { CGO_ENABLED=0 GOFLAGS=$(make -s goflags) "$@"; }

# processor_time counts the whole machine, because not all processes of a lab are children of its test.
processor_time() { awk '/^cpu / { print int(($2 + $3 + $4 + $7 + $8) / 100) }' /proc/stat; }

# stage NAME COMMAND... runs a command, and logs its output.
stage() {
  local name=$1 start=$SECONDS used n=1
  shift
  echo "=== $name"
  while [ -e "$logs/$name.$n" ]; do n=$((n + 1)); done
  running=$logs/$name.$n used=$(processor_time)
  TEST_LOG=$running "$@" | tee "$running"
  echo "=== $name: $((SECONDS - start)) s, processor time $(($(processor_time) - used)) s" | tee -a "$running"
  running=
}

# once is a stage that does not run again after it has passed.
once() {
  if has_passed "$logs/$1".*; then echo "=== $1: passed in an earlier run"; else stage "$@"; fi
}

# on N is a stage of the Nth turn.
on() {
  local its=$1
  shift
  if [ "$turn" = all ] || [ "$turn" = "$its" ]; then once "$@"; fi
}

# share NAME TARGET PATTERN PACKAGE... is a stage with this turn's share of the tests that match. It leaves out those
# that have passed, and the one that EXCEPT names.
share() {
  local names
  names=$(as_make go test -list "${@:3}" |
    awk -v shares="$SHARES" -v turn="$turn" -v except=" ${EXCEPT:-} $(passed_tests "$1") " \
      '/^Test/ && (turn == "all" || NR % shares == turn) && !index(except, " " $1 " ")' | paste -sd '|')
  [ -z "$names" ] || stage "$1" make "$2" RUN="^($names)\$\$"
}

passed_tests() { find "$logs" -name "$1.*" -exec awk '/^--- PASS: / { printf "%s ", $3 }' {} +; }
