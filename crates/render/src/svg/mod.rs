//! `highwater run --svg`: draws a partition or a group of a run as a picture for slides and papers, in the
//! style of the page.
//!
//! [`run`] and [`group`] read the film, [`choice`] selects the most informative picture and time, and
//! [`headline`] describes the state at that time. [`ribbon`] draws the ISR, [`strip`] the logs, [`owners`] a
//! group's assignments, and [`waits`] the queues. `layout` has the dimensions, [`axis`] and [`scale`] the
//! time axes, and `svg_writer` writes SVG.

mod axis;
mod choice;
mod group;
mod headline;
mod logs;
mod owners;
mod paper;
mod ribbon;
mod run;
mod scale;
mod sheet;
mod spans;
mod strip;
mod waits;
mod words;

use reports::RunReport;
use sim::film::Film;
use sim::scenario::{Scenario, units};

use axis::{Axis, Elastic};
use choice::{Kind, Subject};
use group::Group;
use headline::Headline;
use paper::{Letters, Paper};
use run::{Life, Partition, Run};
use sheet::Sheet;
use spans::Micros;

/// The width of a picture; its height depends on the content.
const WIDTH: f64 = 1400.0;
const MARGIN: f64 = 48.0;
/// The base font size.
const EM: f64 = 19.0;

/// A value of `--svg-of`: `orders-0`, `logs:orders-0` or `group:billing`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Of {
    Partition(Kind, String),
    Group(String),
}

/// Parses the value of `--svg-of`.
pub fn of(text: &str) -> Result<Of, String> {
    let (kind, partition) = match text.split_once(':') {
        None => (Kind::Isr, text),
        Some(("isr", partition)) => (Kind::Isr, partition),
        Some(("logs", partition)) => (Kind::Logs, partition),
        Some(("group", group)) if !group.is_empty() => return Ok(Of::Group(group.to_owned())),
        Some((other, _)) => {
            return Err(format!("unknown picture \"{other}\", expected isr, logs or group"));
        }
    };
    let is_partition =
        partition.rsplit_once('-').is_some_and(|(topic, n)| !topic.is_empty() && n.parse::<u32>().is_ok());
    if !is_partition {
        return Err(
            "expected a partition such as orders-0, logs:orders-0 for its logs, or group:billing"
                .to_owned(),
        );
    }
    Ok(Of::Partition(kind, partition.to_owned()))
}

/// Parses the value of `--svg-at` into microseconds since the first step started.
pub fn moment(text: &str) -> Result<i64, String> {
    let time = units::duration(text).map(|time| (time.as_secs_f64() * 1e6) as i64);
    time.ok_or_else(|| "expected a time of the run such as 19.3s".to_owned())
}

/// Draws a picture of a run. Subject and time default to the most informative picture and its turning point.
pub fn draw(
    film: &Film,
    scenario: &Scenario,
    report: &RunReport,
    of: Option<&Of>,
    at: Option<Micros>,
) -> Result<String, String> {
    let run = Run::new(film, scenario, report);
    let subject = match of {
        Some(Of::Partition(kind, name)) => {
            let found = run.partitions.iter().find(|known| known.name == *name);
            let names = run.partitions.iter().map(|known| &*known.name);
            Subject::Partition(found.ok_or_else(|| unknown("partition", name, names))?, *kind)
        }
        Some(Of::Group(name)) => {
            let found = run.groups.iter().find(|known| *known.name == **name);
            let names = run.groups.iter().map(|known| &*known.name);
            Subject::Group(found.ok_or_else(|| unknown("group", name, names))?)
        }
        None => run.best().ok_or("this run has no partitions to draw")?,
    };
    let at = at.unwrap_or_else(|| match subject {
        Subject::Partition(partition, kind) => run.opening(partition, kind),
        Subject::Group(group) => run.group_opening(group),
    });
    if at > run.end {
        let (at, end) = (words::exactly(at), words::exactly(run.end));
        return Err(format!(
            "the run ended at {end}, before {at}\n  = help: choose an earlier time with --svg-at"
        ));
    }
    Ok(picture(&run, subject, at))
}

fn unknown<'a>(kind: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = known.take(20).collect();
    let help =
        if names.is_empty() { "it had none".to_owned() } else { format!("it had {}", words::list(&names)) };
    format!("the run had no {kind} {name}\n  = help: {help}")
}

