//! Renders a finding as the block that runs, sweeps and searches share.

use std::fmt::Write;

use account::plain::sanitize_line;
use account::{Finding, Severity};

use super::{BAD, BOLD, CAUTION, DIM, GOOD, Page, Style, wrapped};

/// The indent of the text after a label such as `cause:`.
const PART_INDENT: &str = "         ";
const PLACE_INDENT: &str = "      ";

/// Renders a finding of the scenario in `file`, with ANSI styles.
pub fn render_finding(finding: &Finding, file: &str, width: usize) -> String {
    let mut page = Page::new(width);
    block(&mut page, finding, Some(file));
    page.text
}

pub(super) fn block(page: &mut Page, finding: &Finding, file: Option<&str>) {
    claim(page, "", finding);
    place(page, finding, file);

    for (label, text) in finding.parts() {
        let fix = finding.fix.as_ref().filter(|_| label == "fix");
        let first = format!("  {:<7}", format!("{label}:"));
        wrapped(page, &first, PART_INDENT, text, if fix.is_some() { GOOD } else { Style::new() });

        if let Some(line) = fix.and_then(|fix| fix.command.as_deref()) {
            command(page, line);
        }
    }
}

/// Writes only the label and the claim.
pub(super) fn claim(page: &mut Page, indent: &str, finding: &Finding) {
    let style = match finding.severity {
        Severity::Error => BAD.bold(),
        Severity::Undecided | Severity::Expected | Severity::Allowed => CAUTION.bold(),
        Severity::Outage => BOLD,
    };
    let text = format!("{}: {}", finding.severity.label(), finding.claim);
    wrapped(page, indent, &format!("{indent}  "), &text, style);
}

fn place(page: &mut Page, finding: &Finding, file: Option<&str>) {
    // The line of an outage is that of its cause, which names the step.
    let line = finding.line.filter(|_| finding.severity != Severity::Outage);
    let place = line.map(|line| file.map_or(format!("line {line}"), |file| format!("{file}:{line}")));

    let parts = Vec::from_iter(place.into_iter().chain(finding.check.clone()));
    let text = parts.join("  ");
    let fits = PLACE_INDENT.len() + text.chars().count() <= page.width;
    match &parts[..] {
        [] => {}
        // An editor follows a path only if it is in one piece.
        [place, check] if !fits => {
            let _ = writeln!(page, "  --> {DIM}{}{DIM:#}", sanitize_line(place));
            wrapped(page, PLACE_INDENT, PLACE_INDENT, check, DIM);
        }
        _ if line.is_some() => _ = writeln!(page, "  --> {DIM}{}{DIM:#}", sanitize_line(&text)),
        _ => wrapped(page, "  --> ", PLACE_INDENT, &text, DIM),
    }
}

/// Writes a command below a part. It is not wrapped, so that it can be copied.
pub(super) fn command(page: &mut Page, command: &str) {
    let fits = PART_INDENT.len() + command.chars().count() <= page.width;
    let indent = if fits { PART_INDENT } else { "  " };
    let _ = writeln!(page, "{indent}{DIM}{}{DIM:#}", sanitize_line(command));
}
