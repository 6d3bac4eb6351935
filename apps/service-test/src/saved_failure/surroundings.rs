//! Fingerprints of the build, the folder, the variables and the files of a run, to say later which have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use scenario::Scenario;
use serde::{Deserialize, Serialize};
use sim::runner::Addons;
use xxhash_rust::xxh3::xxh3_64;

/// A larger file is known by its size alone.
const MAX_HASHED_BYTES: u64 = 256 << 20;
const KAFKA: &str = "Apache Kafka";

/// A short hash for each name. It keeps the folder and the values of variables out of a file that will be committed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Surroundings(BTreeMap<String, String>);

impl Surroundings {
    pub fn of(scenario: &Scenario, addons: &Addons, build: &str) -> Surroundings {
        let mut all = Surroundings::default();
        all.add("Highwater's build", build.as_bytes());
        if let Some(release) = addons.distribution() {
            all.add(
                KAFKA,
                [release.fingerprint(), release.log_level().unwrap_or_default()].concat().as_bytes(),
            );
        }
        let Some(host) = &addons.host else { return all };

        all.add("the folder", host.working_dir.as_os_str().as_encoded_bytes());
        for (name, value) in &host.env {
            all.add(name, value.as_bytes());
        }
        for (_, program) in scenario.programs() {
            let dir = host.working_dir.join(program.dir.as_deref().unwrap_or("."));
            for word in &program.command {
                if let Some(content) = content(&dir.join(word)) {
                    all.add(word, &content);
                }
            }
        }
        all
    }

    pub fn has_kafka(&self) -> bool {
        self.0.contains_key(KAFKA)
    }

    fn add(&mut self, name: &str, content: &[u8]) {
        self.0.insert(name.to_owned(), format!("{:08x}", xxh3_64(content) as u32));
    }

    /// Returns the names of all that was added, removed or changed.
    pub fn differences(&self, other: &Surroundings) -> Vec<String> {
        let names: BTreeSet<&String> = self.0.keys().chain(other.0.keys()).collect();
        names.into_iter().filter(|name| self.0.get(*name) != other.0.get(*name)).cloned().collect()
    }
}

/// Returns `None` unless the path is that of an ordinary file.
fn content(path: &Path) -> Option<Vec<u8>> {
    let size = path.metadata().ok().filter(|metadata| metadata.is_file())?.len();
    if size > MAX_HASHED_BYTES { Some(size.to_be_bytes().into()) } else { std::fs::read(path).ok() }
}