fn picture(run: &Run<'_>, subject: Subject<'_>, at: Micros) -> String {
    let mut paper = Paper::default();
    let headline = headline::headline(run, subject, at);
    let of = match subject {
        Subject::Partition(partition, _) => partition.name.clone(),
        Subject::Group(group) => format!("group {}", group.name),
    };
    let top = head(&mut paper, run, &of, &headline);
    // The y coordinates at which the time axis starts to apply and at which the picture ends.
    let (sheet, timely, bottom) = match subject {
        Subject::Partition(partition, Kind::Isr) => {
            let sheet = sheet(run, partition, at);
            let bottom = isr(&mut paper, run, partition, &sheet, top);
            (sheet, top, bottom)
        }
        Subject::Partition(partition, Kind::Logs) => {
            let sheet = sheet(run, partition, at);
            let logs = strip::draw(&mut paper, run, partition, &sheet, top);
            let (first, row) = (logs + 1.6 * EM, 2.3 * EM);
            ribbon::draw(&mut paper, run, partition, &sheet, (first, row));
            (sheet, logs + 0.6 * EM, first + row * partition.brokers.len() as f64)
        }
        Subject::Group(group) => {
            let sheet = group_sheet(run, group, at);
            let bottom = owners::draw(&mut paper, group, &sheet, top);
            (sheet, top, bottom)
        }
    };
    let bottom = scale::draw(&mut paper, &sheet, (timely + 0.3 * EM, bottom), run.end);
    let title = format!("{}. {} {}", run.scenario.title, headline.said, headline.alarm);
    paper.into_svg((WIDTH, (bottom + MARGIN).ceil()), title.trim())
}

/// Draws the title and the headline. Returns the y coordinate below them.
fn head(paper: &mut Paper, run: &Run<'_>, of: &str, headline: &Headline) -> f64 {
    let of = format!("{of} · seed {}", run.report.seed);
    let room = WIDTH - 2.0 * MARGIN;
    let title = &run.scenario.title;
    let title = textwrap::wrap(title, 90).first().map_or_else(String::new, |line| line.to_string());
    paper.text(MARGIN, MARGIN, Letters::soft(EM), &title);
    paper.text(WIDTH - MARGIN, MARGIN, Letters::soft(EM).end(), &of);
    let whole = format!("{} {}", headline.said, headline.alarm);
    let size = (2.74 * EM).min(room / paper::width(whole.trim(), 1.0));
    paper.sentence((MARGIN, MARGIN + 3.7 * EM), size, &headline.said, &headline.alarm);
    let mut y = MARGIN + 5.6 * EM;
    for line in textwrap::wrap(&headline.under, 110).iter().take(2) {
        paper.text(MARGIN, y, Letters::soft(1.16 * EM), line);
        y += 1.6 * EM;
    }
    y
}

/// Draws the ISR and the queues of the two producers with the longest ones. Returns the y coordinate below
/// them.
fn isr(paper: &mut Paper, run: &Run<'_>, partition: &Partition, sheet: &Sheet, top: f64) -> f64 {
    let (head, row) = (top + EM, if partition.brokers.len() > 3 { 3.4 } else { 4.2 } * EM);
    ribbon::draw(paper, run, partition, sheet, (head, row));
    for (place, broker) in run.rows(partition).into_iter().enumerate() {
        ribbon::state(paper, run, partition, broker, sheet, head + (place as f64 + 0.5) * row);
    }
    let bottom = head + row * partition.brokers.len() as f64;
    ribbon::captions(paper, partition, sheet, bottom + 1.6 * EM);
    let writers = run.writers(partition);
    writers.iter().take(2).fold(bottom + 1.9 * EM, |top, writer| waits::draw(paper, run, writer, sheet, top))
}

fn sheet(run: &Run<'_>, partition: &Partition, at: Micros) -> Sheet {
    let silent = |id: &i32| {
        let spans = run.standings(partition, *id).into_iter();
        spans.filter(|span| span.value.life != Life::Runs).map(|span| span.from).collect::<Vec<_>>()
    };
    let mut turns: Vec<Micros> = partition.history.iter().map(|span| span.from).collect();
    turns.extend(partition.brokers.iter().flat_map(silent));
    turns.extend(partition.brokers.iter().filter_map(|id| run.log(partition, *id).last_cut()));
    // Intervals with a problem get more room.
    let restless = |from: Micros, to: Micros| {
        let now = &spans::at(&partition.history, (from + to) / 2).value;
        let dead = now.isr.iter().any(|id| run.life_at(*id, (from + to) / 2).value != Life::Runs);
        if now.leader < 0 || now.isr.len() < now.replicas.len() || dead { 1.3 } else { 0.6 }
    };
    measured(run, turns, at, &restless)
}

fn group_sheet(run: &Run<'_>, group: &Group, at: Micros) -> Sheet {
    let owners = || group.rows.iter().flat_map(|row| &row.owners);
    let restless = |from: Micros, to: Micros| {
        let middle = (from + to) / 2;
        let idle = owners().any(|span| span.value.idle && span.from <= middle && middle < span.to);
        if idle { 1.3 } else { 0.6 }
    };
    measured(run, owners().map(|span| span.from).collect(), at, &restless)
}

/// Returns the layout of a picture whose time axis is stretched around `turns`.
fn measured(run: &Run<'_>, turns: Vec<Micros>, at: Micros, weight: &dyn Fn(Micros, Micros) -> f64) -> Sheet {
    let (left, right) = (MARGIN, WIDTH - MARGIN);
    let most = ((right - left) / EM / 6.0) as usize;
    let axis = Axis::new(&Elastic { from: 0, to: run.end, turns, most, short: 1e5, weight });
    Sheet { left, x0: (left + 8.0 * EM).round(), x1: (right - 12.6 * EM).round(), right, em: EM, at, axis }
}

#[cfg(test)]
mod tests;
