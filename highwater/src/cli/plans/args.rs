//! The options of `sweep` and `audit` that choose plans of faults.

use std::path::PathBuf;

use clap::{Arg, Args};
use scenario::fault::{FaultKind, Use};
use scenario::{Duration, units};
use search::plans::{Entrance, MomentKind, SearchOptions};

/// Each further fault multiplies the number of plans, so no deeper search could end.
const MOST_FAULTS: i64 = 9;

#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Plans")]
pub struct PlanArgs {
    /// Try every plan of up to N faults in place of the scenario's own, and say how many the cluster survives
    ///
    /// The shortest plans come first. The default is then one seed, and --shard divides the plans. See docs/audit.md.
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=MOST_FAULTS))]
    pub max_faults: Option<u32>,
    /// Fail only for what got worse since OLD: the earlier version of the input, or its result of --json
    #[arg(long, value_name = "OLD")]
    pub against: Option<PathBuf>,
    /// The longest time for which a topic or a group may be down, from 2s to 10m [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = parse_max_outage)]
    pub max_outage: Option<Duration>,
    // Each command has its own kinds, which `faults_of` adds.
    #[arg(long, alias = "fault", value_name = "KINDS", value_delimiter = ',')]
    faults: Vec<String>,
    #[arg(long, value_name = "MOMENTS", value_delimiter = ',')]
    #[arg(value_parser = |word: &str| moments().parse(word), help = moments().help("When a fault can begin"))]
    moments: Vec<String>,
    #[arg(long, value_name = "MOMENTS", value_delimiter = ',')]
    #[arg(value_parser = |word: &str| repairs().parse(word), help = repairs().help("When a fault can be repaired"))]
    repairs: Vec<String>,
    /// Run each plan from the start and on the whole file, and also try those that should equal others; much slower
    #[arg(long)]
    no_shortcuts: bool,
    /// Write the scenarios of counter-examples to this directory [default: highwater-results]
    #[arg(long, value_name = "DIR")]
    pub plans_dir: Option<PathBuf>,
}

/// Completes `--faults` for a command.
pub fn faults_of(entrance: Entrance, arg: Arg) -> Arg {
    arg.help(faults(entrance).help("The kinds of faults in a plan"))
        .value_parser(move |word: &str| faults(entrance).parse(word))
}

fn parse_max_outage(text: &str) -> Result<Duration, String> {
    let time = units::duration(text).filter(|time| (2.0..=600.0).contains(&time.as_secs_f64()));
    time.ok_or_else(|| "expected a duration from 2s to 10m".to_owned())
}

impl PlanArgs {
    /// Returns the most faults of a plan.
    pub fn depth(&self) -> u32 {
        self.max_faults.unwrap_or(1)
    }

    pub fn options(&self, entrance: Entrance) -> SearchOptions {
        let is_plain_audit = entrance == Entrance::Audit && self.depth() == 1 && self.repairs.is_empty();
        SearchOptions {
            faults: faults(entrance).select(&self.faults),
            max_outage: self.max_outage.unwrap_or(SearchOptions::DEFAULT_MAX_OUTAGE),
            moments: moments().select(&self.moments),
            // An audit asks what happens while a part is gone.
            repairs: if is_plain_audit { vec![MomentKind::Settled] } else { repairs().select(&self.repairs) },
            clones: !self.no_shortcuts,
            shortcuts: !self.no_shortcuts,
            ..SearchOptions::of(entrance)
        }
    }

    /// Returns the options that change the run of a single fault, each with a leading space.
    pub fn arguments(&self) -> String {
        let faults = (!self.faults.is_empty()).then(|| format!(" --faults {}", self.faults.join(",")));
        let max_outage = self.max_outage.map(|time| format!(" --max-outage {time}"));
        let shortcuts = self.no_shortcuts.then(|| " --no-shortcuts".to_owned());
        [faults, max_outage, shortcuts].into_iter().flatten().collect()
    }

    /// Returns a text that differs between sweeps with different plans, or `None` for a sweep without plans.
    pub fn identity(&self) -> Option<String> {
        self.max_faults.map(|faults| format!("{faults} {}", self.options(Entrance::Sweep).identity()))
    }

    /// Returns the identity that these options have in stored lines that do not say what a plan has harmed.
    pub fn identity_without_subjects(&self) -> Option<String> {
        const ALL: [&str; 9] =
            ["Kill", "Stop", "Pause", "Cut", "PowerOff", "Wipe", "Rack", "RequestDrop", "NodeRequestDelay"];
        const DEFAULT: [&str; 6] = ["Kill", "Cut", "PowerOff", "Wipe", "Rack", "RequestDrop"];
        let has = |word: &str| self.faults.iter().any(|own| own.replace('_', "").eq_ignore_ascii_case(word));
        let is_default = self.faults.is_empty() || has("default");
        let faults = Vec::from_iter(
            ALL.into_iter().filter(|it| has(it) || has("all") || is_default && DEFAULT.contains(it)),
        );

        let depth = self.max_faults?;
        let faults = faults.join(", ");
        let shortcuts = !self.no_shortcuts;
        let SearchOptions { mut moments, mut repairs, .. } = self.options(Entrance::Sweep);
        [&mut moments, &mut repairs]
            .into_iter()
            .for_each(|kinds| kinds.retain(|it| *it != MomentKind::Lagging));
        Some(format!(
            "{depth} SearchOptions {{ faults: [{faults}], moments: {moments:?}, repairs: {repairs:?}, clones: {shortcuts}, prunes: {shortcuts} }}"
        ))
    }
}

/// The values of an option that takes a list of kinds.
struct KindList<T> {
    all: Vec<T>,
    default: Vec<T>,
    name: fn(T) -> &'static str,
}

fn faults(entrance: Entrance) -> KindList<FaultKind> {
    KindList {
        all: entrance.faults(Use::OnRequest),
        default: entrance.faults(Use::ByDefault),
        name: FaultKind::name,
    }
}

fn moments() -> KindList<MomentKind> {
    KindList { all: MomentKind::ALL.to_vec(), default: MomentKind::DEFAULT.to_vec(), name: MomentKind::name }
}

fn repairs() -> KindList<MomentKind> {
    KindList { default: MomentKind::DEFAULT_FOR_REPAIRS.to_vec(), ..moments() }
}

impl<T: Copy + PartialEq> KindList<T> {
    fn names(&self, kinds: &[T]) -> Vec<&'static str> {
        kinds.iter().copied().map(self.name).collect()
    }

    fn choices(&self) -> String {
        format!("{}, all or default", self.names(&self.all).join(", "))
    }

    fn help(&self, purpose: &str) -> String {
        format!("{purpose}: a list of {} [default: {}]", self.choices(), self.names(&self.default).join(","))
    }

    fn parse(&self, word: &str) -> Result<String, String> {
        let word = word.trim().replace('-', "_");
        let is_known = self.all.iter().any(|kind| self.selects(&word, *kind));
        if is_known { Ok(word) } else { Err(format!("expected {}", self.choices())) }
    }

    fn selects(&self, word: &str, kind: T) -> bool {
        match word {
            "all" => true,
            "default" => self.default.contains(&kind),
            name => name == (self.name)(kind),
        }
    }

    /// Returns the kinds in a fixed order, so that the order of the words does not change the numbers of plans.
    fn select(&self, words: &[String]) -> Vec<T> {
        let is_selected = |kind: &T| match words {
            [] => self.default.contains(kind),
            _ => words.iter().any(|word| self.selects(word, *kind)),
        };
        self.all.iter().copied().filter(is_selected).collect()
    }
}
