# shellcheck shell=bash
# The table of all checks, which .ci/run reads. The workflows get their jobs from it too.
#
#   job TIER NAME [background]         begins or continues a group of checks, which gets a machine of its own in a workflow
#   check NAME MINUTES TOOLS COMMAND   a check of that job, with its time limit on two idle cores
#   build NAME MINUTES TOOLS COMMAND   something that checks can list among their tools; it is built once
#
# Any other tool is one that .ci/install knows. Checks run in this order, and none may rely on an earlier one.
#
# The checks of a background job run beside the others, with a low priority. So they use the time in which other checks
# wait for real nodes or a browser, or need only one core. They must not have real timeouts or fixed ports.

checked=target/checked/highwater
packaged=target/$(uname -m)-unknown-linux-musl/dist/highwater
wheel='target/packages/*.whl'
kafka_home=target/clients/apache-kafka
judge_plans="tests/judge_of_plans/judge-plans $checked"
releases="tests/interop/releases --highwater $checked"
# Builds with other flags or targets would undo those of `cargo test`, or wait for their lock.
aside="--target-dir target/checks"
all_tests="cargo test --profile checked --no-fail-fast -- --include-ignored"
databases="curl jq postgres redis-server sqlite3"
languages="python go node java"

build checked 40 "" "cargo build --profile checked --bin highwater"
build packaged 60 "wasm32-unknown-unknown musl-gcc" "tools/package/static"
build packages 5 "packaged python groff" "rm -rf target/packages && tools/package/build $packaged target/packages"
build apache-kafka 10 "python java" "cd tests/interop && python3 -c 'import installed; installed.kafka()'"

# quick: what to run before a commit. It needs no toolchain but Rust.
# merge: what every change must pass, together with quick. It has the linters, and every check that guards a verdict,
# determinism or stored data.
#
# The order keeps both cores busy. The foreground begins with the checks that leave a core idle, while the background
# compiles the tests. Both end with checks that use all cores, so it does not matter which of them ends first.

job merge scripts
check scripts 15 "$languages linters page-modules" ".ci/scripts"
check workflows 2 "actionlint linters" "actionlint"
check manual-links 2 "python mdbook" "tools/site/build --manual-only"
check script-tests 3 "checked linters mdbook" \
  "pytest --quiet -p no:cacheprovider .ci tools/json_output tools/site tools/package tests/test_known_findings.py"
# Advisories are skipped: their database is not in a package registry.
check licences 3 cargo-deny "cargo deny check --hide-inclusion-graph licenses bans sources"

job merge page
check page 25 "checked page-modules chromium" \
  "cd page && HIGHWATER=../$checked LESSON_SEEDS=1 CLICK_SEQUENCES=5 WORK_SEEDS=1 node check short && git diff --exit-code dist"

job merge programs
check broker-kills 10 "checked python" ".ci/server $checked"
# Three tests repeat a long gate for many services. Here, each takes one of them.
check services 15 "checked python $databases" "
  tests/interop/services/run $checked --durations 10 test_{command,exemptions,gate,old_files,recovery,targets,verdict,writes}.py \
    test_kernel.py::test_probes_agree_with_linux \
    -k 'not (test_a_mistake_fails or test_the_lost_leader or test_old_files) or short-flush or west or (test_old_files and rejected-write)'"
check programs 10 "checked $languages $databases" \
  "tests/interop/programs --highwater $checked 'python/(early_commit|ignored_errors|double_charge|acks_one)|postgres/|digests'"
check program-outages 5 "checked $languages" "tests/interop/program-outages --highwater $checked"
check simulated-kafka 15 "checked python java" "$releases digest"

job merge manual
check manual 20 "checked $languages kcat $databases" ".ci/manual $checked"
check json-keys 10 "checked linters kcat" "target/lint/bin/python tools/json_output/check-keys $checked"

job quick tests background
check format 2 rustfmt "
  cargo fmt --all --check
  cargo fmt --check --manifest-path tests/fuzz/Cargo.toml
  cargo fmt --check --manifest-path tests/wire-compat/Cargo.toml"
check first-lab 20 "" ".ci/first-lab"

job quick tests
check test 30 "" "cargo test"

# Listing the slow tests compiles them.
job merge slow-tests background
check ignored-tests 20 checked ".ci/ignored-tests"

