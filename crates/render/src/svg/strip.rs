//! Draws the logs of a partition at one time: shared records, divergent records and truncated records.

use super::axis::{Axis, Elastic};
use super::logs::{Piece, compare};
use super::paper::{BAD, INK, Letters, Paper, SYNC, fitting};
use super::ribbon;
use super::run::{Partition, Run};
use super::sheet::Sheet;
use super::spans;
use super::words::count;

/// A replica's log, compared with the leader's.
struct Strip {
    broker: i32,
    same: Vec<Piece>,
    different: Vec<Piece>,
    cut: Vec<Piece>,
}

/// Compares each log with the leader's, or with the longest one if there is no leader.
fn strips(run: &Run<'_>, partition: &Partition, sheet: &Sheet) -> Vec<Strip> {
    let logs: Vec<_> =
        partition.brokers.iter().map(|id| (*id, run.log(partition, *id).at(sheet.at))).collect();
    let leader = spans::at(&partition.history, sheet.at).value.leader;
    let end = |pieces: &[Piece]| pieces.last().map_or(0, |piece| piece.next);
    let longest = logs.iter().max_by_key(|(_, (pieces, _))| end(pieces));
    let measure =
        logs.iter().find(|(id, _)| *id == leader).or(longest).map_or(&[][..], |(_, (pieces, _))| pieces);
    let strip = |(broker, (pieces, cut)): &(i32, (Vec<Piece>, Vec<Piece>))| {
        let (same, different): (Vec<_>, Vec<_>) = pieces.iter().map(|piece| compare(*piece, measure)).unzip();
        Strip { broker: *broker, same: same.concat(), different: different.concat(), cut: cut.clone() }
    };
    logs.iter().map(strip).collect()
}

/// Draws the logs starting at `top`. Returns the y coordinate below them.
pub fn draw(paper: &mut Paper, run: &Run<'_>, partition: &Partition, sheet: &Sheet, top: f64) -> f64 {
    let (em, strips) = (sheet.em, strips(run, partition, sheet));
    let pieces =
        || strips.iter().flat_map(|strip| strip.same.iter().chain(&strip.different).chain(&strip.cut));
    let end = pieces().map(|piece| piece.next).max().unwrap_or(1);
    let axis = Axis::new(&Elastic {
        from: 0,
        to: end,
        turns: pieces().flat_map(|piece| [piece.first, piece.next]).collect(),
        most: ((sheet.x1 - sheet.x0) / (4.0 * em)) as usize,
        short: end as f64 / 10.0,
        weight: &|_, _| 1.0,
    });
    let x = |offset: i64| (sheet.x0 + axis.place(offset) * (sheet.x1 - sheet.x0)).round();
    let (head, row) = (top + 2.2 * em, 4.4 * em);
    paper.text(sheet.left, head - 0.5 * em, Letters::soft(em), "offset");
    for (place, offset) in axis.knots.iter().enumerate() {
        let letters = match place {
            0 => Letters::soft(em),
            _ if place + 1 == axis.knots.len() => Letters::soft(em).end(),
            _ => Letters::soft(em).middle(),
        };
        paper.text(x(*offset), head - 0.5 * em, letters, &count(*offset));
    }
    for (place, strip) in strips.iter().enumerate() {
        let y = head + place as f64 * row;
        sheet.name(paper, y + 1.8 * em, &run.name(strip.broker), 1.15);
        log(paper, strip, &x, (y, row), em);
        ribbon::state(paper, run, partition, strip.broker, sheet, y + 1.4 * em);
    }
    head + strips.len() as f64 * row
}

fn log(paper: &mut Paper, strip: &Strip, x: &dyn Fn(i64) -> f64, (y, row): (f64, f64), em: f64) {
    let (upper, height) = (y + 0.12 * row, 0.44 * row);
    let lower = upper + height + 3.0;
    let size = |piece: &Piece| count(piece.next - piece.first);
    let place = |piece: &Piece| (x(piece.first), (x(piece.next) - x(piece.first) - 2.0).max(1.0));
    let mut wrong = |piece: &Piece, (top, height): (f64, f64), words: [String; 3]| {
        let (left, width) = place(piece);
        paper.hatch((left, top), (width, height));
        if let Some(text) = fitting(&words.each_ref().map(String::as_str), width - 2.4 * em, 0.9 * em) {
            let letters = Letters::strong(0.9 * em).ink(BAD);
            paper.label(left + width / 2.0, top + height / 2.0 + 0.32 * em, letters, text);
        }
    };
    for piece in &strip.different {
        let size = size(piece);
        let words = [format!("{size} that the leader does not have"), format!("{size} only here"), size];
        wrong(piece, (upper, height), words);
    }
    for piece in &strip.cut {
        let size = size(piece);
        wrong(piece, (lower, 0.36 * row), [format!("{size} cut off"), size.clone(), size]);
    }
    for piece in &strip.same {
        let (left, width) = place(piece);
        paper.rect((left, upper), (width, height), SYNC);
        let text = format!("epoch {}", piece.epoch);
        if let Some(text) = fitting(&[&text, text.trim_start_matches("epoch ")], width - em, 0.95 * em) {
            let letters = Letters::strong(0.95 * em).ink(INK).middle();
            paper.text(left + width / 2.0, upper + height / 2.0 + 0.35 * em, letters, text);
        }
    }
}
