//! The ISR ribbon: each broker is a row, and the ISR is an area across the rows. A replica that leaves the
//! ISR makes a notch in it.

use std::fmt::Write;

use super::paper::{BAD, EDGE, INK, Letters, Paper, SYNC, fitting, short, width};
use super::run::{Life, Partition, Run, Standing};
use super::sheet::Sheet;
use super::spans::{self, Micros, Span};
use super::words::count;

/// A time interval, and the rows that are in the ISR during it.
struct Column {
    x0: f64,
    x1: f64,
    inside: Vec<bool>,
}

/// Draws the ribbon and the names of its brokers.
pub fn draw(paper: &mut Paper, run: &Run<'_>, partition: &Partition, sheet: &Sheet, (top, row): (f64, f64)) {
    let brokers = run.rows(partition);
    let columns = partition.history.iter().map(|span| Column {
        x0: sheet.x(span.from),
        x1: sheet.x(span.to),
        inside: brokers.iter().map(|broker| span.value.isr.contains(broker)).collect(),
    });
    let columns: Vec<Column> = columns.filter(|column| column.x1 > column.x0).collect();
    let rows: Vec<_> = brokers.iter().map(|broker| run.standings(partition, *broker)).collect();
    paper.area(&area(&columns, top, row), SYNC);
    for (place, spans) in rows.iter().enumerate() {
        for span in spans.iter().filter(|span| span.value.in_sync && span.value.life != Life::Runs) {
            let x = sheet.x(span.from);
            paper.hatch((x, top + place as f64 * row), (sheet.x(span.to) - x, row));
        }
    }
    paper.edge(&edge(&columns, top, row), sheet.em / 4.0, EDGE);
    for (place, spans) in rows.iter().enumerate() {
        let y = top + (place as f64 + 0.5) * row;
        let size = if row > 3.0 * sheet.em { 1.15 } else { 0.95 };
        sheet.name(paper, y + 0.4 * sheet.em, &run.name(brokers[place]), size);
        spans.iter().enumerate().for_each(|(at, span)| {
            life(paper, sheet, (at.checked_sub(1).map(|at| spans[at].value), span), (y, row));
        });
    }
}

fn area(columns: &[Column], top: f64, row: f64) -> String {
    let mut data = String::new();
    for Column { x0, x1, inside } in columns {
        for (first, next) in runs(inside.len(), |place| inside[place]) {
            let [x0, x1, y0, y1] = [*x0, *x1, top + first as f64 * row, top + next as f64 * row].map(short);
            let _ = write!(data, "M{x0} {y0}H{x1}V{y1}H{x0}Z");
        }
    }
    data
}

/// Returns the outline of the ribbon. Its ends stay open, since the cluster exists before and after the run.
fn edge(columns: &[Column], top: f64, row: f64) -> String {
    let mut data = String::new();
    let height = columns.first().map_or(0, |column| column.inside.len());
    let inside = |column: &Column, row: usize| column.inside.get(row).copied().unwrap_or(false);
    for line in 0..=height {
        let open = |column: usize| {
            let column = &columns[column];
            (line > 0 && inside(column, line - 1)) != inside(column, line)
        };
        for (first, next) in runs(columns.len(), open) {
            let [x0, x1, y] = [columns[first].x0, columns[next - 1].x1, top + line as f64 * row].map(short);
            let _ = write!(data, "M{x0} {y}H{x1}");
        }
    }
    for pair in columns.windows(2) {
        for (first, next) in runs(height, |row| inside(&pair[0], row) != inside(&pair[1], row)) {
            let [x, y0, y1] = [pair[1].x0, top + first as f64 * row, top + next as f64 * row].map(short);
            let _ = write!(data, "M{x} {y0}V{y1}");
        }
    }
    data
}

/// Returns the half-open ranges of consecutive indexes that satisfy the predicate.
fn runs(length: usize, holds: impl Fn(usize) -> bool) -> Vec<(usize, usize)> {
    let mut found: Vec<(usize, usize)> = Vec::new();
    for place in (0..length).filter(|place| holds(*place)) {
        match found.last_mut() {
            Some(last) if last.1 == place => last.1 = place + 1,
            _ => found.push((place, place + 1)),
        }
    }
    found
}

/// Draws the line of a broker: thick while it leads, thin while it follows, absent while it is down.
fn life(
    paper: &mut Paper,
    sheet: &Sheet,
    (before, span): (Option<Standing>, &Span<Standing>),
    (y, row): (f64, f64),
) {
    let (em, now) = (sheet.em, span.value);
    let (x0, x1) = (sheet.x(span.from), sheet.x(span.to));
    let line = format!("M{} {}H{}", short(x0), short(y), short(x1));
    let led = before.is_some_and(|before| before.leads && before.life == Life::Runs);
    if now.life == Life::Runs && now.holds {
        paper.line(&line, if now.leads { em / 2.0 } else { em / 8.0 }, INK);
        if now.leads && !led && row > 3.0 * em && fitting(&["leader"], x1 - x0 - em, em).is_some() {
            paper.text(x0 + 0.8 * em, y - 0.55 * em, Letters::strong(em), "leader");
        }
    }
    let again = before.is_some_and(|before| before.holds && !before.in_sync);
    label(paper, sheet, (now, again), (x0, x1), (y, row));
    if now.life != Life::Runs && before.is_some_and(|before| before.life == Life::Runs) {
        paper.cross(x0, y, 0.58 * em);
    }
}

