//! Draws linear time below the elastic axis, and the time of the picture as a line through both.

use super::paper::{INK, LINE, Letters, Paper, SOFT, fitting, short, width};
use super::sheet::Sheet;
use super::spans::Micros;
use super::words::lasting;

/// Draws the scale below a picture that spans `top` to `bottom`. Returns the y coordinate below the scale.
pub fn draw(paper: &mut Paper, sheet: &Sheet, (top, bottom): (f64, f64), end: Micros) -> f64 {
    let em = sheet.em;
    for pair in sheet.axis.knots.windows(2) {
        let (x0, x1, text) = (sheet.x(pair[0]), sheet.x(pair[1]), lasting(pair[1] - pair[0]));
        if fitting(&[&text], x1 - x0 - 6.0, em).is_some() {
            let middle = sheet.middle((x0, x1), width(&text, em));
            paper.text(middle, bottom + 1.5 * em, Letters::soft(em).middle(), &text);
        }
    }
    let (bend, line) = (bottom + 2.1 * em, bottom + 4.3 * em);
    let slant = |at: &Micros| [sheet.x(*at), bend, sheet.true_x(*at), line].map(short);
    let slants = sheet.axis.knots.iter().map(slant).map(|[a, b, c, d]| format!("M{a} {b}L{c} {d}"));
    paper.line(&slants.collect::<String>(), em / 10.0, LINE);
    paper.line(&format!("M{} {}H{}", short(sheet.x0), short(line), short(sheet.x1)), em / 6.5, SOFT);
    let [x, top, bend, foot] = [sheet.line(), top, bend, sheet.true_x(sheet.at)].map(short);
    paper.line(&format!("M{x} {top}V{bend}L{foot} {}", short(line)), 0.14 * em, INK);
    paper.dot(sheet.true_x(sheet.at), line, 0.5 * em);
    paper.text(
        sheet.left,
        line + 0.4 * em,
        Letters::strong(1.15 * em),
        &format!("{:.2} s", sheet.at as f64 / 1e6),
    );
    let end = format!("true time, {}", lasting(end));
    paper.text(sheet.x1 + 1.7 * em, line + 0.4 * em, Letters::soft(em), &end);
    line + 0.4 * em
}
