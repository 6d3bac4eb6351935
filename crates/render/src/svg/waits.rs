//! Draws the number of messages that producers have pending, over time.

use std::fmt::Write;

use sim::film::{Fate, Message};
use sim::world::SimTime;

use super::choice::Writer;
use super::layout::Layout;
use super::run::Run;
use super::spans::Micros;
use super::svg_writer::{self, BAD, BAD_BACKGROUND, Font, SvgWriter, coord, first_fitting};
use super::words::{count, duration};

/// Fewer pending messages than this are normal.
pub const NORMAL_PENDING: i64 = 15;

/// More pending messages than this never occur in normal operation.
pub const LONG_QUEUE: i64 = 40;

/// A count over time, as pairs of a time and the count from then on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Curve(Vec<(Micros, i64)>);

impl Curve {
    /// Counts the items that have started but not ended. Both lists may be in any order.
    pub fn new(started: Vec<Micros>, ended: Vec<Micros>) -> Curve {
        let started = started.into_iter().map(|at| (at, 1));
        let mut steps: Vec<(Micros, i64)> = started.chain(ended.into_iter().map(|at| (at, -1))).collect();
        steps.sort_unstable_by_key(|(at, step)| (*at, -step));
        let mut now = 0;
        steps.iter_mut().for_each(|(_, step)| {
            now += *step;
            *step = now;
        });
        Curve(steps)
    }

    pub fn max(&self) -> i64 {
        self.0.iter().map(|(_, count)| *count).max().unwrap_or(0)
    }

    pub fn at(&self, at: Micros) -> i64 {
        let known = self.0.partition_point(|(when, _)| *when <= at);
        if known == 0 { 0 } else { self.0[known - 1].1 }
    }

    /// Returns the time of the maximum, if that is at least `threshold`.
    pub fn peak_time(&self, threshold: i64) -> Option<Micros> {
        let max = self.max();
        self.0.iter().find(|(_, count)| *count == max && max >= threshold).map(|(at, _)| *at)
    }

    /// Returns the intervals in which the count rises far above its usual level.
    fn spikes(&self) -> Vec<Spike> {
        let high = (self.max() / 4).max(NORMAL_PENDING);
        let (mut spikes, mut spike, mut low): (Vec<Spike>, Option<Spike>, Micros) = (Vec::new(), None, 0);
        for (index, (at, count)) in self.0.iter().copied().enumerate() {
            // The count stays constant until the next step.
            let top = self.0.get(index + 1).map_or(at, |(next, _)| *next);
            match &mut spike {
                None if count <= high / 8 => low = at,
                None if count >= high => spike = Some(Spike { from: low, top, count, over: None }),
                None => {}
                Some(spike) if count >= spike.count => (spike.top, spike.count) = (top, count),
                Some(over) if count <= over.count / 20 => {
                    spikes.push(Spike { over: Some(at), ..*over });
                    (spike, low) = (None, at);
                }
                Some(_) => {}
            }
        }
        spikes.extend(spike);
        spikes
    }
}

/// An interval in which many messages are pending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Spike {
    from: Micros,
    /// The time at which the count started to fall.
    top: Micros,
    count: i64,
    /// The time at which the count was almost back to zero.
    over: Option<Micros>,
}

/// A curve and its labels.
pub struct LabeledCurve<'a> {
    pub name: &'a str,
    /// A short description of what is counted.
    pub counts: &'a str,
    pub curve: &'a Curve,
    /// Describes the outcome of the items pending at a given time, in a long and a short form.
    pub outcome: &'a dyn Fn(Micros) -> (String, String),
}

/// Draws a producer's pending messages starting at `top`. Returns the y coordinate below them.
pub fn draw(svg: &mut SvgWriter, run: &Run<'_>, writer: &Writer<'_>, layout: &Layout, top: f64) -> f64 {
    let outcome = |at| describe_outcome(run, writer.messages, at);
    let Writer { name, curve: waiting, .. } = writer;
    let bottom = curve(
        svg,
        layout,
        &LabeledCurve { name, counts: "waits for acks", curve: waiting, outcome: &outcome },
        top,
    );
    state(svg, run, writer, layout, bottom - 1.2 * layout.em);
    bottom
}

/// Draws a curve and its name starting at `top`. Returns the y coordinate below it.
pub fn curve(svg: &mut SvgWriter, layout: &Layout, labeled: &LabeledCurve<'_>, top: f64) -> f64 {
    let em = layout.em;
    let (head, height) = (top + 1.6 * em, 4.4 * em);
    let bottom = head + height;
    let highest = labeled.curve.max().max(40) as f64;
    let y = |count: i64| ((bottom - count as f64 / highest * height) * 2.0).round() / 2.0;
    let line = path(labeled.curve, layout, &y);
    svg.area(&format!("{line}V{}H{}Z", coord(bottom), coord(layout.x0)), BAD_BACKGROUND);
    svg.line(&line, em / 6.5, BAD);
    let spikes = labeled.curve.spikes();
    for (index, spike) in spikes.iter().enumerate() {
        let room = spikes.get(index + 1).map_or(layout.x1, |next| layout.x(next.from));
        label(svg, labeled, spike, layout, (y(spike.count), bottom, room));
    }
    layout.name(svg, bottom - 1.2 * em, labeled.name, 1.15);
    svg.text(layout.left, bottom + 0.17 * em, Font::muted(em), labeled.counts);
    bottom
}