job merge slow-tests
# Another test makes the first 24 of the thousand runs, and the check `sweeps` runs generated scenarios.
check slow-tests 30 checked "
  cargo slow-tests --skip in_a_thousand_runs --skip exercises_fail_without_their_decisive_step \
    --skip a_fifth_of_the_scenarios_has_the_size --skip most_transactional_clients_have_input"

# In the directory of `cargo test`, whose macros, build scripts and C libraries it reuses.
job quick clippy background
check clippy 15 clippy "cargo clippy --quiet --workspace --all-targets -- -D warnings"

job merge sweeps background
# The core has no clock, thread, socket or file.
check bare-metal 5 x86_64-unknown-none \
  "cargo check --quiet --target x86_64-unknown-none $aside -p highwater-wire -p highwater-broker-core -p highwater-client"
check causes 3 "checked python" "tests/judge_of_causes/judge $checked --failures 8"
check plans 3 "checked python" "$judge_plans predictions one-replica-no-idempotence two-racks"
check budgets 5 "checked valgrind" ".ci/budget $checked --checked"
check sweeps 5 checked ".ci/sweeps $checked"

# nightly: whole suites, packages and other platforms, with fixed seeds. A failure is a bug.
#
# As above, the foreground begins with the checks that mostly wait.

job nightly clients
check client-libraries 10 "checked python go node" "tests/interop/run --highwater $checked"
check kafka-tools 3 "checked python" "tests/interop/side-by-side --highwater $checked"
check shell 5 "checked python kcat" "tests/interop/shell/compare --highwater $checked --lines 2000"
check security 10 "checked $languages kcat" "tests/interop/security --highwater $checked"
check crash 15 "checked python" "
  tests/interop/crash --highwater $checked --seed 1 --rounds 30
  tests/interop/crash --highwater $checked --seed 1 --rounds 10 --power"

# Against Apache Kafka on real sockets.
job nightly interop
check disk-faults 10 "checked python java" "tests/interop/disk-faults --highwater $checked"
check damaged-logs 5 "checked python java" "tests/interop/damaged-logs --highwater $checked"
check audit 5 "checked python java" "tests/interop/audit --highwater $checked"
check mirror 10 "checked python java" "
  tests/interop/mirror --highwater $checked
  tests/interop/mirror --highwater $checked --exactly-once"
check mixed 30 "checked apache-kafka" "tests/interop/mixed --highwater $checked --kafka-home $kafka_home"

job nightly page
check page-full 30 "checked page-modules chromium kcat" "cd page && HIGHWATER=../$checked HIGHWATER_LONG=1 FULL_SEARCH=1 node check"

# Apache Kafka's nodes in the simulator.
job nightly kafka
check releases 30 "checked python java kcat" "
  $releases refusals checksums settings digests older faults truncation last_leader stall interrupts upgrade \
    java_client two_builds"
check json-keys-full 5 "checked linters kcat java" "target/lint/bin/python tools/json_output/check-keys $checked --kafka 3.9.1"

