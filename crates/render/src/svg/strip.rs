//! Draws the logs of a partition at one time: shared records, divergent records and truncated records.

use super::axis::{Axis, AxisParams};
use super::layout::Layout;
use super::logs::{Piece, compare};
use super::ribbon;
use super::run::{Partition, Run};
use super::spans;
use super::svg_writer::{BAD, FOREGROUND, Font, SYNC, SvgWriter, first_fitting};
use super::words::count;

/// A replica's log, compared with the leader's.
struct Strip {
    broker: i32,
    same: Vec<Piece>,
    different: Vec<Piece>,
    truncated: Vec<Piece>,
}

/// Compares each log with the leader's, or with the longest one if there is no leader.
fn strips(run: &Run<'_>, partition: &Partition, layout: &Layout) -> Vec<Strip> {
    let logs: Vec<_> =
        partition.brokers.iter().map(|id| (*id, run.log(partition, *id).at(layout.at))).collect();
    let leader = spans::at(&partition.history, layout.at).value.leader;
    let end = |pieces: &[Piece]| pieces.last().map_or(0, |piece| piece.next);
    let longest = logs.iter().max_by_key(|(_, (pieces, _))| end(pieces));
    let reference =
        logs.iter().find(|(id, _)| *id == leader).or(longest).map_or(&[][..], |(_, (pieces, _))| pieces);
    let strip = |(broker, (pieces, truncated)): &(i32, (Vec<Piece>, Vec<Piece>))| {
        let (same, different): (Vec<_>, Vec<_>) =
            pieces.iter().map(|piece| compare(*piece, reference)).unzip();
        Strip {
            broker: *broker,
            same: same.concat(),
            different: different.concat(),
            truncated: truncated.clone(),
        }
    };
    logs.iter().map(strip).collect()
}

/// Draws the logs starting at `top`. Returns the y coordinate below them.
pub fn draw(svg: &mut SvgWriter, run: &Run<'_>, partition: &Partition, layout: &Layout, top: f64) -> f64 {
    let (em, strips) = (layout.em, strips(run, partition, layout));
    let pieces =
        || strips.iter().flat_map(|strip| strip.same.iter().chain(&strip.different).chain(&strip.truncated));
    let end = pieces().map(|piece| piece.next).max().unwrap_or(1);
    let axis = Axis::new(&AxisParams {
        from: 0,
        to: end,
        turns: pieces().flat_map(|piece| [piece.first, piece.next]).collect(),
        max_turns: ((layout.x1 - layout.x0) / (4.0 * em)) as usize,
        short: end as f64 / 10.0,
        weight: &|_, _| 1.0,
    });
    let x = |offset: i64| (layout.x0 + axis.position(offset) * (layout.x1 - layout.x0)).round();
    let (head, row) = (top + 2.2 * em, 4.4 * em);
    svg.text(layout.left, head - 0.5 * em, Font::muted(em), "offset");
    for (index, offset) in axis.knots.iter().enumerate() {
        let font = match index {
            0 => Font::muted(em),
            _ if index + 1 == axis.knots.len() => Font::muted(em).end(),
            _ => Font::muted(em).middle(),
        };
        svg.text(x(*offset), head - 0.5 * em, font, &count(*offset));
    }
    for (index, strip) in strips.iter().enumerate() {
        let y = head + index as f64 * row;
        layout.name(svg, y + 1.8 * em, &run.name(strip.broker), 1.15);
        log(svg, strip, &x, (y, row), em);
        ribbon::state(svg, run, partition, strip.broker, layout, y + 1.4 * em);
    }
    head + strips.len() as f64 * row
}

fn log(svg: &mut SvgWriter, strip: &Strip, x: &dyn Fn(i64) -> f64, (y, row): (f64, f64), em: f64) {
    let (upper, height) = (y + 0.12 * row, 0.44 * row);
    let lower = upper + height + 3.0;
    let size = |piece: &Piece| count(piece.next - piece.first);
    let extent = |piece: &Piece| (x(piece.first), (x(piece.next) - x(piece.first) - 2.0).max(1.0));
    let mut draw_problem = |piece: &Piece, (top, height): (f64, f64), words: [String; 3]| {
        let (left, width) = extent(piece);
        svg.hatch((left, top), (width, height));
        if let Some(text) = first_fitting(&words.each_ref().map(String::as_str), width - 2.4 * em, 0.9 * em) {
            let font = Font::strong(0.9 * em).color(BAD);
            svg.label(left + width / 2.0, top + height / 2.0 + 0.32 * em, font, text);
        }
    };
    for piece in &strip.different {
        let size = size(piece);
        let words = [format!("{size} that the leader does not have"), format!("{size} only here"), size];
        draw_problem(piece, (upper, height), words);
    }
    for piece in &strip.truncated {
        let size = size(piece);
        draw_problem(piece, (lower, 0.36 * row), [format!("{size} cut off"), size.clone(), size]);
    }
    for piece in &strip.same {
        let (left, width) = extent(piece);
        svg.rect((left, upper), (width, height), SYNC);
        let text = format!("epoch {}", piece.epoch);
        if let Some(text) = first_fitting(&[&text, text.trim_start_matches("epoch ")], width - em, 0.95 * em)
        {
            let font = Font::strong(0.95 * em).color(FOREGROUND).middle();
            svg.text(left + width / 2.0, upper + height / 2.0 + 0.35 * em, font, text);
        }
    }
}
