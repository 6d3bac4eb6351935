//! The options that choose the seeds of a command, and say when a command with many seeds stops.

use clap::Args;
use scenario::units;
use search::sweep::seeds::SeedSet;

const HEADING: &str = "Seeds";
/// The last seed of a command with many, unless the user chooses them.
const DEFAULT_LAST_SEED: u64 = 100;

/// The seed of a command that makes one run.
#[derive(Args, Clone, Copy, Debug, Default)]
#[command(next_help_heading = HEADING)]
#[group(skip)]
pub struct OneSeed {
    /// The seed [default: that of a record, session or saved failure, or else random, and printed]
    #[arg(id = "seed", long = "seed", value_name = "SEED", value_parser = parse_one_seed)]
    pub given: Option<u64>,
}

/// The seeds of a command that makes many runs.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = HEADING)]
#[group(skip)]
pub struct ManySeeds {
    /// Seeds and inclusive ranges, such as 1..1000 or 5,8,20..30 [default: 1..100]
    #[arg(long, value_name = "SEEDS", value_parser = parse_seeds)]
    seeds: Option<SeedSet>,
    /// Run only this seed
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<SeedSet>,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, value_name = "N")]
    pub jobs: Option<usize>,
    /// Start no new run after this much real time, such as 30s, 10m or 2h
    #[arg(long, value_name = "TIME", value_parser = parse_budget)]
    pub budget: Option<f64>,
}

/// What a command with many runs does after a failure.
#[derive(Args, Clone, Copy, Debug, Default)]
#[command(next_help_heading = HEADING)]
#[group(skip)]
pub struct Stopping {
    /// Stop at the first run that fails [default for `test`]
    #[arg(long)]
    pub fail_fast: bool,
    /// Go on after a failure, and show each kind of failure once [default, except for `test`]
    #[arg(long, alias = "no-fail-fast", conflicts_with = "fail_fast")]
    pub keep_going: bool,
}

/// The part of the seeds that this process runs.
#[derive(Args, Clone, Copy, Debug, Default)]
#[command(next_help_heading = HEADING)]
#[group(skip)]
pub struct Shard {
    /// Run only every Nth seed: 2/5 is the second of five shards
    #[arg(id = "shard", long = "shard", value_name = "I/N", value_parser = parse_shard)]
    pub given: Option<(u64, u64)>,
}

impl ManySeeds {
    pub fn given(&self) -> Option<SeedSet> {
        self.seeds.as_ref().or(self.seed.as_ref()).cloned()
    }

    /// Returns these options with `seed`, unless the user has chosen seeds.
    pub fn or_seed(&self, seed: Option<u64>) -> ManySeeds {
        let seeds = self.given().or_else(|| seed.map(|seed| SeedSet::range(seed, seed)));
        ManySeeds { seeds, seed: None, ..*self }
    }

    pub fn or_default(&self) -> SeedSet {
        self.given().unwrap_or_else(|| SeedSet::range(1, DEFAULT_LAST_SEED))
    }

    /// Returns the number of parallel runs, or 0 for one on each core.
    pub fn threads(&self) -> usize {
        self.jobs.unwrap_or(0)
    }
}

impl Shard {
    pub fn or_whole(self) -> (u64, u64) {
        self.given.unwrap_or((1, 1))
    }
}

fn parse_one_seed(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| match text.parse::<SeedSet>() {
        Ok(seeds) => format!("expected one seed; `highwater sweep` takes --seeds {seeds}"),
        Err(_) => format!("expected a number from 0 to {}", u64::MAX),
    })
}

fn parse_seeds(text: &str) -> Result<SeedSet, String> {
    // A job in CI that asks for 500 seeds must not pass with one.
    if let Ok(number @ 2..) = text.trim().parse::<u64>() {
        return Err(format!(
            "write 1..{number} for {number} seeds, or {number}..{number} for that seed alone, which is also --seed {number}"
        ));
    }
    text.parse::<SeedSet>().map_err(|error| error.to_string())
}

fn parse_shard(text: &str) -> Result<(u64, u64), String> {
    let expected = "expected a shard number and the number of shards, such as 2/5";
    let (i, n) = text.split_once('/').ok_or(expected)?;
    let (i, n): (u64, u64) = (i.parse().map_err(|_| expected)?, n.parse().map_err(|_| expected)?);
    if i == 0 || i > n { Err(expected.to_owned()) } else { Ok((i, n)) }
}

/// Parses a duration of real time into seconds.
pub fn parse_budget(text: &str) -> Result<f64, String> {
    let time = units::duration(text).map(units::Duration::as_secs_f64);
    time.filter(|s| *s > 0.0).ok_or_else(|| "expected a duration such as 30s, 10m or 2h".to_owned())
}

#[cfg(test)]
mod tests {
    use super::{parse_budget, parse_seeds, parse_shard};

    #[test]
    fn seed_ranges_and_shards_are_parsed() {
        assert_eq!(parse_seeds("1..1000").map(|s| (s.first(), s.last())), Ok((1, 1000)));
        assert_eq!(parse_seeds("1..=5").map(|s| (s.first(), s.last())), Ok((1, 5)));
        assert!(parse_seeds("5..1").is_err());
        assert!(parse_seeds("7").is_err());
        assert_eq!(parse_shard("2/5"), Ok((2, 5)));
        assert!(parse_shard("0/5").is_err());
        assert!(parse_shard("6/5").is_err());
        assert_eq!(parse_budget("10m"), Ok(600.0));
        assert!(parse_budget("10").is_err());
        assert!(parse_budget("0s").is_err());
    }
}
