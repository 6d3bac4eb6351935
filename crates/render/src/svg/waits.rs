//! Draws the number of messages that producers have pending, over time.

use std::fmt::Write;

use sim::film::{Fate, Message};
use sim::world::SimTime;

use super::choice::Writer;
use super::paper::{self, BAD, BAD_GROUND, Letters, Paper, fitting, short};
use super::run::Run;
use super::sheet::Sheet;
use super::spans::Micros;
use super::words::{count, lasting};

/// Fewer pending messages than this are normal.
pub const FEW: i64 = 15;

/// More pending messages than this never occur in normal operation.
pub const QUEUE: i64 = 40;

/// A count over time, as pairs of a time and the count from then on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Curve(Vec<(Micros, i64)>);

impl Curve {
    /// Counts the items that have started but not ended. Both lists may be in any order.
    pub fn new(begun: Vec<Micros>, ended: Vec<Micros>) -> Curve {
        let begun = begun.into_iter().map(|at| (at, 1));
        let mut steps: Vec<(Micros, i64)> = begun.chain(ended.into_iter().map(|at| (at, -1))).collect();
        steps.sort_unstable_by_key(|(at, step)| (*at, -step));
        let mut now = 0;
        steps.iter_mut().for_each(|(_, step)| {
            now += *step;
            *step = now;
        });
        Curve(steps)
    }

    pub fn most(&self) -> i64 {
        self.0.iter().map(|(_, count)| *count).max().unwrap_or(0)
    }

    pub fn at(&self, at: Micros) -> i64 {
        let known = self.0.partition_point(|(when, _)| *when <= at);
        if known == 0 { 0 } else { self.0[known - 1].1 }
    }

    /// Returns the time of the maximum, if that is at least `threshold`.
    pub fn top(&self, least: i64) -> Option<Micros> {
        let most = self.most();
        self.0.iter().find(|(_, count)| *count == most && most >= least).map(|(at, _)| *at)
    }

    /// Returns the intervals in which the count rises far above its usual level.
    fn hills(&self) -> Vec<Hill> {
        let high = (self.most() / 4).max(FEW);
        let (mut hills, mut hill, mut low): (Vec<Hill>, Option<Hill>, Micros) = (Vec::new(), None, 0);
        for (place, (at, count)) in self.0.iter().copied().enumerate() {
            // The count stays constant until the next step.
            let top = self.0.get(place + 1).map_or(at, |(next, _)| *next);
            match &mut hill {
                None if count <= high / 8 => low = at,
                None if count >= high => hill = Some(Hill { from: low, top, count, over: None }),
                None => {}
                Some(hill) if count >= hill.count => (hill.top, hill.count) = (top, count),
                Some(over) if count <= over.count / 20 => {
                    hills.push(Hill { over: Some(at), ..*over });
                    (hill, low) = (None, at);
                }
                Some(_) => {}
            }
        }
        hills.extend(hill);
        hills
    }
}

/// An interval in which many messages are pending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Hill {
    from: Micros,
    /// The time at which the count started to fall.
    top: Micros,
    count: i64,
    /// The time at which the count was almost back to zero.
    over: Option<Micros>,
}

/// A curve and its labels.
pub struct Shown<'a> {
    pub name: &'a str,
    /// A short description of what is counted.
    pub counts: &'a str,
    pub curve: &'a Curve,
    /// Describes the outcome of the items pending at a given time, in a long and a short form.
    pub done: &'a dyn Fn(Micros) -> (String, String),
}

/// Draws a producer's pending messages starting at `top`. Returns the y coordinate below them.
pub fn draw(paper: &mut Paper, run: &Run<'_>, writer: &Writer<'_>, sheet: &Sheet, top: f64) -> f64 {
    let done = |at| answered(run, writer.messages, at);
    let Writer { name, curve: waiting, .. } = writer;
    let bottom =
        curve(paper, sheet, &Shown { name, counts: "waits for acks", curve: waiting, done: &done }, top);
    state(paper, run, writer, sheet, bottom - 1.2 * sheet.em);
    bottom
}

/// Draws a curve and its name starting at `top`. Returns the y coordinate below it.
pub fn curve(paper: &mut Paper, sheet: &Sheet, shown: &Shown<'_>, top: f64) -> f64 {
    let em = sheet.em;
    let (head, height) = (top + 1.6 * em, 4.4 * em);
    let bottom = head + height;
    let highest = shown.curve.most().max(40) as f64;
    let y = |count: i64| ((bottom - count as f64 / highest * height) * 2.0).round() / 2.0;
    let line = path(shown.curve, sheet, &y);
    paper.area(&format!("{line}V{}H{}Z", short(bottom), short(sheet.x0)), BAD_GROUND);
    paper.line(&line, em / 6.5, BAD);
    let hills = shown.curve.hills();
    for (place, hill) in hills.iter().enumerate() {
        let room = hills.get(place + 1).map_or(sheet.x1, |next| sheet.x(next.from));
        label(paper, shown, hill, sheet, (y(hill.count), bottom, room));
    }
    sheet.name(paper, bottom - 1.2 * em, shown.name, 1.15);
    paper.text(sheet.left, bottom + 0.17 * em, Letters::soft(em), shown.counts);
    bottom
}

