//! Formats the matrix as a terminal table, a Markdown table or JSON.

use std::fmt::Write;

use serde::Serialize;
use serde_json::Value;

use super::Cell;
use super::estimate::Estimate;
use crate::sweep::seeds::SeedSet;

/// Formats a percentage and its interval with two significant digits: `0.52 (0.31-0.87)`.
fn percent(estimate: Option<Estimate>) -> String {
    estimate.map_or("-".to_owned(), |e| {
        format!(
            "{} ({}-{})",
            two_digits(e.value * 100.0),
            two_digits(e.low * 100.0),
            two_digits(e.high * 100.0)
        )
    })
}

fn seconds(estimate: Option<Estimate>) -> String {
    let format_ms = |ms: f64| two_digits(ms / 1e3);
    estimate.map_or("-".to_owned(), |e| {
        format!("{} ({}-{})", format_ms(e.value), format_ms(e.low), format_ms(e.high))
    })
}

/// Formats `value` with two significant digits and at most three decimal places.
fn two_digits(value: f64) -> String {
    match value {
        v if v >= 9.95 => format!("{v:.0}"),
        v if v >= 0.995 => format!("{v:.1}"),
        v if v >= 0.0995 => format!("{v:.2}"),
        v if v >= 0.0005 => format!("{v:.3}"),
        _ => "0".to_owned(),
    }
}

/// Describes the number of runs per cell.
fn runs(cells: &[Cell]) -> String {
    let counts = || cells.iter().map(|cell| cell.runs.len());
    match (counts().min().unwrap_or(0), counts().max().unwrap_or(0)) {
        (1, 1) => "1 run per row".to_owned(),
        (min, max) if min == max => format!("{max} runs per row"),
        (min, max) => format!("{min} to {max} runs per row"),
    }
}

fn yes_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

/// Returns the table row of a cell. The last column is a seed that lost messages.
fn columns(cell: &Cell) -> [String; 9] {
    let s = cell.settings;
    [
        s.acks.to_string(),
        s.min_isr.to_string(),
        s.replicas.to_string(),
        yes_no(s.unclean).to_owned(),
        yes_no(s.flush).to_owned(),
        percent(cell.lost()),
        percent(cell.unwritable()),
        seconds(cell.p99_ms()),
        cell.example().map_or("-".to_owned(), |run| run.seed.to_string()),
    ]
}

/// Renders a table that fits 80 columns. `replay` returns the command that reproduces a seed of a cell.
pub fn terminal(cells: &[Cell], replay: impl Fn(usize, u64) -> String) -> String {
    let mut text = String::from(
        "acks  min  rep-   un-    flush  lost, % of        no writes,        p99,          loss\n\
         \x20     ISR  licas  clean         acknowledged      % of time         seconds       seed\n",
    );
    for cell in cells {
        let [acks, min, replicas, unclean, flush, lost, unwritable, p99, seed] = columns(cell);
        let _ = writeln!(
            text,
            "{acks:<4}  {min:<3}  {replicas:<5}  {unclean:<5}  {flush:<5}  {lost:<16}  {unwritable:<16}  {p99:<12}  {seed}"
        );
    }
    let _ = writeln!(text, "\n{}. In parentheses: the 95% confidence interval.", runs(cells));
    let worst = cells.iter().enumerate().filter_map(|(index, cell)| Some((index, cell.example()?)));
    if let Some((index, run)) = worst.max_by_key(|(_, run)| run.lost) {
        let _ = write!(
            text,
            "\nLargest loss among the listed seeds: {} messages. Reproduce it with:\n\n  {}\n",
            run.lost,
            replay(index, run.seed)
        );
    }
    for cell in cells.iter().filter(|cell| cell.unfinished.is_some()) {
        let (runs, seed) = cell.unfinished.expect("the loop only visits cells with unfinished runs");
        let _ = writeln!(
            text,
            "\n{runs} runs did not finish and are excluded from the figures; the first is seed {seed}: {:?}",
            cell.settings
        );
    }
    text
}

/// Renders the table in Markdown.
pub fn markdown(cells: &[Cell]) -> String {
    let mut text = String::from(
        "| acks | min ISR | replicas | unclean | flush | lost, % of acknowledged | no writes, % of time | p99, seconds | seed with a loss |\n\
         | --- | --- | --- | --- | --- | --- | --- | --- | --- |\n",
    );
    for cell in cells {
        let _ = writeln!(text, "| {} |", columns(cell).join(" | "));
    }
    let _ = writeln!(text, "\n{}.", runs(cells));
    text
}

/// The format of `matrix --json`. The names and the order of its fields are a public interface.
#[derive(Serialize)]
struct Document<'a> {
    scenario: &'a str,
    first_seed: u64,
    last_seed: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    seed_ranges: Option<&'a [(u64, u64)]>,
    confidence: f64,
    cells: Vec<CellJson>,
}

#[derive(Serialize)]
struct CellJson {
    acks: String,
    min_insync_replicas: u32,
    replication_factor: u32,
    unclean_elections: bool,
    flush: bool,
    runs: usize,
    unfinished: u64,
    acknowledged: u64,
    lost: u64,
    lost_share: Option<Estimate>,
    losing_runs_share: Option<Estimate>,
    unwritable_share: Option<Estimate>,
    p99_ms: Option<Estimate>,
    loss_seed: Option<u64>,
    reproduce: Option<String>,
}

/// Renders all results as one JSON document.
pub fn json(scenario: &str, seeds: &SeedSet, cells: &[Cell], replay: impl Fn(usize, u64) -> String) -> Value {
    let all = cells.iter().enumerate().map(|(index, cell)| {
        let s = cell.settings;
        CellJson {
            acks: s.acks.to_string(),
            min_insync_replicas: s.min_isr,
            replication_factor: s.replicas,
            unclean_elections: s.unclean,
            flush: s.flush,
            runs: cell.runs.len(),
            unfinished: cell.unfinished.map_or(0, |(runs, _)| runs),
            acknowledged: cell.runs.iter().map(|run| run.acked).sum(),
            lost: cell.runs.iter().map(|run| run.lost).sum(),
            lost_share: cell.lost(),
            losing_runs_share: cell.losing_runs(),
            unwritable_share: cell.unwritable(),
            p99_ms: cell.p99_ms(),
            loss_seed: cell.example().map(|run| run.seed),
            reproduce: cell.example().map(|run| replay(index, run.seed)),
        }
    });
    reports::json::to_value(&Document {
        scenario,
        first_seed: seeds.first(),
        last_seed: seeds.last(),
        seed_ranges: seeds.ranges_if_several(),
        confidence: 0.95,
        cells: all.collect(),
    })
}
