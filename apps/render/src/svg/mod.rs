//! `highwater run --svg`: draws a partition or a group of a run as a picture for slides and papers, in the
//! style of the page.
//!
//! The subject, the time and the sentences come from [`story`]. `ribbon` draws the ISR, `strip` the logs,
//! `readers` their consumers, `owners` a group's assignments, `waits` the queues, and `lanes` faults and controllers.
//! `layout` has the dimensions, `axis` and `scale` the time axes, and `svg_writer` writes SVG.

mod axis;
mod lanes;
mod layout;
mod owners;
mod program;
mod readers;
mod ribbon;
mod scale;
mod strip;
mod svg_writer;
mod waits;

use account::RunReport;
use history::film::Film;
use scenario::{Scenario, units};
use story::run::{Partition, Run};
use story::spans::Micros;
use story::{Link, Story, Subject, Told, words};

use axis::{Axis, AxisParams};
use layout::Layout;
use svg_writer::{Font, SvgWriter};

/// The width of a picture; its height depends on the content.
const WIDTH: f64 = 1400.0;
const MARGIN: f64 = 48.0;
/// The base font size.
const EM: f64 = 19.0;

/// A value of `--svg-of`, as the key of its subject: `isr:orders-0`, `logs:orders-0` or `group:billing`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection(String);

/// Parses the value of `--svg-of`.
pub fn parse_selection(text: &str) -> Result<Selection, String> {
    let (kind, name) = text.split_once(':').unwrap_or(("isr", text));
    let is_valid = match kind {
        "isr" | "logs" | "transactions" => {
            name.rsplit_once('-').is_some_and(|(topic, n)| !topic.is_empty() && n.parse::<u32>().is_ok())
        }
        "group" | "program" => !name.is_empty(),
        "quorum" => name.rsplit('/').next() == Some("controllers"),
        _ => {
            return Err(format!(
                "unknown picture \"{kind}\", expected isr, logs, transactions, group, quorum or program"
            ));
        }
    };
    if !is_valid {
        return Err("expected a partition such as orders-0, logs:orders-0 for its logs, group:billing, or \
                    quorum:controllers"
            .to_owned());
    }
    Ok(Selection(format!("{kind}:{name}")))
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
    let story = Story::of(film, scenario, report, &reports::json::document(report));
    let (subject, opening) = match selection {
        Some(selection) => {
            select(&story, selection).map(|subject| (subject, story.told(subject).opening()))?
        }
        None => story.opening().ok_or("this run has no partitions to draw")?,
    };
    let (run, at) = (&story.run, at.unwrap_or(opening));
    if at > run.end {
        let (at, end) = (words::timestamp(at), words::timestamp(run.end));
        return Err(format!(
            "the run ended at {end}, before {at}\n  = help: choose an earlier time with --svg-at"
        ));
    }
    Ok(picture(&story, subject, at))
}

fn select(story: &Story, Selection(key): &Selection) -> Result<Subject, String> {
    let keys: Vec<(Subject, String)> = story.subjects().into_iter().map(|it| (it, story.key(it))).collect();
    if let Some((subject, _)) = keys.iter().find(|(_, known)| known == key) {
        return Ok(*subject);
    }
    let (kind, name) = key.split_once(':').unwrap_or_default();
    let names: Vec<&str> =
        keys.iter().filter_map(|(_, known)| known.strip_prefix(kind)?.strip_prefix(':')).take(20).collect();
    let help = if names.is_empty() { "none".to_owned() } else { words::list(&names) };
    let kind = match kind {
        "isr" | "logs" => "partition",
        "transactions" => "transactions in",
        "program" => "violation about a message of",
        other => other,
    };
    Err(format!("the run had no {kind} {name}\n  = help: it had {help}"))
}