/// Labels an abnormal replica state. `again` is true if the replica was already labelled as out of sync.
fn label(
    paper: &mut Paper,
    sheet: &Sheet,
    (now, again): (Standing, bool),
    (x0, x1): (f64, f64),
    (y, row): (f64, f64),
) {
    let (em, runs) = (sheet.em, now.life == Life::Runs);
    if !now.holds || row < 2.0 * em {
        return;
    }
    if now.in_sync {
        let life = now.life.word();
        let words = [
            format!("{life}, but still in the ISR"),
            format!("{life}, still in the ISR"),
            "still in the ISR".to_owned(),
            life.to_owned(),
        ];
        let words = words.each_ref().map(String::as_str);
        if let Some(text) = fitting(&words, x1 - x0 - 3.4 * em, em).filter(|_| !runs) {
            let middle = sheet.middle((x0 + 0.6 * em, x1), width(text, em) + 1.2 * em);
            paper.label(middle, y + 0.35 * em, Letters::strong(em).ink(BAD), text);
        }
        return;
    }
    if runs && (again || row < 3.0 * em) {
        return;
    }
    let words: &[&str] = match now {
        Standing { eligible: true, .. } => &["out, may lead", "out"],
        Standing { fresh: true, .. } if runs => &["catching up", "out"],
        _ => &["out"],
    };
    let sizes = if runs { [1.3 * em, 1.1 * em] } else { [1.7 * em, 1.1 * em] };
    // Leave room for the cross that marks a failure: at the start if the broker is down, possibly at the end
    // if it is running.
    let (x0, x1) = if runs { (x0 + 0.2 * em, x1 - 0.7 * em) } else { (x0 + 0.7 * em, x1 - 0.2 * em) };
    let room = x1 - x0;
    for size in sizes.map(|size| size.min(row * if runs { 0.3 } else { 0.5 })) {
        if let Some(text) = fitting(words, room, size) {
            let y = if runs { y - 0.4 * size } else { y + 0.35 * size };
            let middle = sheet.middle((x0, x1), width(text, size));
            paper.text(middle, y, Letters::strong(size).ink(BAD).middle(), text);
            return;
        }
    }
}

/// Draws the state of a replica at the time of the picture.
pub fn state(paper: &mut Paper, run: &Run<'_>, partition: &Partition, broker: i32, sheet: &Sheet, y: f64) {
    let now = spans::at(&run.standings(partition, broker), sheet.at).value;
    let bad = now.holds && (now.life != Life::Runs || !now.in_sync);
    let under = format!("log ends at {}", count(run.log(partition, broker).end(sheet.at)));
    sheet.state(paper, y - 0.2 * sheet.em, now.word(), bad, &under);
}

/// Draws the members of the ISR below each time interval.
pub fn captions(paper: &mut Paper, partition: &Partition, sheet: &Sheet, y: f64) {
    let changes = partition.history.iter().flat_map(|span| [span.from, span.to]);
    let mut knots: Vec<Micros> = sheet.axis.knots.iter().copied().chain(changes).collect();
    knots.sort_unstable();
    knots.dedup();
    let size = 1.26 * sheet.em;
    for pair in knots.windows(2) {
        let (x0, x1) = (sheet.x(pair[0]), sheet.x(pair[1]));
        let isr = &spans::at(&partition.history, (pair[0] + pair[1]) / 2).value.isr;
        let ids: Vec<String> = isr.iter().map(i32::to_string).collect();
        let ids = if ids.is_empty() { "empty".to_owned() } else { ids.join(" ") };
        let texts = [format!("ISR {ids}"), ids];
        if let Some(text) = fitting(&texts.each_ref().map(String::as_str), x1 - x0 - 0.7 * size, size) {
            let middle = sheet.middle((x0, x1), width(text, size));
            paper.text(middle, y, Letters::strong(size).ink(EDGE).middle(), text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_leaves_cuts_a_notch() {
        let column = |x0, x1, inside: [bool; 2]| Column { x0, x1, inside: inside.to_vec() };
        let columns = [
            column(0.0, 10.0, [true, true]),
            column(10.0, 20.0, [false, true]),
            column(20.0, 30.0, [true, true]),
        ];
        assert_eq!(area(&columns, 5.0, 4.0), "M0 5H10V13H0ZM10 9H20V13H10ZM20 5H30V13H20Z");
        assert_eq!(edge(&columns, 5.0, 4.0), "M0 5H10M20 5H30M10 9H20M0 13H30M10 5V9M20 5V9");
    }
}
