//! Generates, changes and runs the scenario of a seed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use scenario::text::quote_path;
use scenario::{ALLOW_NO_EFFECT, ScenarioFile};
use search::explore::findings::{self, Run};
use search::explore::{self, GeneratedScenario, kafka};
use sim::runner::Addons;

use super::ExploreArgs;
use crate::cli::apache;
use crate::cli::files::portable_path;
use crate::cli::groups::changes::Edits;
use crate::cli::input::Input;
use crate::write::RESULTS_FOLDER;

/// The number of seeds among which a `--set` must have an effect. Generating a scenario takes milliseconds, and an exploration
/// may have millions of seeds.
const SEEDS_FOR_EFFECT: u64 = 200;

/// Runs and names the scenarios of an exploration, for its kind of nodes.
#[derive(Clone)]
pub(super) struct Explorer {
    edits: Edits,
    pub addons: Addons,
    /// The options that select the release, with a leading space.
    arguments: String,
    /// Where scenarios are written.
    pub dir: PathBuf,
    /// The scenarios that were saved under another name than [`Explorer::path`], because that was taken.
    renamed: Arc<Mutex<BTreeMap<u64, PathBuf>>>,
}

impl Explorer {
    pub fn new(args: &ExploreArgs) -> Result<Explorer, String> {
        // The steps that end a run are generated from the scenario, and rely on the form that the generator gave it.
        let is_pointer = |change: &String| change.starts_with('/') && change != ALLOW_NO_EFFECT;
        if args.edits.variant.is_some() || args.edits.overrides.iter().any(is_pointer) {
            return Err(
                "error: each seed has another scenario, so no variant or JSON pointer fits them all\n  \
                        = help: name a setting, as in --set replica.lag.time.max.ms=10000"
                    .to_owned(),
            );
        }

        let addons = Addons { nodes: args.kafka.only_release()?, ..Addons::default() };
        let explorer = Explorer {
            edits: args.edits.clone(),
            addons,
            arguments: args.kafka.arguments(),
            dir: args.out.clone().unwrap_or_else(|| RESULTS_FOLDER.into()),
            renamed: Arc::default(),
        };

        // All shards look at the same seeds, so that they agree.
        let seeds = args.seeds.or_default();
        let first =
            Vec::from_iter((0..seeds.count().min(SEEDS_FOR_EFFECT)).map(|position| seeds.at(position)));
        args.edits.overrides.iter().try_for_each(|change| explorer.check_effect(change, &first))?;
        Ok(explorer)
    }

    /// Refuses a `--set` that has an effect on the scenario of none of these seeds.
    fn check_effect(&self, change: &str, seeds: &[u64]) -> Result<(), String> {
        let all = &self.edits.overrides;
        let mut refusal = None;
        for &seed in seeds {
            let file = self.parse(seed, search::shrink::write::text(&self.generate(seed).document))?;
            let Err(error) = file.check_effect(None, all, change) else { return Ok(()) };
            // The run of this seed reports an invalid value.
            if file.accepting(all).with_overrides(None, all).is_err() {
                return Ok(());
            }
            refusal.get_or_insert(error);
        }

        let note =
            format!("no seed up to {} has a scenario in which it has an effect", seeds.last().unwrap_or(&0));
        refusal.map_or(Ok(()), |error| Err(format!("{error}\n  = note: {note}")))
    }

    pub fn run(&self, seed: u64) -> Result<Run, String> {
        if !self.needs_files() {
            return findings::run(seed).map_err(|error| error.to_string());
        }

        let mut generated = self.generate(seed);
        let mut edits = self.edits.clone();
        if !edits.is_empty() {
            edits = self.edit(seed, &mut generated).map_err(|error| {
                format!("{error}\n  = note: this is the scenario of seed {seed}, which --seeds can leave out")
            })?;
        }

        let edits = edits.arguments(&generated.scenario);
        let again = format!("highwater explore --seed {seed}{edits}{}", self.arguments);
        findings::run_generated(generated, &self.addons, seed, again).map_err(|error| error.to_string())
    }

    pub fn generate(&self, seed: u64) -> GeneratedScenario {
        if self.addons.nodes.is_some() {
            kafka::generate(seed, &self.addons)
        } else {
            explore::generate(seed)
        }
    }

    /// Applies the changes. Returns them as a command for this seed alone needs them.
    fn edit(&self, seed: u64, generated: &mut GeneratedScenario) -> Result<Edits, String> {
        let file = self.parse(seed, search::shrink::write::text(&generated.document))?;
        let input = Input::of_scenario(&self.path(seed), file).map_err(|error| error.message)?;

        let accepting = Input { file: input.file.clone().accepting(&self.edits.overrides), ..input.clone() };
        let (scenario, overrides) = self.edits.apply_to(&accepting)?;
        apache::check(&scenario, &self.addons, &input.file).map_err(|error| error.message)?;

        let mut edits = self.edits.clone();
        if !scenario.override_warnings.is_empty() && self.edits.apply_to(&input).is_err() {
            edits.overrides.push(ALLOW_NO_EFFECT.to_owned());
        }

        generated.document = input.file.document(None, &overrides).map_err(|error| error.to_string())?;

        // A setting such as `acks` changes which harm is possible.
        scenario::allow_possible_harm(&mut generated.document);
        let edited = self.parse(seed, search::shrink::write::text(&generated.document))?;
        let finally = edited.variant(None).map_err(|error| error.to_string())?.finally;
        generated.scenario = scenario::Scenario { finally, ..scenario };
        Ok(edits)
    }

    pub fn parse(&self, seed: u64, text: String) -> Result<ScenarioFile, String> {
        self.addons.parse_generated(&self.path(seed), text).map_err(|error| error.to_string())
    }

    /// Returns true if a run cannot be repeated by its name. The last steps of a scenario depend on its run, and a name
    /// stands for those of the unchanged scenario on the core.
    pub fn needs_files(&self) -> bool {
        self.addons.nodes.is_some() || !self.edits.is_empty()
    }

    pub fn name(&self, seed: u64) -> String {
        if self.addons.nodes.is_some() { kafka::name(seed) } else { explore::name(seed) }
    }

    pub fn path(&self, seed: u64) -> PathBuf {
        portable_path(self.dir.join(self.name(seed) + ".json"))
    }

    pub fn note_saved(&self, seed: u64, path: PathBuf) {
        if path != self.path(seed) {
            self.renamed.lock().expect("no holder of the lock panics").insert(seed, path);
        }
    }

    pub fn saved_path(&self, seed: u64) -> PathBuf {
        let renamed = self.renamed.lock().expect("no holder of the lock panics");
        renamed.get(&seed).cloned().unwrap_or_else(|| self.path(seed))
    }

    /// Returns the command that repeats a failed run.
    pub fn reproduce(&self, seed: u64) -> String {
        if self.needs_files() {
            self.command(&self.saved_path(seed), seed)
        } else {
            findings::reproduce(seed)
        }
    }

    pub fn command(&self, path: &Path, seed: u64) -> String {
        format!("highwater run {} --seed {seed}{}", quote_path(path), self.arguments)
    }
}
