# Runs the steps of `run` and `full`, which source this file. Their arguments choose steps by name, and `--list` names them.
set -uo pipefail
if [[ " $* " != *" --list "* ]]; then
  for name in "$@"; do
    [[ $'\n'$(bash "$0" --list)$'\n' == *$'\n'"$name"$'\n'* ]] && continue
    echo "no step is named $name; --list names them"
    exit 2
  done
fi
cd "$(dirname "$0")/.." || exit 1
reports=$(mktemp -d)
trap 'rm -rf "$reports"' EXIT
export CI=true
chosen=" $* "
listed=" "
count=0

# step NAME COMMAND...
# A command may end with a line `N passed, N failed`, which counts. One that cannot run on this machine prints the
# reason as its last line and exits with 77. Variables set for one step:
#   needs   programs and paths without which the step is reported as skipped
#   limit   seconds after which it counts as hung
#   always  runs whichever steps were chosen, because they depend on it
step() {
  local name=$1 need code started=$SECONDS
  shift
  if [[ $chosen == *" --list "* ]]; then
    [[ $listed == *" $name "* ]] || echo "$name"
    listed+="$name "
    return
  fi
  [[ -z ${chosen// /} || $chosen == *" $name "* || -n ${always:-} ]] || return 0
  count=$((count + 1))
  printf '\n=== %s: %s\n' "$name" "$*"
  for need in ${needs:-}; do
    if ! command -v "$need" >/dev/null && [ ! -e "$need" ]; then
      skip "$name" "$need is missing"
      return
    fi
  done
  timeout --kill-after=30 "${limit:-1800}" "$@" 2>&1 | tee "$reports/$count.log"
  code=${PIPESTATUS[0]}
  if [[ $code == 77 ]]; then
    skip "$name" "$(tail -n 1 "$reports/$count.log")"
    return
  fi
  echo "--- $name: exit code $code after $((SECONDS - started)) s"
  printf '%s\t%s\t%s\t%s\n' "$count" "$name" "$code" "$((SECONDS - started))" >>"$reports/steps"
}

skip() {
  echo "--- skipped: $2"
  printf '%s\t%s\tskipped\t0\t%s\n' "$count" "$1" "$2" >>"$reports/steps"
}

# vitest_step NAME COMMAND...: a step whose command passes its further arguments to vitest.
vitest_step() {
  step "$@" --reporter=default --reporter=json --outputFile="$reports/$((count + 1)).json"
}

soak_step() {
  step "$1" node build/scripts/soak.js "$@"
}

finish() {
  [[ $chosen == *" --list "* ]] || node .ci/sum.mjs "$reports"
}
