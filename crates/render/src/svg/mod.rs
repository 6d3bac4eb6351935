//! `highwater run --svg`: draws a partition or a group of a run as a picture for slides and papers, in the
//! style of the page.
//!
//! `run` and `group` read the film, `choice` selects the most informative picture and time, and
//! `headline` describes the state at that time. `ribbon` draws the ISR, `strip` the logs, `owners` a
//! group's assignments, and `waits` the queues. `layout` has the dimensions, `axis` and `scale` the
//! time axes, and `svg_writer` writes SVG.

mod axis;
mod choice;
mod group;
mod headline;
mod layout;
mod logs;
mod owners;
mod ribbon;
mod run;
mod scale;
mod spans;
mod strip;
mod svg_writer;
mod waits;
mod words;

use reports::RunReport;
use sim::film::Film;
use sim::scenario::{Scenario, units};

use axis::{Axis, AxisParams};
use choice::{Kind, Subject};
use group::Group;
use headline::Headline;
use layout::Layout;
use run::{Liveness, Partition, Run};
use spans::Micros;
use svg_writer::{Font, SvgWriter};

/// The width of a picture; its height depends on the content.
const WIDTH: f64 = 1400.0;
const MARGIN: f64 = 48.0;
/// The base font size.
const EM: f64 = 19.0;

/// A value of `--svg-of`: `orders-0`, `logs:orders-0` or `group:billing`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    Partition(Kind, String),
    Group(String),
}

/// Parses the value of `--svg-of`.
pub fn parse_selection(text: &str) -> Result<Selection, String> {
    let (kind, partition) = match text.split_once(':') {
        None => (Kind::Isr, text),
        Some(("isr", partition)) => (Kind::Isr, partition),
        Some(("logs", partition)) => (Kind::Logs, partition),
        Some(("group", group)) if !group.is_empty() => return Ok(Selection::Group(group.to_owned())),
        Some((other, _)) => {
            return Err(format!("unknown picture \"{other}\", expected isr, logs or group"));
        }
    };
    let is_partition =
        partition.rsplit_once('-').is_some_and(|(topic, n)| !topic.is_empty() && n.parse::<u32>().is_ok());
    if !is_partition {
        return Err(
            "expected a partition such as orders-0, logs:orders-0 for its logs, or group:billing".to_owned()
        );
    }
    Ok(Selection::Partition(kind, partition.to_owned()))
}

/// Parses the value of `--svg-at` into microseconds since the first step started.
pub fn parse_time(text: &str) -> Result<i64, String> {
    let time = units::duration(text).map(|time| (time.as_secs_f64() * 1e6) as i64);
    time.ok_or_else(|| "expected a time of the run such as 19.3s".to_owned())
}

/// Draws a picture of a run. Subject and time default to the most informative picture and its turning point.
pub fn draw(
    film: &Film,
    scenario: &Scenario,
    report: &RunReport,
    selection: Option<&Selection>,
    at: Option<Micros>,
) -> Result<String, String> {
    // Node ids are unique only within a cluster, so each cluster is a run of its own.
    let named = scenario.clusters().filter(|cluster| !cluster.name.is_empty());
    let parts: Vec<(Film, Scenario)> =
        named.map(|cluster| (film.of_cluster(cluster.id), scenario.seen_from(cluster.id))).collect();
    let mut runs: Vec<Run<'_>> =
        parts.iter().map(|(film, scenario)| Run::new(film, scenario, report)).collect();
    if runs.is_empty() {
        runs.push(Run::new(film, scenario, report));
    }
    let partitions =
        || runs.iter().flat_map(|run| run.partitions.iter().map(move |partition| (run, partition)));
    let groups = || runs.iter().flat_map(|run| run.groups.iter().map(move |group| (run, group)));
    let (run, subject) = match selection {
        Some(Selection::Partition(kind, name)) => {
            let found = partitions().find(|(_, known)| known.name == *name);
            let names = partitions().map(|(_, known)| &*known.name);
            let (run, partition) = found.ok_or_else(|| unknown("partition", name, names))?;
            (run, Subject::Partition(partition, *kind))
        }
        Some(Selection::Group(name)) => {
            let found = groups().find(|(_, known)| *known.name == **name);
            let names = groups().map(|(_, known)| &*known.name);
            let (run, group) = found.ok_or_else(|| unknown("group", name, names))?;
            (run, Subject::Group(group))
        }
        None => {
            let best = runs.iter().filter_map(|run| Some((run, run.best()?)));
            let best = best.reduce(|best, next| if next.1.0 > best.1.0 { next } else { best });
            best.map(|(run, (_, subject))| (run, subject)).ok_or("this run has no partitions to draw")?
        }
    };
    let at = at.unwrap_or_else(|| match subject {
        Subject::Partition(partition, kind) => run.default_time(partition, kind),
        Subject::Group(group) => run.group_default_time(group),
    });
    if at > run.end {
        let (at, end) = (words::timestamp(at), words::timestamp(run.end));
        return Err(format!(
            "the run ended at {end}, before {at}\n  = help: choose an earlier time with --svg-at"
        ));
    }
    Ok(picture(run, subject, at))
}

fn unknown<'a>(kind: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = known.take(20).collect();
    let help =
        if names.is_empty() { "it had none".to_owned() } else { format!("it had {}", words::list(&names)) };
    format!("the run had no {kind} {name}\n  = help: {help}")
}

