#!/usr/bin/env bash
# Implements the steps of action.yml. Inputs are environment variables, so it also works outside GitHub.
#
#   tools/package/action.sh prepare    print the binary's path and its cache key
#   tools/package/action.sh download   install the binary of the release ACTION_REF of ACTION_REPOSITORY, if there is one
#   tools/package/action.sh install    install the binary from WHEEL, or build it from this checkout
#   tools/package/action.sh sweep      sweep each line of SCENARIO, or test COMMAND or highwater.args; the first failure gives the exit code
set -euo pipefail
here=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tools/package/platform.sh
. "$here/tools/package/platform.sh"
folder=${RUNNER_TEMP:-/tmp}/highwater
program=$folder/bin/highwater

fail() {
  echo "::error title=Highwater::$*"
  exit 2
}

notice() { echo "::notice title=Highwater::$*"; }

# Sets a step output.
output() { echo "$1=$2" >>"${GITHUB_OUTPUT:-/dev/stdout}"; }

prepare() {
  local sources libc
  [[ $(platform) != *-windows ]] ||
    fail "this action does not support Windows runners: use a Linux runner, or install the wheel and run \"highwater sweep\" in a step"
  rm -f "$program" # An earlier step may have installed another wheel.
  sources=$(cd "$here" && find . -type d \( -name 'target*' -o -name .git \) -prune -o -type f -print0 |
    LC_ALL=C sort -z | xargs -0 "${sha256_command[@]}" | sha256 - | cut -c 1-16)
  # A binary that was built with a newer libc may not start with an older one.
  libc=$(getconf GNU_LIBC_VERSION 2>/dev/null | tr ' ' - || true)
  output program "$program"
  output key "highwater-$(uname -s)-$(uname -m)-${libc:-other}-$sources"
}

download() {
  local version release name expected actual
  version=$(version_of "$here")
  # A branch has the version of the last release too, but other code.
  [[ ${ACTION_REF:-} == "v$version" || ${ACTION_REF:-} =~ ^[0-9a-f]{40}$ ]] || return 0
  release=$GITHUB_SERVER_URL/$ACTION_REPOSITORY/releases/download/v$version
  name=highwater-$version-$(platform)
  if [ "$ACTION_REF" != "v$version" ] && [ "$(fetch "$release/COMMIT")" != "$ACTION_REF" ]; then
    echo "No release of this commit was found, so Highwater is built from source."
    return 0
  fi
  mkdir -p "$folder/bin"
  expected=$(fetch "$release/SHA256SUMS" | awk -v file="$name.tar.gz" '$2 == file { print $1 }') || expected=""
  if [ -z "$expected" ] || ! fetch "$release/$name.tar.gz" --output "$folder/release.tar.gz"; then
    notice "$name.tar.gz or its checksum is not available at $release, so Highwater is built from source."
    return 0
  fi
  actual=$(sha256 - <"$folder/release.tar.gz" | cut -d ' ' -f 1)
  [ "$actual" = "$expected" ] ||
    fail "$release/$name.tar.gz has the checksum $actual, but SHA256SUMS has $expected: run the job again, and report it if it stays"
  tar -xzf "$folder/release.tar.gz" -C "$folder/bin" --strip-components 1 "$name/highwater"
  output found true
}

fetch() { curl --fail --silent --show-error --location --retry 2 --connect-timeout 20 --max-time 300 "$@"; }

install() {
  if [ -n "${WHEEL:-}" ]; then
    # --target also works where the system's Python accepts no packages. Its version does not matter, since only the binary is used.
    PIP_ROOT_USER_ACTION=ignore python3 -m pip install --quiet --disable-pip-version-check --no-deps --ignore-requires-python \
      --upgrade --target "$folder" "$WHEEL" ||
      fail "the wheel cannot be installed"
  elif ! "$program" --version 2>/dev/null; then
    command -v cargo >/dev/null || fail "cargo is missing: install Rust in an earlier step, or give a wheel"
    # GitHub puts an action outside the repository under test, so here cargo ignores its toolchain and configuration.
    (cd "$here" && env -u RUSTFLAGS cargo install --locked --force --path highwater --root "$folder") ||
      fail "Highwater cannot be built"
  fi
  "$program" --version
}

# Prints the words of a text, one on each line. It splits at whitespace and honours quotes, without evaluating anything.
split_words() { xargs -n 1 printf '%s\n' <<<"$1"; }

