# Shortcuts. You can also type each of these commands yourself.

# List the shortcuts
default:
    @just --list

# The first lab: kill broker-1 and watch
lab NAME="kill-broker-1":
    cargo run --release -- run scenarios/labs/{{NAME}}.json

# Run the everyday tests
test:
    cargo test

# Run a lab with a thousand seeds
sweep NAME="kill-broker-1" SEEDS="1..1000":
    cargo run --release -- sweep scenarios/labs/{{NAME}}.json --seeds {{SEEDS}}

# Make a new scenario from each seed and run it, for ten minutes
explore SEEDS="1..1000000":
    cargo run --release -- explore --seeds {{SEEDS}} --budget 10m

# Measure speed, as ratios to baselines of the same run
bench:
    cargo bench

# Check formatting and lints
check:
    cargo fmt --all --check
    cargo clippy --workspace --all-targets -- -D warnings

# Generate the messages and records of wire from its schema tables
wire:
    cargo run -p highwater-wire-gen

# Compare our encoder and decoder with two others
compat:
    cargo test --release --manifest-path tests/wire-compat/Cargo.toml

# Let other people's Kafka clients use a real cluster: ours, or with `--kafka-home DIR` an Apache Kafka
clients *ARGS:
    cargo build
    tests/interop/run {{ARGS}}

# Kill random nodes of a real cluster for ten minutes, while clients work, and check what these saw
crash *ARGS:
    cargo build
    tests/interop/crash {{ARGS}}

# Compare the speed, processor time and memory of real nodes with those of the Apache Kafka in `--kafka-home DIR`
bench-kafka *ARGS:
    cargo build --release
    tests/interop/bench {{ARGS}}

# Type the same commands on an Apache Kafka (`--kafka-home DIR`) and on Highwater, and compare what they print
side-by-side *ARGS:
    cargo build
    tests/interop/side-by-side {{ARGS}}

# Let Highwater and the Apache Kafka of `--kafka-home DIR` share disks, brokers and controllers
mixed *ARGS:
    cargo build
    tests/interop/mixed {{ARGS}}

# Reproduce the bugs of docs/kafka-bugs.md on Apache Kafka: all, or those named, such as A51
kafka-bugs *ARGS:
    tests/interop/kafka-bugs {{ARGS}}

# Give a target of tests/fuzz/ new inputs for ten minutes, from those in SEEDS on (needs nightly and `cargo install cargo-fuzz`)
fuzz TARGET *SEEDS:
    mkdir -p tests/fuzz/corpus/{{TARGET}}
    cargo +nightly fuzz run --fuzz-dir tests/fuzz --dev --sanitizer none {{TARGET}} tests/fuzz/corpus/{{TARGET}} {{SEEDS}} -- -max_total_time=600

# Make a wheel, a tarball and a Debian package in target/package, and try each
package:
    tools/package/static --guided
    rm -rf target/package
    tools/package/build target/guided/highwater target/package
    tools/package/check target/package

# Run everything that CI runs
ci:
    bash .ci/run

# Run the long checks of a nightly build
nightly:
    bash .ci/nightly
