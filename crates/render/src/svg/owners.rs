//! Draws the partition assignments of a group over time, and the number of unread messages.

use super::group::{Group, Owner, Row};
use super::layout::Layout;
use super::run::Liveness;
use super::spans::{self, Span};
use super::svg_writer::{
    self, BAD, FOREGROUND, Font, LINE, MUTED, OTHER, SYNC, SvgWriter, coord, first_fitting,
};
use super::waits::{self, LabeledCurve, NORMAL_PENDING};
use super::words::count;

/// Draws a group starting at `top`. Returns the y coordinate below it.
pub fn draw(svg: &mut SvgWriter, group: &Group, layout: &Layout, top: f64) -> f64 {
    let (em, many) = (layout.em, group.rows.len() > 4);
    let (head, height) = (top + em, if many { 2.4 } else { 3.6 } * em);
    for (index, row) in group.rows.iter().enumerate() {
        let middle = head + (index as f64 + 0.5) * height;
        layout.name(svg, middle + 0.4 * em, &row.name, 1.15);
        for (index, span) in row.owners.iter().enumerate() {
            let before = index.checked_sub(1).map(|before| &row.owners[before].value);
            owner(svg, group, layout, (before, span), (middle, height));
        }
        state(svg, row, layout, middle, many);
    }
    let bottom = waits::curve(
        svg,
        layout,
        &LabeledCurve {
            name: "unread",
            counts: "messages",
            curve: &group.unread,
            outcome: &|_| ("all read".to_owned(), "read".to_owned()),
        },
        head + height * group.rows.len() as f64 + 0.4 * em,
    );
    let unread = group.unread.at(layout.at);
    layout.state(svg, bottom - 1.2 * em, &count(unread), unread >= NORMAL_PENDING, "not read yet");
    bottom
}

/// Draws one period in which a partition has the same owner, or none.
fn owner(
    svg: &mut SvgWriter,
    group: &Group,
    layout: &Layout,
    (before, span): (Option<&Owner>, &Span<Owner>),
    (middle, height): (f64, f64),
) {
    let (em, now) = (layout.em, &span.value);
    let (x0, x1) = (layout.x(span.from), layout.x(span.to));
    let (left, width) = (x0 + 1.0, (x1 - x0 - 2.0).max(0.0));
    let (top, height) = (middle - height / 2.0 + 0.4 * em, height - 0.8 * em);
    if let Some(name) = now.name.as_deref().filter(|_| now.reads()) {
        // Adjacent members alternate colours, and each is labelled with its name.
        let other =
            group.members.iter().position(|member| **member == *name).is_some_and(|index| index % 2 == 1);
        svg.rect((left, top), (width, height), if other { OTHER } else { SYNC });
        let size = [em, 0.75 * em]
            .into_iter()
            .find(|size| first_fitting(&[name], x1 - x0 - 0.8 * em, *size).is_some());
        if let Some(size) = size {
            let centre = layout.middle((x0, x1), svg_writer::width(name, size));
            svg.text(centre, middle + 0.36 * size, Font::strong(size).color(FOREGROUND).middle(), name);
        }
        return;
    }
    let room = x1 - x0 - 2.0 * em;
    if now.idle {
        svg.hatch((left, top), (width, height));
        if let Some(text) = first_fitting(&["nobody reads", "nobody"], room, em) {
            let centre = layout.middle((x0, x1), svg_writer::width(text, em) + 1.2 * em);
            svg.label(centre, middle + 0.35 * em, Font::strong(em).color(BAD), text);
        }
        if now.name.is_some() && before.is_some_and(|before| before.name == now.name) {
            svg.cross(x0, middle, 0.58 * em);
        }
        return;
    }
    let [left, right, top, bottom] = [left, left + width, top, top + height].map(coord);
    svg.line(&format!("M{left} {top}H{right}V{bottom}H{left}Z"), 1.0, LINE);
    if let Some(text) = first_fitting(&["no member"], room, em) {
        let centre = layout.middle((x0, x1), svg_writer::width(text, em));
        svg.text(centre, middle + 0.36 * em, Font::muted(em).color(MUTED).middle(), text);
    }
}

/// Draws the reader of a partition at the time of the picture.
fn state(svg: &mut SvgWriter, row: &Row, layout: &Layout, middle: f64, many: bool) {
    let now = &spans::at(&row.owners, layout.at).value;
    let (state, detail) = match now.name.as_deref() {
        Some(name) if now.reads() => (name, "reads it".to_owned()),
        Some(name) if now.liveness != Liveness::Running => {
            ("nobody", format!("{name} is {}", now.liveness.label()))
        }
        _ => ("nobody", "has it".to_owned()),
    };
    // With many rows there is no room for a second line.
    let (y, detail) =
        if many { (middle + 0.45 * layout.em, "") } else { (middle - 0.2 * layout.em, &*detail) };
    layout.state(svg, y, state, now.idle, detail);
}
