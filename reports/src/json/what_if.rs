//! The key `what_if` of a run that is compared with another.

use account::{ComparedRow, RunReport, WhatIfReport};
use serde::Serialize;

#[derive(Serialize)]
pub(super) struct WhatIf<'a> {
    changes: &'a [String],
    headline: &'a str,
    original_verdict: &'static str,
    original_digest: &'a str,
    rows: Vec<Row<'a>>,
    unmet_steps: &'a [usize],
}

#[derive(Serialize)]
struct Row<'a> {
    name: &'a str,
    original: &'a str,
    what_if: &'a str,
}

pub(super) fn of(report: &RunReport) -> Option<WhatIf<'_>> {
    let Some(WhatIfReport::Compared(both)) = &report.what_if else { return None };
    Some(WhatIf {
        changes: &both.changes,
        headline: &both.headline,
        original_verdict: both.original_verdict.name(),
        original_digest: &both.original_digest,
        rows: both.rows.iter().map(row).collect(),
        unmet_steps: &both.unmet_steps,
    })
}

fn row(row: &ComparedRow) -> Row<'_> {
    Row { name: &row.name, original: &row.original, what_if: &row.what_if }
}