# Succeeds if the caller's array `args` has the option $1.
has_option() {
  local word
  for word in ${args[@]+"${args[@]}"}; do
    [ "${word%%=*}" != "$1" ] || return 0
  done
  return 1
}

# Adds the options for the size of a sweep to the caller's array `args`.
add_size_options() {
  if [ -n "${MAX_FAULTS:-}" ]; then
    [[ $MAX_FAULTS =~ ^[0-9]+$ ]] || fail "the input max-faults is not a whole number: expected one such as 2"
    ! has_option --max-faults || fail "give the input max-faults or --max-faults in args, not both"
    args+=(--max-faults "$MAX_FAULTS")
  fi

  # Each seed would repeat all plans.
  if [ -n "${SEEDS:-}" ] || ! has_option --max-faults; then args+=(--seeds "${SEEDS:-1..200}"); fi
  # A merge refuses a budget.
  if [ -n "${BUDGET:-}" ] || ! has_option --merge; then args+=(--budget "${BUDGET:-5m}"); fi
}

# Refuses what the input `against` cannot be combined with in the caller's arrays `args` and `scenarios`.
check_against() {
  local scenario
  [ "$AGAINST" = base ] || fail "the input against can only be base: to compare with a file or folder, put --against OLD in args"
  [ ${#scenarios[@]} -gt 0 ] || fail "the input against needs the input scenario: remove it to test a command"
  has_option --max-faults || fail "the input against compares plans of faults: add the input max-faults, such as 1"
  ! has_option --against || fail "give the input against or --against in args, not both"
  ! has_option --shard || fail "a shard cannot be compared: remove --shard from args, or the input against"

  for scenario in "${scenarios[@]}"; do
    [[ $scenario != /* && /$scenario/ != */../* ]] ||
      fail "the input against cannot find $scenario in another commit: give its path from the repository's root, without \"..\""
  done
}

# Prints the value at the path of keys $@ in the event that started the workflow, or nothing.
event_value() {
  [ -n "${GITHUB_EVENT_PATH:-}" ] || return 0
  python3 -I -c '
import json, sys
with open(sys.argv[1], "rb") as file:
    value = json.load(file)
for key in sys.argv[2:]:
    value = value.get(key) or {}
print(value or "")' "$GITHUB_EVENT_PATH" "$@"
}

# Prints the commit to compare with, or nothing if the event has none.
base_commit() {
  local head parents
  head=$(event_value pull_request head sha) || return
  if [ -n "$head" ]; then
    # The default checkout merges the pull request into the tip of its base branch. The event's base can be older, and
    # the changes in between are not the pull request's. Unlike HEAD^1, the commit's text has parents in a shallow clone.
    parents=$(git cat-file commit HEAD | sed -n '1,/^$/s/^parent //p') || return
    if [[ $parents == *$'\n'"$head" ]]; then echo "${parents%%$'\n'*}"; else event_value pull_request base sha; fi
  elif [ "${GITHUB_EVENT_NAME:-}" = merge_group ]; then
    event_value merge_group base_sha
  elif [ "${GITHUB_EVENT_NAME:-}" = push ]; then
    # The first push of a branch or tag has only zeros here.
    event_value before | sed '/^0*$/d'
  fi
}

# Writes all files of the base commit to a new folder outside the workspace, and sets the caller's `base` to that folder.
# Leaves `base` empty if the event has no such commit.
export_base() {
  local prefix commit depth=()
  if ! prefix=$(git rev-parse --show-prefix) || [ -n "$prefix" ]; then
    fail "the input against needs a Git repository at the workspace's root: install git, and run actions/checkout without path"
  fi

  commit=$(base_commit) || fail "the input against cannot read the workflow's event: see that python3 is installed"
  if [ -z "$commit" ]; then
    notice "This event (${GITHUB_EVENT_NAME:-none}) has no earlier commit to compare with, so each scenario is judged on its own."
    return 0
  fi
  [[ $commit =~ ^[0-9a-f]{40,64}$ ]] || fail "the base in the workflow's event is not the hash of a commit: remove the input against"
  [ "$commit" != "$(git rev-parse HEAD)" ] ||
    fail "the checkout is the base commit $commit itself: check out the change, as actions/checkout does on the event pull_request"

  if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    # A depth would make a complete clone shallow for the job's later steps.
    [ "$(git rev-parse --is-shallow-repository)" = false ] || depth=(--depth 1)
    GIT_TERMINAL_PROMPT=0 git fetch --quiet --no-tags --no-recurse-submodules ${depth[@]+"${depth[@]}"} origin "$commit" ||
      fail "the base commit $commit cannot be fetched from origin: give actions/checkout persist-credentials: true or fetch-depth: 0"
  fi

  # `git archive` would leave out the files that have the attribute export-ignore.
  base=$(mktemp -d "$folder/base.XXXXXX")/files
  mkdir "$base"
  GIT_INDEX_FILE=$base.index git --work-tree "$base" read-tree --reset -u --no-sparse-checkout --no-recurse-submodules "$commit" ||
    fail "the files of the base commit $commit cannot be written to $base: see the error of git above"
  echo "Comparing with the commit $commit."
}

# Sweeps the scenario $1 with the options that follow, and compares it with its version in the caller's `base`, if any.
sweep_scenario() {
  local scenario=$1 earlier=$base/$1 printed=$base.printed summary=$base.summary code=0
  shift

  if [ -n "$base" ] && [ -e "$earlier" ]; then
    # Only Highwater can tell whether the two versions are comparable. If they are not, its refusal must leave no
    # annotation and no summary, or a change that repairs an invalid scenario could never pass.
    : >"$summary"
    GITHUB_STEP_SUMMARY=$summary "$program" sweep --against "$earlier" "$@" -- "$scenario" >"$printed" || code=$?
    if [ "$code" != 2 ] || ! grep -q -e 'this is the earlier version' -e 'it has no earlier version' "$printed"; then
      cat "$printed"
      cat "$summary" >>"${GITHUB_STEP_SUMMARY:-/dev/null}"
      return "$code"
    fi
    notice "$scenario cannot be compared with its version in the base commit, so it is judged on its own. The log has the reason."
  elif [ -n "$base" ]; then
    notice "$scenario is not in the base commit, so it is judged on its own."
  fi

  "$program" sweep "$@" -- "$scenario"
}

sweep() {
  local word words scenario code=0 this count=0 reports pages base="" names="/" args=() scenarios=() command=()
  words=$(split_words "${ARGS:-}") || fail "a quotation mark in args is not closed"
  [ -z "$words" ] || while IFS= read -r word; do args+=("$word"); done <<<"$words"
  # shellcheck disable=SC2153 # COMMAND is an input.
  words=$(split_words "${COMMAND:-}") || fail "a quotation mark in command is not closed"
  [ -z "$words" ] || while IFS= read -r word; do command+=("$word"); done <<<"$words"
  # shellcheck disable=SC2153 # SCENARIO is an input.
  while read -r scenario; do
    [ -z "$scenario" ] || scenarios+=("$scenario")
  done <<<"${SCENARIO//$'\r'/}"
  [ ${#scenarios[@]} -gt 0 ] || [ ${#command[@]} -gt 0 ] || [ -e highwater.args ] || [[ " ${args[*]:-}" == *" --options"* ]] ||
    fail "the input scenario or command is missing, and there is no file highwater.args"
  [ ${#scenarios[@]} = 0 ] || [ ${#command[@]} = 0 ] || fail "give the input scenario or command, not both"
  case ${FAIL_ON_LOSS:-false} in
    true) has_option --fail-on-loss || args+=(--fail-on-loss) ;;
    false) ;;
    *) fail "the input fail-on-loss is $FAIL_ON_LOSS, expected true or false" ;;
  esac
  if [ ${#scenarios[@]} -gt 0 ]; then
    add_size_options
  elif [ -n "${MAX_FAULTS:-}" ]; then
    fail "the input max-faults needs the input scenario: the test of a command chooses its own faults"
  fi
  [ -z "${AGAINST:-}" ] || check_against

  # shellcheck disable=SC2153 # JUNIT and SARIF are inputs.
  remove_earlier_report "$JUNIT" '<testsuites name="highwater"'
  # shellcheck disable=SC2153
  remove_earlier_report "$SARIF" '"name": *"highwater"'
  [ -z "${AGAINST:-}" ] || export_base
  reports=$(mktemp -d)
  if [ ${#scenarios[@]} = 0 ]; then
    # A run on real nodes has no page.
    # shellcheck disable=SC2153 # PAGES is an input.
    has_option --live || args+=(--html "$PAGES")
    [ -z "${SEEDS:-}" ] || args+=(--seeds "$SEEDS")
    # Without seeds, the default budget would not limit the test but prolong it.
    [ -z "${BUDGET:-}${SEEDS:-}" ] || args+=(--budget "${BUDGET:-5m}")
    "$program" test --github --sarif "$reports/1.sarif" --junit "$reports/1.xml" \
      --jsonl "$reports/runs" "${args[@]}" -- ${command[@]+"${command[@]}"} || code=$?
    keep_saved_runs "$reports/runs"
  fi
  # Before bash 4.4, an empty array counts as unset.
  for scenario in ${scenarios[@]+"${scenarios[@]}"}; do
    count=$((count + 1))
    echo "== $scenario"
    this=0
    # Keep the pages of equally named scenarios from different folders apart.
    # shellcheck disable=SC2153 # PAGES is an input.
    pages=$PAGES
    [[ "$names" != *"/$(basename "$scenario")/"* ]] || pages=$PAGES/$count
    # The scenarios in a folder can have any name.
    [ ${#scenarios[@]} = 1 ] || [ ! -d "$scenario" ] || pages=$PAGES/$count
    names+="$(basename "$scenario")/"
    sweep_scenario "$scenario" --github --sarif "$reports/$count.sarif" \
      --junit "$reports/$count.xml" --html "$pages" ${args[@]+"${args[@]}"} || this=$?
    keep_counter_examples
    # The next sweep would replace this overview.
    if [ ${#scenarios[@]} -gt 1 ] && grep -qsx -e '<!--highwater:overview-->' -- "$pages/index.html"; then
      mv -- "$pages/index.html" "$pages/index-$(basename -- "$scenario" .json).html"
    fi
    # Any other failure takes precedence over an incomplete sweep (7).
    if [ "$code" = 0 ] || { [ "$code" = 7 ] && [ "$this" != 0 ]; }; then code=$this; fi
    [ "$this" != 130 ] || break
  done

  output name "$(report_name "$JUNIT")-${GITHUB_JOB:-job}-${JOB_INDEX:-0}"
  collect sarif "$SARIF" "$reports"/*.sarif
  collect junit "$JUNIT" "$reports"/*.xml
  rm -rf "$reports"
  [ -z "$base" ] || rm -rf "${base%/files}"
  # An invalid scenario leaves no page.
  find "$PAGES" -type d -empty -delete 2>/dev/null || true
  [ ! -d "$PAGES" ] || output pages "$PAGES"
  return "$code"
}

# Removes the file $1, so that a cancelled job leaves no green report. Fails unless it has the pattern $2 of Highwater's.
remove_earlier_report() {
  [ -f "$1" ] || return 0
  [ ! -s "$1" ] || grep -q -e "$2" -- "$1" || fail "$1 already exists, and is not a report that Highwater has written: choose another file"
  rm -f -- "$1"
}

# Prints a name for the artifact and the SARIF category. Different paths give different names.
report_name() {
  if [[ $1 =~ ^[A-Za-z0-9_.-]+\.xml$ ]]; then
    printf '%s' "${1%.xml}"
  else
    printf '%s-%s' "$(printf '%s' "$(basename -- "$1" .xml)" | tr -c 'A-Za-z0-9_.-' _)" "$(sha256 - <<<"$1" | cut -c 1-8)"
  fi
}

# Copies the scenarios and the output that `highwater test` saved to the pages, which are uploaded.
keep_saved_runs() {
  local name file
  while IFS= read -r name; do
    for file in "$name.json" "$name.log"; do
      if [ -f "$file" ]; then mkdir -p "$PAGES" && cp "$file" "$PAGES/"; fi
    done
  done < <(sed -n 's/.*"reproduce":"highwater run \([A-Za-z0-9_-]*\)\.json .*/\1/p' "$1" 2>/dev/null)
}

# Copies the counter-examples to the pages. One with passwords or programs can be read only by its owner, and is left out.
keep_counter_examples() {
  [ ! -d highwater-results ] ||
    find highwater-results -type f -name '*plan-*.json' -perm -g+r -exec cp -- {} "$PAGES/" \;
}

# Copies or merges reports into the requested file. An invalid scenario may have no report.
collect() {
  local kind=$1 into=$2
  shift 2
  [ -e "$1" ] || return 0
  mkdir -p "$(dirname "$into")"
  if [ $# = 1 ]; then cp "$1" "$into"; else "$here/tools/package/merge" "$into" "$@"; fi
  output "$kind" "$into"
}

case ${1:-} in
  prepare | download | install | sweep) "$1" ;;
  *) echo "usage: tools/package/action.sh prepare|download|install|sweep" >&2 && exit 2 ;;
esac
