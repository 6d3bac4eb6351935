//! Formats the matrix as a terminal table, a Markdown table or JSON.

use std::fmt::Write;

use account::plain::counted;
use search::matrix::Cell;
use search::matrix::estimate::Estimate;
use search::sweep::seeds::SeedSet;
use serde::Serialize;
use serde_json::Value;

const COLUMNS: usize = 9;
/// In a terminal, the headings take two lines, to keep the table narrow.
const HEADINGS: [[&str; COLUMNS]; 2] = [
    ["acks", "min", "rep-", "un-", "flush", "lost, % of", "no writes,", "p99,", "loss"],
    ["", "ISR", "licas", "clean", "", "acknowledged", "% of time", "seconds", "seed"],
];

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
fn columns(cell: &Cell) -> [String; COLUMNS] {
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

/// Lays out the headings and the rows, with each column as wide as its longest entry.
fn aligned(cells: &[Cell]) -> String {
    let headings = HEADINGS.map(|line| line.map(str::to_owned));
    let rows: Vec<[String; COLUMNS]> = headings.into_iter().chain(cells.iter().map(columns)).collect();
    let widths: [usize; COLUMNS] =
        std::array::from_fn(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0));

    let mut text = String::new();
    for row in &rows {
        let padded: Vec<String> =
            row.iter().zip(widths).map(|(entry, width)| format!("{entry:width$}")).collect();
        let _ = writeln!(text, "{}", padded.join("  ").trim_end());
    }
    text
}

/// Returns a paragraph for each row whose figures leave out runs.
fn unfinished(cells: &[Cell]) -> String {
    let mut text = String::new();
    for cell in cells {
        let Some((runs, seed)) = cell.unfinished else { continue };
        let runs = counted(runs, "run");
        let [acks, min_isr, replicas, unclean, flush, ..] = columns(cell);
        let _ = writeln!(
            text,
            "\nThe row with acks {acks}, min ISR {min_isr}, replicas {replicas}, unclean {unclean} and flush {flush}\n\
             leaves out {runs} that did not finish. The first has seed {seed}."
        );
    }
    text
}

/// Renders the table for a terminal. `replay` returns the command that reproduces a seed of a cell.
pub fn terminal(cells: &[Cell], replay: impl Fn(usize, u64) -> String) -> String {
    let mut text = aligned(cells);
    let _ = writeln!(text, "\n{}. In parentheses: the 95% confidence interval.", runs(cells));
    let worst = cells.iter().enumerate().filter_map(|(index, cell)| Some((index, cell.example()?)));
    if let Some((index, run)) = worst.max_by_key(|(_, run)| run.lost) {
        let _ = write!(
            text,
            "\nLargest loss among the listed seeds: {}. Reproduce it with:\n\n  {}\n",
            counted(run.lost, "message"),
            replay(index, run.seed)
        );
    }
    text + &unfinished(cells)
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
    text + &unfinished(cells)
}

/// The format of `matrix --json`. The names of its fields are a public interface.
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

#[cfg(test)]
mod tests {
    use search::matrix::cells::{Acks, Settings};
    use search::matrix::measure::Measurement;

    use super::*;

    const SEED: u64 = 777;

    fn cell(p99_ms: f64) -> Cell {
        let run = Measurement {
            seed: SEED,
            acked: 100,
            lost: 1,
            seconds: 60.0,
            unwritable_seconds: 0.0,
            p99_ms: Some(p99_ms),
        };
        let settings = Settings { acks: Acks::All, min_isr: 2, replicas: 3, unclean: false, flush: false };
        Cell { runs: vec![run; 20], ..Cell::new(settings) }
    }

    #[test]
    fn a_wide_figure_moves_the_next_column_of_every_row() {
        let table = aligned(&[cell(12.0), cell(12_000.0)]);
        let lines: Vec<&str> = table.lines().collect();

        let heading = lines[1].find("seed").unwrap();
        assert!(lines[2].contains("0.012 (0.012-0.012)"), "{table}");
        assert!(lines[2..].iter().all(|line| line[heading..] == SEED.to_string()), "{table}");
    }

    #[test]
    fn both_tables_name_the_runs_that_they_leave_out() {
        let mut cells = [cell(1.0), cell(1.0)];
        cells[1].settings.flush = true;
        cells[1].add(4, None);
        let expected = "The row with acks all, min ISR 2, replicas 3, unclean no and flush yes\n\
                        leaves out 1 run that did not finish. The first has seed 4.\n";

        for text in [terminal(&cells, |_, _| String::new()), markdown(&cells)] {
            assert!(text.ends_with(expected), "{text}");
        }
    }
}
