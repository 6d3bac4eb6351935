//! Draws labs, incidents and runs of mutants for the property tests of whole runs.
//!
//! `PROPERTY_DRAWS` is the number of draws, or a range such as `17..18`.

use std::collections::BTreeSet;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use rayon::prelude::*;
use scenario::Scenario;
use scenario::mutants::catalogue::CATALOGUE;
use serde_json::{Value, json};

pub struct Draw {
    random: ChaCha8Rng,
    path: PathBuf,
    pub document: Value,
    pub seed: u64,
}

impl Draw {
    /// Takes the files in turn, and the mutants too. A mutant gets the seed that is known to show it.
    fn new(number: u64, mutant_every: u64) -> Draw {
        let round = (number / mutant_every) as usize;
        let has_mutant = number.is_multiple_of(mutant_every) && cfg!(feature = "mutants");
        let mutant = has_mutant.then(|| &CATALOGUE[round % CATALOGUE.len()]);
        let files = [files("incidents"), files("labs")].concat();
        let (path, seed) = match mutant {
            Some(entry) => (search::hunt::path(entry.run.0), entry.run.1),
            None => (files[(number as usize - round) % files.len()].clone(), number),
        };
        let mut document: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        if let Some(entry) = mutant {
            match document.get_mut("clusters").and_then(Value::as_object_mut) {
                Some(all) => all.values_mut().for_each(|each| each["mutants"] = json!([entry.mutant])),
                None => document["cluster"]["mutants"] = json!([entry.mutant]),
            }
        }
        Draw { random: ChaCha8Rng::seed_from_u64(number), path, document, seed }
    }

    pub fn below(&mut self, count: usize) -> usize {
        self.random.next_u32() as usize % count
    }

    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len())]
    }

    pub fn scenario(&self) -> Result<Scenario, String> {
        let file = scenario::parse(&self.path, self.document.to_string());
        let scenario = file.and_then(|file| file.variant(None)).map_err(|error| error.to_string())?;
        Ok(scenario.drawn(self.seed).unwrap())
    }
}

fn files(folder: &str) -> Vec<PathBuf> {
    let entries = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios").join(folder).read_dir();
    let paths: BTreeSet<PathBuf> = entries.unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.into_iter().filter(|path| path.extension().is_some_and(|it| it == "json")).collect()
}

fn numbers() -> Range<u64> {
    let Some(text) = std::env::var_os("PROPERTY_DRAWS") else { return 0..crate::sweeps::size(4, 20) };
    let text = text.to_str().unwrap();
    let (first, end) = text.split_once("..").unwrap_or(("0", text));
    first.parse().unwrap()..end.parse().unwrap()
}

/// Checks every draw, and prints the scenario of each one for which `property` panics. A run with a mutant has
/// chaos, and costs many times as much as a lab.
pub fn for_all(mutant_every: u64, property: impl Fn(&mut Draw) + Sync) {
    let fails = |number: &u64| {
        let mut draw = Draw::new(*number, mutant_every);
        let has_failed = catch_unwind(AssertUnwindSafe(|| property(&mut draw))).is_err();
        if has_failed {
            eprintln!("draw {number} has failed, with seed {} of\n{}", draw.seed, draw.document);
        }
        has_failed
    };
    let failed: Vec<u64> = numbers().into_par_iter().filter(fails).collect();
    assert!(failed.is_empty(), "these draws have failed: {failed:?}");
}
