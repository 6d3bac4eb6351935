//! Measures a rebalance of a large group: 200 members share 1,000 partitions, one member dies, and the
//! partitions are reassigned.
//!
//! A step is the handling of one input by one state machine. No coordinator, assignor or member may take more
//! than 50 ms for a step. Steps are measured in CPU time, using the runtime that does not intercept the C
//! library's clocks.
//!
//! `cargo bench -p highwater-sim --bench large_group`.
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use scenario::load;
use sim::build;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sans_io::Nanos;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SEED: u64 = 1;
/// Time allowed for the first generation, and for the one that follows a member's death (the session timeout
/// is 45 s).
const STEADY: Nanos = Nanos::from_secs(20);
const REBALANCED: Nanos = Nanos::from_secs(60);

/// Returns the CPU time used by this process.
fn cpu_time() -> Duration {
    cpu_time::ProcessTime::now().as_duration()
}

/// Runs for `span`, and returns the duration of the longest step and the number of steps.
fn longest(sim: &mut world::Simulation, span: Nanos) -> Result<(Duration, u64), RunFailure> {
    let until = sim.world().now() + span;
    let (mut longest, mut steps) = (Duration::ZERO, 0);
    while sim.world().next_at().is_some_and(|next| next <= until) {
        let start = cpu_time();
        sim.step()?;
        longest = longest.max(cpu_time().saturating_sub(start));
        steps += 1;
    }
    Ok((longest, steps))
}

fn measure(variant: Option<&str>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/bench/large-group.json");
    let file = load(&path).expect("the scenario loads");
    let scenario = Arc::new(file.variant(variant).expect("the variant exists"));
    let mut runner = ScenarioRunner::new(scenario.clone(), SEED);
    let world = build::world(&scenario, SEED).expect("the world can be built");
    let (_, measured) = world::run_in(world::Runtime::Plain, world, async move |sim| {
        runner.begin(sim).await?;
        let first = longest(sim, STEADY)?;
        let member = sim.world().proc("billing.1").expect("the member has a process");
        sim.kill(member).await.expect("the member is running");
        let second = longest(sim, REBALANCED)?;
        Ok::<_, RunFailure>((first, second))
    })
    .expect("the simulator does not fail");
    let (first, second) = measured.expect("the run does not fail");
    for (label, (longest, steps)) in [("joining", first), ("after a death", second)] {
        let ms = longest.as_secs_f64() * 1e3;
        let name = format!("{} {label}, longest of {steps} steps", variant.unwrap_or("range"));
        let within_budget = if ms <= 50.0 { "held" } else { "NOT HELD" };
        println!("{name:60} {ms:9.2} ms   <= 50   {within_budget}");
    }
}

fn main() {
    for variant in [None, Some("sticky")] {
        measure(variant);
    }
}
