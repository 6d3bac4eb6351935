//! The ISR ribbon: each broker is a row, and the ISR is an area across the rows. A replica that leaves the
//! ISR makes a notch in it.

use std::fmt::Write;

use story::run::{Partition, ReplicaState, Run, Status};
use story::spans::{self, Micros, Span};
use story::words::count;

use super::layout::Layout;
use super::svg_writer::{BAD, EDGE, FOREGROUND, Font, SYNC, SvgWriter, coord, first_fitting, width};

/// A time interval, and the rows that are in the ISR during it.
struct Column {
    x0: f64,
    x1: f64,
    inside: Vec<bool>,
}

/// Returns the brokers in the order of their ids, as the picture of the cluster has them.
pub fn rows(partition: &Partition) -> Vec<i32> {
    let mut brokers = partition.brokers.clone();
    brokers.sort_unstable();
    brokers
}

fn state_label(state: ReplicaState) -> &'static str {
    if state.is_replica && state.status != Status::Running { state.status.label() } else { state.role() }
}

/// Draws the ribbon and the names of its brokers.
pub fn draw(svg: &mut SvgWriter, run: &Run, partition: &Partition, layout: &Layout, (top, row): (f64, f64)) {
    let brokers = rows(partition);
    let columns = partition.history.iter().map(|span| Column {
        x0: layout.x(span.from),
        x1: layout.x(span.to),
        inside: brokers.iter().map(|broker| span.value.isr.contains(broker)).collect(),
    });
    let columns: Vec<Column> = columns.filter(|column| column.x1 > column.x0).collect();
    let states: Vec<_> = brokers.iter().map(|broker| run.replica_states(partition, *broker)).collect();
    svg.area(&area(&columns, top, row), SYNC);
    for (index, spans) in states.iter().enumerate() {
        for span in spans.iter().filter(|span| span.value.in_sync && span.value.status != Status::Running) {
            let x = layout.x(span.from);
            svg.hatch((x, top + index as f64 * row), (layout.x(span.to) - x, row));
        }
    }
    svg.edge(&edge(&columns, top, row), layout.em / 4.0, EDGE);
    for (index, spans) in states.iter().enumerate() {
        let y = top + (index as f64 + 0.5) * row;
        let size = if row > 3.0 * layout.em { 1.15 } else { 0.95 };
        layout.name(svg, y + 0.4 * layout.em, &run.node_name(&partition.cluster, brokers[index]), size);
        spans.iter().enumerate().for_each(|(at, span)| {
            broker_line(svg, layout, (at.checked_sub(1).map(|at| spans[at].value), span), (y, row));
        });
    }
}