/// Draws the producer's state at the time of the picture.
fn state(svg: &mut SvgWriter, run: &Run<'_>, writer: &Writer<'_>, layout: &Layout, y: f64) {
    let time = |at: u64| run.micros(SimTime(at));
    let waiting = writer.curve.at(layout.at);
    let sent = writer.messages.iter().filter(|message| time(message.created) <= layout.at).count() as i64;
    let lost: usize = run.partitions.iter().map(|partition| run.lost_at(partition, layout.at)).sum();
    let own_lost =
        writer.messages.iter().filter(|message| message.fate == Fate::Lost).count().min(lost) as i64;
    let (state, bad) = match (waiting, own_lost) {
        (NORMAL_PENDING.., _) => (format!("{} wait", count(waiting)), true),
        (_, 0) => ("none lost".to_owned(), false),
        (_, lost) => (format!("{} lost", count(lost)), true),
    };
    layout.state(svg, y, &state, bad, &format!("of {}", count(sent)));
}

/// Returns the curve as SVG path data. Each pixel shows the highest value within it, so short spikes stay
/// visible.
fn path(curve: &Curve, layout: &Layout, y: &dyn Fn(i64) -> f64) -> String {
    let mut data = format!("M{} {}", coord(layout.x0), coord(y(0)));
    let (mut pixel, mut highest, mut last) = (layout.x0, 0, 0);
    let mut put = |pixel: f64, highest: i64, last: i64, to: f64| {
        let _ = write!(data, "L{} {}", coord(pixel), coord(y(highest)));
        if to > pixel + 1.0 {
            let _ = write!(data, "V{}H{}", coord(y(last)), coord(to - 1.0));
        }
    };
    for (at, count) in &curve.0 {
        let here = layout.x(*at).min(layout.x1);
        if here != pixel {
            put(pixel, highest, last, here);
            (pixel, highest) = (here, 0);
        }
        last = *count;
        highest = highest.max(last);
    }
    put(pixel, highest, last, layout.x1 + 1.0);
    data
}

/// Labels a spike with its height and outcome, where there is room.
fn label(
    svg: &mut SvgWriter,
    labeled: &LabeledCurve<'_>,
    spike: &Spike,
    layout: &Layout,
    (peak, bottom, room): (f64, f64, f64),
) {
    let (em, x) = (layout.em, layout.x(spike.top));
    let (size, number, y) = (1.55 * em, count(spike.count), bottom - 0.8 * em);
    if x - layout.x(spike.from) <= svg_writer::width(&number, size) * 1.5 + em {
        return;
    }
    let above = if y - peak < size { peak - 0.4 * em } else { y };
    svg.text(x - 0.7 * em, above, Font::strong(size).color(BAD).end(), &number);
    let Some(over) = spike.over.filter(|over| layout.x(*over) - x < 2.0 * em) else { return };
    let time = if over - spike.top < 1000 {
        "at once".to_owned()
    } else {
        format!("within {}", duration(over - spike.top))
    };
    let (all, short) = (labeled.outcome)(spike.top);
    let (long, short) = (format!("{all} {time}"), format!("{short} {time}"));
    // Place the text beside the slope, however steep it is.
    let x = (x + 1.1 * em).max(layout.x(over) + 0.6 * em);
    if let Some(text) = first_fitting(&[&long, &short], room - x - 0.3 * em, em) {
        svg.text(x, y, Font::strong(em), text);
    }
}

/// Describes the outcome of the messages pending at `at`, in a long and a short form.
fn describe_outcome(run: &Run<'_>, messages: &[Message], at: Micros) -> (String, String) {
    let time = |at: u64| run.micros(SimTime(at));
    let waited = messages.iter().filter(|m| {
        time(m.created) <= at && m.completed.is_some_and(|describe_outcome| time(describe_outcome) >= at)
    });
    let (failed, acknowledged): (Vec<&Message>, Vec<&Message>) =
        waited.partition(|message| matches!(message.fate, Fate::Failed | Fate::Indefinite));
    match (acknowledged.len(), failed.len()) {
        (_, 0) => ("all acknowledged".to_owned(), "acknowledged".to_owned()),
        (0, _) => ("all failed".to_owned(), "failed".to_owned()),
        (some, others) => {
            let (some, others) = (count(some as i64), count(others as i64));
            (format!("{some} acknowledged, {others} failed"), format!("{others} failed"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spike_has_a_peak_and_an_end() {
        // One message per second is acknowledged immediately, and 200 are pending from 5 s to 9 s.
        let calm: Vec<Micros> = (0..20).map(|second| second * 1_000_000).collect();
        let many = (0..200).map(|n| 5_000_000 + n * 1_000);
        let curve = Curve::new(
            calm.iter().copied().chain(many).collect(),
            calm.iter().map(|at| at + 500).chain(std::iter::repeat_n(9_000_000, 200)).collect(),
        );
        assert_eq!((curve.max(), curve.at(4_999_999), curve.at(8_500_000)), (201, 0, 200));
        let spikes = curve.spikes();
        assert_eq!(spikes.len(), 1, "{spikes:?}");
        // Six pending messages are still within the normal level.
        assert_eq!((spikes[0].from, spikes[0].over), (5_005_000, Some(9_000_000)));
    }
}