job nightly packages
check package-digests 5 "checked packages" "
  report=\$($checked run kill-broker-1 --seed 7 --json)
  digest=\$(grep -o '\"digest\":\"b3[0-9a-f]*\"' <<<\"\$report\" | cut -d '\"' -f 4)
  tools/package/check target/packages \$digest"
check package-budgets 10 "packaged valgrind time" "
  .ci/budget $packaged
  .ci/budget $packaged --nightly
  peak_kib=\$(/usr/bin/time -f %M $packaged run scenarios/bench/hundred-brokers.json --seed 1 2>&1 >/dev/null)
  echo \"peak memory: \$((peak_kib / 1000)) MB, budget: 450 MB\"
  [ \$peak_kib -le 450000 ]"
check page-simulator 15 "packaged page-modules chromium" "
  page/check-wasm page/highwater.wasm $packaged 5
  cd page && HIGHWATER=../$packaged node check simulator"
check site 10 "packaged python mdbook page-modules chromium" "
  tools/site/build --binary $packaged --simulator page/highwater.wasm.xz
  tools/site/check"
check installed-wheel 5 "packages kcat" ".ci/installed wheel $wheel"
check fixtures 10 "packages $languages" "tests/interop/fixtures --wheel $wheel"
check services-full 25 "packaged python $databases" "tests/interop/services/run $packaged"
check package-programs 15 "packaged $languages $databases" "
  tests/interop/programs --highwater $packaged
  tests/interop/programs --highwater $packaged --full '^scenarios'"
# The slow commands of README and install.md only build and test, as first-lab, test, packages and installed-git do.
check manual-slow 25 "packaged $languages kcat $databases" \
  ".ci/manual --slow $packaged docs/{apache-kafka,kafka-bugs,guides/test-a-service}.md"
check ci-examples 15 packages ".ci/examples $packaged $wheel"
check fleet 3 "packaged python" "fleet/test_paths.py $packaged"

job nightly installation
check installed-git 20 "python kcat" ".ci/installed git"

job nightly platforms
check wine 45 "checked python node" ".ci/emulated windows $checked"

job nightly tests
check tests-full 60 "" "
  export PROPTEST_CASES=2000 PROPERTY_DRAWS=300 AUDIT_DRAWS=0..10 OBSERVER_SEEDS=1..100 KILLS=100 FULL_SWEEPS=1
  $all_tests --skip ci_guide::
  # These two ranges have generators of their own: for harsh faults, and for messages that wait.
  COUNT_DRAWS=1000000..1000500 $all_tests reports_agree_with_the_judge
  COUNT_DRAWS=2001000..2001500 $all_tests reports_agree_with_the_judge"

# Each of these compiles the workspace, or a part of it, once more.
job nightly lints background
check rustdoc 10 "" "RUSTDOCFLAGS='--cfg madsim -D warnings' cargo doc --quiet --workspace --no-deps $aside"
check fuzz-lints 10 clippy \
  "cargo clippy --quiet --locked --manifest-path tests/fuzz/Cargo.toml --all-targets $aside -- -D warnings"
# A path is larger on Windows, which takes some types over the limits of two lints. The C libraries are never linked.
check windows 10 "clippy x86_64-pc-windows-gnu mingw" "
  cargo clippy --quiet --all-targets --target x86_64-pc-windows-gnu $aside -p highwater-os -- -D warnings
  CFLAGS=-O0 cargo clippy --quiet --lib --bins --test all --target x86_64-pc-windows-gnu $aside -- \
    -D warnings -A clippy::result_large_err -A clippy::large_enum_variant"
# RUSTFLAGS replaces the `--cfg madsim` of .cargo/config.toml. Users and packages build without it too.
check webassembly 10 wasm32-unknown-unknown \
  "RUSTFLAGS='-D warnings' cargo check --quiet --locked --target wasm32-unknown-unknown $aside -p highwater-page-wasm"
check other-platforms 15 "python clippy aarch64-apple-darwin" "
  cargo clippy --quiet --all-targets --target aarch64-apple-darwin $aside -p highwater-os -- -D warnings
  .ci/platforms"

job nightly platforms background
check arm64 25 "checked python" ".ci/emulated arm64 $checked"

job nightly features background
# A run that is not deterministic would be found.
check nondeterminism 10 "" "cargo test --features highwater/nondeterministic --test meta -- --include-ignored"
check unused-messages 10 "" "cargo test -p highwater-wire --features all-messages"
check other-codecs 15 clippy "
  cargo clippy --manifest-path tests/wire-compat/Cargo.toml --all-targets -- -D warnings
  cargo test --release --manifest-path tests/wire-compat/Cargo.toml"
check library 15 clippy "
  RUSTFLAGS='' cargo clippy --quiet --locked -p highwater --no-default-features --target-dir target/library -- -D warnings
  .ci/library"

job nightly features
check rdkafka 15 rustfmt "tests/interop/rdkafka/run"

job nightly sweeps background
check budget-pairs 10 "checked valgrind python" ".ci/budget $checked --pairs"
check causes-full 20 "checked python" "
  tests/judge_of_causes/judge $checked --files scenarios/incidents/*.json
  tests/judge_of_causes/judge $checked --failures 100"
check plans-full 25 "checked python" "
  $judge_plans predictions --jobs 2
  $judge_plans shortcuts one-replica two-racks acks-0 --jobs 2
  $judge_plans division two-racks two-replicas-acks-1"
check sweeps-full 15 checked ".ci/sweeps $checked 10"

# hunt: new seeds, and searches that take too long for the nightly. A check fails only for a finding that neither its own
# script nor tests/known_findings.py lists. HUNT_SEED repeats the seed that a check's log names.

seed=${HUNT_SEED:-$((RANDOM * 32768 + RANDOM))}
# The judge of counts has a generator for each million draws.
draw=$((seed % 990000))

job hunt fuzz
check fuzz 180 "python cargo-fuzz" "tests/fuzz/fuzz --seed $seed --seconds ${FUZZ_SECONDS:-120}"

job hunt properties
check new-properties 60 "" "echo seed $seed && PROPTEST_RNG_SEED=$seed PROPTEST_CASES=2000 $all_tests"
check new-draws 120 "" "
  echo seed $seed
  COUNT_DRAWS=$((1000000 + draw))..$((1002000 + draw)) $all_tests reports_agree_with_the_judge
  COUNT_DRAWS=$((2000000 + draw))..$((2002000 + draw)) $all_tests reports_agree_with_the_judge
  INVARIANT_DRAWS=$draw..$((draw + 2000)) $all_tests invariants_agree_with_the_film
  AUDIT_DRAWS=$draw..$((draw + 50)) $all_tests drawn_clusters_have_the_same_findings
  OBSERVER_SEEDS=$seed..$((seed + 999)) cargo test --profile checked --test observed -- --include-ignored agreement::"
check mutants 90 "" "MUTANTS_SHOWN=20 FULL_SWEEPS=1 $all_tests unrelated"
check node-kills 90 checked "
  KILLS=1000 $all_tests kills::
  echo seed $seed
  tests/interop/crash --highwater $checked --seed $seed --rounds 100"

job hunt sweeps
check new-seeds 120 checked "
  echo seed $seed
  $checked sweep scenarios/labs scenarios/kills --seeds $seed..$((seed + 99))
  $checked sweep scenarios/lessons scenarios/challenges --seeds $seed..$((seed + 999))
  $checked sweep scenarios/chaos/sound-*.json --seeds $seed..$((seed + 3999))"
check more-plans 120 "checked python" "
  $judge_plans predictions --seeds 2 3 --jobs 2
  $judge_plans shortcuts two-replicas-unclean no-idempotence combined-controllers three-racks-one-controller \
    two-racks-and-a-witness version-4.0 --jobs 2"
check production-plans 30 "" "SAMPLED_PLANS=300 $all_tests shortcuts_hide_nothing"
check ci-guide 60 "" "FULL_SWEEPS=1 cargo slow-tests ci_guide:: --test-threads 1"
check all-designs 15 "" "ALL_DESIGNS=1 cargo slow-tests every_design_gets_the_mark"
check page-work 30 "checked page-modules chromium" "cd page && HIGHWATER=../$checked WORK_SEEDS=40 node check work"

job hunt kafka
check new-kafka-seeds 180 "checked python java" "$releases hunt --seeds $seed..$((seed + 19))"

# Searches for differences from Apache Kafka's nodes and Java clients.
job hunt comparisons
check releases-full 120 "checked python java kcat" "$releases"
check plans-on-kafka 30 "checked python java" "$judge_plans kafka two-replicas-acks-1 min-isr-2-unclean version-3.9"
check lessons-on-kafka 70 "checked java page-modules chromium" "cd page && HIGHWATER=../$checked LESSON_SEEDS=20 KAFKA=4.3.1 node check course"
check java-clients 60 "checked python java" "
  tests/interop/java-labs --highwater $checked
  tests/interop/java-waits --highwater $checked"
check timeouts 15 "checked python java" "tests/interop/timeouts --highwater $checked"

job hunt programs
check programs-full 240 "checked $languages $databases" "tests/interop/programs --full --highwater $checked"
check fixtures-repeated 30 "checked $languages" "tests/interop/fixtures --full --highwater $checked"

job hunt libraries
check program-outages-full 30 "checked $languages" "tests/interop/program-outages --draws 100 --highwater $checked"
check reported-bugs 30 "checked python $databases" "tests/interop/services/run $checked reported/gates.py"
check library-bugs 60 "checked $languages jq kcat" "
  (cd tests/interop/hunt/go && go vet ./...)
  tests/interop/hunt/run $checked --bugs
  tests/interop/hunt/run $checked -- --faults lost-ack,kill-before-commit,restart --seeds 1..3"