fn area(columns: &[Column], top: f64, row: f64) -> String {
    let mut data = String::new();
    for Column { x0, x1, inside } in columns {
        for (first, next) in true_ranges(inside.len(), |index| inside[index]) {
            let [x0, x1, y0, y1] = [*x0, *x1, top + first as f64 * row, top + next as f64 * row].map(coord);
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
        for (first, next) in true_ranges(columns.len(), open) {
            let [x0, x1, y] = [columns[first].x0, columns[next - 1].x1, top + line as f64 * row].map(coord);
            let _ = write!(data, "M{x0} {y}H{x1}");
        }
    }
    for pair in columns.windows(2) {
        for (first, next) in true_ranges(height, |row| inside(&pair[0], row) != inside(&pair[1], row)) {
            let [x, y0, y1] = [pair[1].x0, top + first as f64 * row, top + next as f64 * row].map(coord);
            let _ = write!(data, "M{x} {y0}V{y1}");
        }
    }
    data
}

/// Returns the half-open ranges of consecutive indexes that satisfy the predicate.
fn true_ranges(length: usize, predicate: impl Fn(usize) -> bool) -> Vec<(usize, usize)> {
    let mut found: Vec<(usize, usize)> = Vec::new();
    for index in (0..length).filter(|index| predicate(*index)) {
        match found.last_mut() {
            Some(last) if last.1 == index => last.1 = index + 1,
            _ => found.push((index, index + 1)),
        }
    }
    found
}

/// Draws the line of a broker: thick while it leads, thin while it follows, absent while it is down.
fn broker_line(
    svg: &mut SvgWriter,
    layout: &Layout,
    (before, span): (Option<ReplicaState>, &Span<ReplicaState>),
    (y, row): (f64, f64),
) {
    let (em, now) = (layout.em, span.value);
    let (x0, x1) = (layout.x(span.from), layout.x(span.to));
    let line = format!("M{} {}H{}", coord(x0), coord(y), coord(x1));
    let led = before.is_some_and(|before| before.leads && before.status == Status::Running);
    if now.status == Status::Running && now.is_replica {
        svg.line(&line, if now.leads { em / 2.0 } else { em / 8.0 }, FOREGROUND);
        if now.leads && !led && row > 3.0 * em && first_fitting(&["leader"], x1 - x0 - em, em).is_some() {
            svg.text(x0 + 0.8 * em, y - 0.55 * em, Font::strong(em), "leader");
        }
    }
    let again = before.is_some_and(|before| before.is_replica && !before.in_sync);
    label(svg, layout, (now, again), (x0, x1), (y, row));
    if now.status != Status::Running && before.is_some_and(|before| before.status == Status::Running) {
        if now.status == Status::Paused { svg.pause(x0, y, 0.58 * em) } else { svg.cross(x0, y, 0.58 * em) }
    }
}

/// Labels an abnormal replica state. `again` is true if the replica was already labelled as out of sync.
fn label(
    svg: &mut SvgWriter,
    layout: &Layout,
    (now, again): (ReplicaState, bool),
    (x0, x1): (f64, f64),
    (y, row): (f64, f64),
) {
    let (em, is_running) = (layout.em, now.status == Status::Running);
    if !now.is_replica || row < 2.0 * em {
        return;
    }
    if now.in_sync {
        let status = now.status.label();
        let words = [
            format!("{status}, but still in the ISR"),
            format!("{status}, still in the ISR"),
            "still in the ISR".to_owned(),
            status.to_owned(),
        ];
        let words = words.each_ref().map(String::as_str);
        if let Some(text) = first_fitting(&words, x1 - x0 - 3.4 * em, em).filter(|_| !is_running) {
            let middle = layout.middle((x0 + 0.6 * em, x1), width(text, em) + 1.2 * em);
            svg.label(middle, y + 0.35 * em, Font::strong(em).color(BAD), text);
        }
        return;
    }
    if is_running && (again || row < 3.0 * em) {
        return;
    }
    let words: &[&str] = match now {
        ReplicaState { eligible: true, .. } => &["out, may lead", "out"],
        ReplicaState { fresh: true, .. } if is_running => &["catching up", "out"],
        _ => &["out"],
    };
    let sizes = if is_running { [1.3 * em, 1.1 * em] } else { [1.7 * em, 1.1 * em] };
    // Leave room for the cross that marks a failure: at the start if the broker is down, possibly at the end
    // if it is running.
    let (x0, x1) = if is_running { (x0 + 0.2 * em, x1 - 0.7 * em) } else { (x0 + 0.7 * em, x1 - 0.2 * em) };
    let room = x1 - x0;
    for size in sizes.map(|size| size.min(row * if is_running { 0.3 } else { 0.5 })) {
        if let Some(text) = first_fitting(words, room, size) {
            let y = if is_running { y - 0.4 * size } else { y + 0.35 * size };
            let middle = layout.middle((x0, x1), width(text, size));
            svg.text(middle, y, Font::strong(size).color(BAD).middle(), text);
            return;
        }
    }
}

/// Draws the state of a replica at the time of the picture.
pub fn state(svg: &mut SvgWriter, run: &Run, partition: &Partition, broker: i32, layout: &Layout, y: f64) {
    let now = spans::at(&run.replica_states(partition, broker), layout.at).value;
    let bad = now.is_replica && (now.status != Status::Running || !now.in_sync);
    let detail = format!("log ends at {}", count(partition.log(broker).end.at(layout.at)));
    layout.state(svg, y - 0.2 * layout.em, state_label(now), bad, &detail);
}

/// Draws the members of the ISR below each time interval.
pub fn captions(svg: &mut SvgWriter, partition: &Partition, layout: &Layout, y: f64) {
    let changes = partition.history.iter().flat_map(|span| [span.from, span.to]);
    let mut knots: Vec<Micros> = layout.axis.knots.iter().copied().chain(changes).collect();
    knots.sort_unstable();
    knots.dedup();
    let size = 1.26 * layout.em;
    for pair in knots.windows(2) {
        let (x0, x1) = (layout.x(pair[0]), layout.x(pair[1]));
        let isr = &spans::at(&partition.history, (pair[0] + pair[1]) / 2).value.isr;
        let ids: Vec<String> = isr.iter().map(i32::to_string).collect();
        let ids = if ids.is_empty() { "empty".to_owned() } else { ids.join(" ") };
        let texts = [format!("ISR {ids}"), ids];
        if let Some(text) = first_fitting(&texts.each_ref().map(String::as_str), x1 - x0 - 0.7 * size, size) {
            let middle = layout.middle((x0, x1), width(text, size));
            svg.text(middle, y, Font::strong(size).color(EDGE).middle(), text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_leaving_the_isr_makes_a_notch() {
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