fn picture(story: &Story, subject: Subject, at: Micros) -> String {
    let (mut svg, run, told) = (SvgWriter::default(), &story.run, story.told(subject));
    let headline = told.headline(at).texts(run, at);
    let (layout, top) =
        (layout(run, subject, &told, at), header(&mut svg, run, &story.name(subject), &headline));
    // The y coordinates at which the time axis starts to apply and at which the picture ends.
    let (axis_top, bottom) = match subject {
        Subject::Isr(index) => {
            let partition = &run.partitions[index];
            let first = lanes::cuts(&mut svg, &cuts(run, &brokers(run, partition)), &layout, top);
            let first = lanes::faults(&mut svg, &lanes::other_faults(run, true), &layout, first);
            (top, isr(&mut svg, run, partition, &layout, first))
        }
        Subject::Logs(index) | Subject::Transactions(index) => {
            let partition = &run.partitions[index];
            let logs = strip::draw(&mut svg, run, partition, &layout, top) + 0.6 * EM;
            let first = lanes::cuts(&mut svg, &cuts(run, &brokers(run, partition)), &layout, logs);
            let first = lanes::faults(&mut svg, &lanes::other_faults(run, true), &layout, first) + EM;
            ribbon::draw(&mut svg, run, partition, &layout, (first, 2.3 * EM));
            (logs, first + 2.3 * EM * partition.brokers.len() as f64)
        }
        Subject::Group(index) => {
            let first = lanes::cuts(&mut svg, &cuts(run, &run.groups[index].members), &layout, top);
            let first = lanes::faults(&mut svg, &lanes::other_faults(run, true), &layout, first);
            (top, owners::draw(&mut svg, run, &run.groups[index], &layout, first))
        }
        Subject::Program(index) => {
            let first = lanes::cuts(
                &mut svg,
                &cuts(run, &brokers(run, &run.partitions[run.lanes[index].partition])),
                &layout,
                top,
            );
            let first = lanes::faults(&mut svg, &lanes::other_faults(run, true), &layout, first);
            (top, program::draw(&mut svg, &run.lanes[index], &layout, first))
        }
        Subject::Quorum(index) => {
            let first = lanes::cuts(&mut svg, &cuts(run, &run.quorums[index].controllers), &layout, top);
            let first = lanes::faults(&mut svg, &lanes::other_faults(run, false), &layout, first);
            (top, lanes::controllers(&mut svg, run, &run.quorums[index], &layout, first))
        }
    };
    let bottom = scale::draw(&mut svg, &layout, (axis_top + 0.3 * EM, bottom), run.end);
    let title = format!("{}. {} {}", run.title, headline[0], headline[1]);
    svg.into_svg((WIDTH, (bottom + MARGIN).ceil()), title.trim())
}

fn brokers(run: &Run, partition: &Partition) -> Vec<String> {
    partition.brokers.iter().map(|id| run.node_name(&partition.cluster, *id)).collect()
}

/// Returns the cuts that have one of these hosts on a side.
fn cuts<'a>(run: &'a Run, hosts: &[String]) -> Vec<&'a Link> {
    run.cuts_between(hosts, &run.processes.iter().map(|process| process.name.clone()).collect::<Vec<_>>())
}

/// Draws the title and the headline. Returns the y coordinate below them.
fn header(svg: &mut SvgWriter, run: &Run, subject_name: &str, [normal, alarm, detail]: &[String; 3]) -> f64 {
    let subject_name = format!("{subject_name} · seed {}", run.seed);
    let room = WIDTH - 2.0 * MARGIN;
    let title = textwrap::wrap(&run.title, 90).first().map_or_else(String::new, |line| line.to_string());
    svg.text(MARGIN, MARGIN, Font::muted(EM), &title);
    svg.text(WIDTH - MARGIN, MARGIN, Font::muted(EM).end(), &subject_name);
    let size = (2.74 * EM).min(room / svg_writer::width(format!("{normal} {alarm}").trim(), 1.0));
    svg.sentence((MARGIN, MARGIN + 3.7 * EM), size, normal, alarm);
    let mut y = MARGIN + 5.6 * EM;
    for line in textwrap::wrap(detail, 110).iter().take(3) {
        svg.text(MARGIN, y, Font::muted(1.16 * EM), line);
        y += 1.6 * EM;
    }
    y
}

/// Draws the ISR and the queues of the two producers with the longest ones. Returns the y coordinate below
/// them.
fn isr(svg: &mut SvgWriter, run: &Run, partition: &Partition, layout: &Layout, top: f64) -> f64 {
    let (first_row, row) = (top + EM, if partition.brokers.len() > 3 { 3.4 } else { 4.2 } * EM);
    ribbon::draw(svg, run, partition, layout, (first_row, row));
    for (index, broker) in ribbon::rows(partition).into_iter().enumerate() {
        ribbon::state(svg, run, partition, broker, layout, first_row + (index as f64 + 0.5) * row);
    }
    let bottom = first_row + row * partition.brokers.len() as f64;
    ribbon::captions(svg, partition, layout, bottom + 1.6 * EM);
    if let watermark @ 0.. = run.value(partition.watermark, layout.at) {
        layout.state(svg, bottom + 1.2 * EM, &words::count(watermark), false, "high watermark");
    }
    let writers = waits::writers(run, &run.topics[partition.topic]);
    writers.iter().take(2).fold(bottom + 1.9 * EM, |top, writer| waits::draw(svg, writer, layout, top))
}

/// Returns the layout of a picture whose time axis is stretched around the subject's turns. Intervals with a problem get
/// more room.
fn layout(run: &Run, subject: Subject, told: &Told<'_>, at: Micros) -> Layout {
    let (left, right) = (MARGIN, WIDTH - MARGIN);
    let max_turns = ((right - left) / EM / 6.0) as usize;
    let weight = &|from: Micros, to: Micros| if told.is_abnormal((from + to) / 2) { 1.3 } else { 0.6 };
    let params = AxisParams { from: 0, to: run.end, turns: told.turns(), max_turns, short: 1e5, weight };
    let axis = match subject {
        Subject::Program(_) => Axis::with_turns(&AxisParams { short: 1e7, ..params }, told.turns()),
        _ => Axis::new(&params),
    };
    Layout { left, x0: (left + 8.0 * EM).round(), x1: (right - 12.6 * EM).round(), right, em: EM, at, axis }
}

#[cfg(test)]
mod tests;