/// Draws the producer's state at the time of the picture.
fn state(paper: &mut Paper, run: &Run<'_>, writer: &Writer<'_>, sheet: &Sheet, y: f64) {
    let time = |at: u64| run.micros(SimTime(at));
    let waiting = writer.curve.at(sheet.at);
    let sent = writer.messages.iter().filter(|message| time(message.made) <= sheet.at).count() as i64;
    let lost: usize = run.partitions.iter().map(|partition| run.gone(partition, sheet.at)).sum();
    let theirs = writer.messages.iter().filter(|message| message.fate == Fate::Lost).count().min(lost) as i64;
    let (state, bad) = match (waiting, theirs) {
        (FEW.., _) => (format!("{} wait", count(waiting)), true),
        (_, 0) => ("none lost".to_owned(), false),
        (_, lost) => (format!("{} lost", count(lost)), true),
    };
    sheet.state(paper, y, &state, bad, &format!("of {}", count(sent)));
}

/// Returns the curve as SVG path data. Each pixel shows the highest value within it, so short spikes stay
/// visible.
fn path(curve: &Curve, sheet: &Sheet, y: &dyn Fn(i64) -> f64) -> String {
    let mut data = format!("M{} {}", short(sheet.x0), short(y(0)));
    let (mut pixel, mut highest, mut last) = (sheet.x0, 0, 0);
    let mut put = |pixel: f64, highest: i64, last: i64, to: f64| {
        let _ = write!(data, "L{} {}", short(pixel), short(y(highest)));
        if to > pixel + 1.0 {
            let _ = write!(data, "V{}H{}", short(y(last)), short(to - 1.0));
        }
    };
    for (at, count) in &curve.0 {
        let here = sheet.x(*at).min(sheet.x1);
        if here != pixel {
            put(pixel, highest, last, here);
            (pixel, highest) = (here, 0);
        }
        last = *count;
        highest = highest.max(last);
    }
    put(pixel, highest, last, sheet.x1 + 1.0);
    data
}

/// Labels a spike with its height and outcome, where there is room.
fn label(
    paper: &mut Paper,
    shown: &Shown<'_>,
    hill: &Hill,
    sheet: &Sheet,
    (peak, bottom, room): (f64, f64, f64),
) {
    let (em, x) = (sheet.em, sheet.x(hill.top));
    let (size, number, y) = (1.55 * em, count(hill.count), bottom - 0.8 * em);
    if x - sheet.x(hill.from) <= paper::width(&number, size) * 1.5 + em {
        return;
    }
    let above = if y - peak < size { peak - 0.4 * em } else { y };
    paper.text(x - 0.7 * em, above, Letters::strong(size).ink(BAD).end(), &number);
    let Some(over) = hill.over.filter(|over| sheet.x(*over) - x < 2.0 * em) else { return };
    let time = if over - hill.top < 1000 {
        "at once".to_owned()
    } else {
        format!("within {}", lasting(over - hill.top))
    };
    let (all, short) = (shown.done)(hill.top);
    let (long, short) = (format!("{all} {time}"), format!("{short} {time}"));
    // Place the text beside the slope, however steep it is.
    let x = (x + 1.1 * em).max(sheet.x(over) + 0.6 * em);
    if let Some(said) = fitting(&[&long, &short], room - x - 0.3 * em, em) {
        paper.text(x, y, Letters::strong(em), said);
    }
}

/// Describes the outcome of the messages pending at `at`, in a long and a short form.
fn answered(run: &Run<'_>, messages: &[Message], at: Micros) -> (String, String) {
    let time = |at: u64| run.micros(SimTime(at));
    let waited = messages
        .iter()
        .filter(|m| time(m.made) <= at && m.answered.is_some_and(|answered| time(answered) >= at));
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
    fn a_hill_has_a_top_and_an_end() {
        // One message per second is acknowledged immediately, and 200 are pending from 5 s to 9 s.
        let calm: Vec<Micros> = (0..20).map(|second| second * 1_000_000).collect();
        let many = (0..200).map(|n| 5_000_000 + n * 1_000);
        let curve = Curve::new(
            calm.iter().copied().chain(many).collect(),
            calm.iter().map(|at| at + 500).chain(std::iter::repeat_n(9_000_000, 200)).collect(),
        );
        assert_eq!((curve.most(), curve.at(4_999_999), curve.at(8_500_000)), (201, 0, 200));
        let hills = curve.hills();
        assert_eq!(hills.len(), 1, "{hills:?}");
        // Six pending messages are still within the normal level.
        assert_eq!((hills[0].from, hills[0].over), (5_005_000, Some(9_000_000)));
    }
}
