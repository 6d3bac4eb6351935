//! Runs one scenario once and does nothing else. Meant as a target for profilers.
//!
//! `cargo build --profile bench -p highwater-sim --example one_run`, then
//! `valgrind --tool=callgrind target/release/examples/one_run SCENARIO [VARIANT] [--seed SEED]`

use std::path::Path;

use scenario::load;
use sim::runner::{Setup, run};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    let mut args: Vec<String> = std::env::args().skip(1).collect();
    let seed = match args.iter().position(|arg| arg == "--seed") {
        Some(at) => {
            args.drain(at..).nth(1).and_then(|seed| seed.parse().ok()).expect("a seed follows --seed")
        }
        None => 1,
    };
    let path = args.first().expect("the first argument is a scenario file");
    let file = load(Path::new(path)).expect("the scenario file is valid");
    let scenario = file.variant(args.get(1).map(String::as_str)).expect("the scenario has this variant");
    let outcome = run(&scenario, &Setup::of_seed(seed)).expect("the scenario can be run");
    println!("{} {} frames {}", outcome.report.verdict.name(), outcome.report.frames, outcome.report.digest);
}