fn picture(run: &Run<'_>, subject: Subject<'_>, at: Micros) -> String {
    let mut svg = SvgWriter::default();
    let headline = headline::headline(run, subject, at);
    let subject_name = match subject {
        Subject::Partition(partition, _) => partition.name.clone(),
        Subject::Group(group) => format!("group {}", group.name),
    };
    let top = header(&mut svg, run, &subject_name, &headline);
    // The y coordinates at which the time axis starts to apply and at which the picture ends.
    let (layout, axis_top, bottom) = match subject {
        Subject::Partition(partition, Kind::Isr) => {
            let layout = partition_layout(run, partition, at);
            let bottom = isr(&mut svg, run, partition, &layout, top);
            (layout, top, bottom)
        }
        Subject::Partition(partition, Kind::Logs) => {
            let layout = partition_layout(run, partition, at);
            let logs = strip::draw(&mut svg, run, partition, &layout, top);
            let (first, row) = (logs + 1.6 * EM, 2.3 * EM);
            ribbon::draw(&mut svg, run, partition, &layout, (first, row));
            (layout, logs + 0.6 * EM, first + row * partition.brokers.len() as f64)
        }
        Subject::Group(group) => {
            let layout = group_layout(run, group, at);
            let bottom = owners::draw(&mut svg, group, &layout, top);
            (layout, top, bottom)
        }
    };
    let bottom = scale::draw(&mut svg, &layout, (axis_top + 0.3 * EM, bottom), run.end);
    let title = format!("{}. {} {}", run.scenario.title, headline.normal, headline.alarm);
    svg.into_svg((WIDTH, (bottom + MARGIN).ceil()), title.trim())
}

/// Draws the title and the headline. Returns the y coordinate below them.
fn header(svg: &mut SvgWriter, run: &Run<'_>, subject_name: &str, headline: &Headline) -> f64 {
    let subject_name = format!("{subject_name} · seed {}", run.report.seed);
    let room = WIDTH - 2.0 * MARGIN;
    let title = &run.scenario.title;
    let title = textwrap::wrap(title, 90).first().map_or_else(String::new, |line| line.to_string());
    svg.text(MARGIN, MARGIN, Font::muted(EM), &title);
    svg.text(WIDTH - MARGIN, MARGIN, Font::muted(EM).end(), &subject_name);
    let full_text = format!("{} {}", headline.normal, headline.alarm);
    let size = (2.74 * EM).min(room / svg_writer::width(full_text.trim(), 1.0));
    svg.sentence((MARGIN, MARGIN + 3.7 * EM), size, &headline.normal, &headline.alarm);
    let mut y = MARGIN + 5.6 * EM;
    for line in textwrap::wrap(&headline.detail, 110).iter().take(2) {
        svg.text(MARGIN, y, Font::muted(1.16 * EM), line);
        y += 1.6 * EM;
    }
    y
}

/// Draws the ISR and the queues of the two producers with the longest ones. Returns the y coordinate below
/// them.
fn isr(svg: &mut SvgWriter, run: &Run<'_>, partition: &Partition, layout: &Layout, top: f64) -> f64 {
    let (first_row, row) = (top + EM, if partition.brokers.len() > 3 { 3.4 } else { 4.2 } * EM);
    ribbon::draw(svg, run, partition, layout, (first_row, row));
    for (index, broker) in run.rows(partition).into_iter().enumerate() {
        ribbon::state(svg, run, partition, broker, layout, first_row + (index as f64 + 0.5) * row);
    }
    let bottom = first_row + row * partition.brokers.len() as f64;
    ribbon::captions(svg, partition, layout, bottom + 1.6 * EM);
    let writers = run.writers(partition);
    writers.iter().take(2).fold(bottom + 1.9 * EM, |top, writer| waits::draw(svg, run, writer, layout, top))
}

fn partition_layout(run: &Run<'_>, partition: &Partition, at: Micros) -> Layout {
    let down_times = |id: &i32| {
        let spans = run.replica_states(partition, *id).into_iter();
        spans
            .filter(|span| span.value.liveness != Liveness::Running)
            .map(|span| span.from)
            .collect::<Vec<_>>()
    };
    let mut turns: Vec<Micros> = partition.history.iter().map(|span| span.from).collect();
    turns.extend(partition.brokers.iter().flat_map(down_times));
    turns.extend(partition.brokers.iter().filter_map(|id| run.log(partition, *id).last_truncation()));
    // Intervals with a problem get more room.
    let weight = |from: Micros, to: Micros| {
        let now = &spans::at(&partition.history, (from + to) / 2).value;
        let dead = now.isr.iter().any(|id| run.liveness_at(*id, (from + to) / 2).value != Liveness::Running);
        if now.leader < 0 || now.isr.len() < now.replicas.len() || dead { 1.3 } else { 0.6 }
    };
    layout_with_turns(run, turns, at, &weight)
}

fn group_layout(run: &Run<'_>, group: &Group, at: Micros) -> Layout {
    let owners = || group.rows.iter().flat_map(|row| &row.owners);
    let weight = |from: Micros, to: Micros| {
        let middle = (from + to) / 2;
        let idle = owners().any(|span| span.value.idle && span.from <= middle && middle < span.to);
        if idle { 1.3 } else { 0.6 }
    };
    layout_with_turns(run, owners().map(|span| span.from).collect(), at, &weight)
}

/// Returns the layout of a picture whose time axis is stretched around `turns`.
fn layout_with_turns(
    run: &Run<'_>,
    turns: Vec<Micros>,
    at: Micros,
    weight: &dyn Fn(Micros, Micros) -> f64,
) -> Layout {
    let (left, right) = (MARGIN, WIDTH - MARGIN);
    let max_turns = ((right - left) / EM / 6.0) as usize;
    let axis = Axis::new(&AxisParams { from: 0, to: run.end, turns, max_turns, short: 1e5, weight });
    Layout { left, x0: (left + 8.0 * EM).round(), x1: (right - 12.6 * EM).round(), right, em: EM, at, axis }
}

#[cfg(test)]
mod tests;
