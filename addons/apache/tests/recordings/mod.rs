//! Compares the core with stored runs of Apache Kafka, so that these tests need no Java.
//!
//! A file in this folder holds a scenario, and what `highwater compare` takes from Kafka's run of it. To record the
//! files that are missing, or whose scenario has changed, name a binary that can supervise Kafka's nodes:
//!
//! ```sh
//! RECORD_WITH=$PWD/target/checked/highwater cargo slow-tests channels:: failovers::
//! ```

use std::path::{Path, PathBuf};

use apache::compare::{self, Comparison, Observation, Options};
use apache::release::{Context, Release, Source};
use scenario::Scenario;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim::runner::{self, Addons, Setup};
use supervisor::SupervisorCommand;

/// The default of `--core-seeds`.
const CORE_SEEDS: u64 = 200;

#[derive(Serialize, Deserialize)]
struct Recording {
    scenario: Value,
    observation: Observation,
}

/// A scenario on the core, and Kafka's run of it.
pub struct Pair {
    on_core: Scenario,
    pub kafka: Observation,
}

fn options() -> Options {
    Options {
        addons: Addons::default(),
        seed: 1,
        seed_of_releases: 1,
        max_seeds: CORE_SEEDS,
        handle: Default::default(),
    }
}

impl Pair {
    pub fn load(name: &str, version: &str, document: &Value) -> Pair {
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/recordings/{name}-{version}.json"));
        let file = scenario::parse(&path, format!("{document:#}")).unwrap_or_else(|error| panic!("{error}"));
        let on_core = file.variant(None).unwrap_or_else(|error| panic!("{error}"));

        // A scenario that fails on both sides would be the same too.
        let report = runner::run(&on_core, &Setup::of_seed(1)).unwrap().report;
        let failed = report.steps.iter().find(|step| step.held == Some(false));
        assert!(failed.is_none(), "{name}: {failed:?}\n{document}");

        let stored =
            std::fs::read(&path).ok().map(|json| serde_json::from_slice::<Recording>(&json).unwrap());
        let recording = stored.filter(|stored| stored.scenario == *document).unwrap_or_else(|| {
            let recording = Recording { scenario: document.clone(), observation: record(&on_core, version) };
            std::fs::write(&path, serde_json::to_string(&recording).unwrap() + "\n").unwrap();
            recording
        });
        Pair { on_core, kafka: recording.observation }
    }

    pub fn run_core(&self) -> Observation {
        Observation::of(&self.on_core, &Addons::default(), 1, &options()).unwrap()
    }

    /// Returns what `highwater compare` finds different or cannot decide. It is empty for SAME.
    pub fn differences(&self) -> Vec<String> {
        let comparison = compare::compare_with(&self.on_core, vec![self.kafka.clone()], &options());
        let Comparison { differences, releases, not_compared, .. } = comparison.unwrap().unwrap();

        let differing = differences
            .iter()
            .map(|it| format!("{}: {} on the core, {} on Kafka", it.subject, it.core, it.releases[0].value));
        differing.chain(not_compared.into_iter().take(releases[0].undecided)).collect()
    }
}

fn record(on_core: &Scenario, version: &str) -> Observation {
    let binary = std::env::var_os("RECORD_WITH").map(PathBuf::from);
    let binary = binary.expect("this scenario has no recording: see addons/apache/tests/recordings/mod.rs");

    let options = options();
    let supervisor = SupervisorCommand::of_highwater(&binary);
    let context = Context { supervisor, build: "recordings", handle: &options.handle, announce: &|_| {} };
    let release = Release::load(&Source::Maven(version.to_owned()), &[], &context).unwrap();

    let on_kafka = Addons { nodes: Some(apache::nodes::addon(release.nodes())), ..Addons::default() };
    Observation::of(on_core, &on_kafka, options.seed_of_releases, &options).unwrap()
}
