//! Draws the partition assignments of a group over time, and the number of unread messages.

use super::group::{Group, Owner, Row};
use super::paper::{self, BAD, INK, LINE, Letters, OTHER, Paper, SOFT, SYNC, fitting, short};
use super::run::Life;
use super::sheet::Sheet;
use super::spans::{self, Span};
use super::waits::{self, FEW, Shown};
use super::words::count;

/// Draws a group starting at `top`. Returns the y coordinate below it.
pub fn draw(paper: &mut Paper, group: &Group, sheet: &Sheet, top: f64) -> f64 {
    let (em, many) = (sheet.em, group.rows.len() > 4);
    let (head, height) = (top + em, if many { 2.4 } else { 3.6 } * em);
    for (place, row) in group.rows.iter().enumerate() {
        let middle = head + (place as f64 + 0.5) * height;
        sheet.name(paper, middle + 0.4 * em, &row.name, 1.15);
        for (place, span) in row.owners.iter().enumerate() {
            let before = place.checked_sub(1).map(|before| &row.owners[before].value);
            owner(paper, group, sheet, (before, span), (middle, height));
        }
        state(paper, row, sheet, middle, many);
    }
    let bottom = waits::curve(
        paper,
        sheet,
        &Shown {
            name: "unread",
            counts: "messages",
            curve: &group.unread,
            done: &|_| ("all read".to_owned(), "read".to_owned()),
        },
        head + height * group.rows.len() as f64 + 0.4 * em,
    );
    let unread = group.unread.at(sheet.at);
    sheet.state(paper, bottom - 1.2 * em, &count(unread), unread >= FEW, "not read yet");
    bottom
}

/// Draws one period in which a partition has the same owner, or none.
fn owner(
    paper: &mut Paper,
    group: &Group,
    sheet: &Sheet,
    (before, span): (Option<&Owner>, &Span<Owner>),
    (middle, height): (f64, f64),
) {
    let (em, now) = (sheet.em, &span.value);
    let (x0, x1) = (sheet.x(span.from), sheet.x(span.to));
    let (left, width) = (x0 + 1.0, (x1 - x0 - 2.0).max(0.0));
    let (top, height) = (middle - height / 2.0 + 0.4 * em, height - 0.8 * em);
    if let Some(name) = now.name.as_deref().filter(|_| now.reads()) {
        // Adjacent members alternate colours, and each is labelled with its name.
        let other =
            group.members.iter().position(|member| **member == *name).is_some_and(|place| place % 2 == 1);
        paper.rect((left, top), (width, height), if other { OTHER } else { SYNC });
        let size =
            [em, 0.75 * em].into_iter().find(|size| fitting(&[name], x1 - x0 - 0.8 * em, *size).is_some());
        if let Some(size) = size {
            let centre = sheet.middle((x0, x1), paper::width(name, size));
            paper.text(centre, middle + 0.36 * size, Letters::strong(size).ink(INK).middle(), name);
        }
        return;
    }
    let room = x1 - x0 - 2.0 * em;
    if now.idle {
        paper.hatch((left, top), (width, height));
        if let Some(text) = fitting(&["nobody reads", "nobody"], room, em) {
            let centre = sheet.middle((x0, x1), paper::width(text, em) + 1.2 * em);
            paper.label(centre, middle + 0.35 * em, Letters::strong(em).ink(BAD), text);
        }
        if now.name.is_some() && before.is_some_and(|before| before.name == now.name) {
            paper.cross(x0, middle, 0.58 * em);
        }
        return;
    }
    let [left, right, top, bottom] = [left, left + width, top, top + height].map(short);
    paper.line(&format!("M{left} {top}H{right}V{bottom}H{left}Z"), 1.0, LINE);
    if let Some(text) = fitting(&["no member"], room, em) {
        let centre = sheet.middle((x0, x1), paper::width(text, em));
        paper.text(centre, middle + 0.36 * em, Letters::soft(em).ink(SOFT).middle(), text);
    }
}

/// Draws the reader of a partition at the time of the picture.
fn state(paper: &mut Paper, row: &Row, sheet: &Sheet, middle: f64, many: bool) {
    let now = &spans::at(&row.owners, sheet.at).value;
    let (state, under) = match now.name.as_deref() {
        Some(name) if now.reads() => (name, "reads it".to_owned()),
        Some(name) if now.life != Life::Runs => ("nobody", format!("{name} is {}", now.life.word())),
        _ => ("nobody", "has it".to_owned()),
    };
    // With many rows there is no room for a second line.
    let (y, under) = if many { (middle + 0.45 * sheet.em, "") } else { (middle - 0.2 * sheet.em, &*under) };
    sheet.state(paper, y, state, now.idle, under);
}
