//! Reads the document of a film, of this or an earlier build. The file may be damaged or hostile.

use serde::de::Error;
use serde_json::Value;

use super::format::{Columns, Document, FORMAT, Fact, Kind, Micros, Trace};

/// No time or offset of a run is larger, and sums of a few such numbers cannot overflow.
const MAX_NUMBER: i64 = 1 << 53;

/// The most records that the rows of one table may span. Claims visit each of them.
const MAX_RECORDS: i64 = 1 << 31;

/// The reason why a text is not a usable film.
#[derive(Debug, thiserror::Error)]
pub enum FilmError {
    #[error("the film is damaged: {0}\n  = help: write it again with highwater run --film FILE")]
    Syntax(#[from] serde_json::Error),
    #[error(
        "the film has the format {0}, expected {FORMAT}\n  = help: open it with the highwater that wrote it"
    )]
    Version(u64),
    #[error(
        "the film is damaged: {0} is out of range\n  = help: write it again with highwater run --film FILE"
    )]
    Range(String),
}

impl Document {
    /// Parses a film, and checks the parts of its report, and the times and indexes outside its tables.
    pub fn parse(text: &str) -> Result<Document, FilmError> {
        let document: Document = serde_json::from_str(text)?;
        if document.film != FORMAT {
            return Err(FilmError::Version(document.film));
        }
        if let Some(key) = damaged_part_of_report(&document) {
            let reason = format!("a value in `{key}` is missing or has the wrong type");
            return Err(FilmError::Syntax(Error::custom(reason)));
        }
        let is_time = |at: Micros| (0..MAX_NUMBER).contains(&at);
        let known = |partition: &usize| *partition < document.partitions.len();
        let is_valid = |fact: &Fact| match &fact.kind {
            Kind::Partition { partition, .. }
            | Kind::Leads { partition, .. }
            | Kind::Follows { partition, .. }
            | Kind::Truncated { partition, .. }
            | Kind::Position { partition, .. } => known(partition),
            Kind::Assigned { members, .. } => members.iter().flat_map(|member| &member.partitions).all(known),
            Kind::Fenced { silent_since: Some(since), .. } => (-MAX_NUMBER..=fact.at).contains(since),
            _ => true,
        };
        let is_cause = |cause: usize| cause < document.facts.len();
        let wrong = |fact: &Fact| !is_time(fact.at) || !is_valid(fact) || !fact.cause.is_none_or(is_cause);
        if let Some(index) = document.facts.iter().position(wrong) {
            return Err(FilmError::Range(format!("a field of fact {index}")));
        }
        if !document.losses.iter().flat_map(|loss| &loss.causes).copied().all(is_cause) {
            return Err(FilmError::Range("a cause of a loss".to_owned()));
        }
        let is_trace = |trace: &Trace| {
            trace.violation < document.violations.len()
                && known(&trace.partition)
                && trace.steps.iter().all(|step| is_time(step.at))
        };
        if !document.traces.iter().all(is_trace) || !document.intercepts.iter().all(|it| is_cause(it.fact)) {
            return Err(FilmError::Range("a field of a trace or of an intercept".to_owned()));
        }
        let links = document.links.iter().flatten().flat_map(|link| [link.since, link.until.unwrap_or(0)]);
        let faults = document.faults.iter().flat_map(|fault| [fault.since, fault.until.unwrap_or(0)]);
        let voters = document.voters.iter().map(|change| change.at);
        let appended = document.appended.iter().map(|(_, at)| *at);
        if !links.chain(faults).chain(voters).chain(appended).chain([document.end]).all(is_time) {
            return Err(FilmError::Range("a time".to_owned()));
        }
        Ok(document)
    }

    /// Decodes these columns of a table. Indexes are checked, and a table that is absent has no rows.
    pub fn rows<'a, const N: usize>(
        &self,
        table: impl Into<Option<&'a Columns>>,
        columns: [&str; N],
    ) -> Result<Vec<[i64; N]>, FilmError> {
        let Some(table) = table.into() else { return Ok(Vec::new()) };
        let mut rows = vec![[0; N]; table.get(columns[0]).map_or(0, <[i64]>::len)];
        for (index, name) in columns.into_iter().enumerate() {
            let error = || FilmError::Range(format!("the column \"{name}\" of a table"));
            let range = match name {
                "process" | "from" | "to" => 0..self.processes.len() as i64,
                "partition" => -1..self.partitions.len() as i64,
                "group" => 0..self.groups.len() as i64,
                _ => -1..MAX_NUMBER,
            };
            let column = table.get(name).filter(|column| column.len() == rows.len()).ok_or_else(error)?;
            let mut sum: i64 = 0;
            for (row, difference) in rows.iter_mut().zip(column) {
                sum = sum.wrapping_add(*difference);
                // A client can send any API key, and commit any offset.
                let is_any = matches!(name, "api" | "offset");
                row[index] = if is_any { sum.clamp(range.start, range.end - 1) } else { sum };
                if !range.contains(&row[index]) {
                    return Err(error());
                }
            }
        }
        if let Some(first) = columns.iter().position(|name| *name == "first") {
            let sizes = rows.iter().map(|row| (row[first + 1] - row[first]).abs());
            if sizes.fold(0, i64::saturating_add) > MAX_RECORDS {
                return Err(FilmError::Range("the number of records of a table".to_owned()));
            }
        }
        Ok(rows)
    }
}

/// Checks the values of the report that sentences depend on, which would otherwise tell of a 0 that no run has had.
fn damaged_part_of_report(document: &Document) -> Option<&'static str> {
    let result = |key: &str| document.results.get(key).unwrap_or(&Value::Null);
    let are_mirrors = |list: &Value| list.as_array().is_some_and(|all| all.iter().all(is_mirror));
    let parts = [
        ("results.clients", each_value(result("clients"), |client| client["duplicated"].is_i64())),
        ("results.groups", each_value(result("groups"), is_group)),
        ("results.options", each_value(result("options"), Value::is_string)),
        ("results.mirrors", document.results.get("mirrors").is_none_or(are_mirrors)),
        ("results.invariants", document.results.get("invariants").is_none_or(are_invariants)),
        ("steps", document.steps.iter().all(is_step)),
        ("violations", document.violations.iter().all(is_violation)),
        ("findings", document.findings.iter().all(|finding| is_finding(finding, document))),
    ];
    parts.into_iter().find(|(_, is_valid)| !is_valid).map(|(key, _)| key)
}

fn is_group(group: &Value) -> bool {
    group["reprocessed"].is_i64() && (group["missed"].is_null() || group["missed"].is_i64())
}

fn is_mirror(mirror: &Value) -> bool {
    let failover = &mirror["failover"];
    let has_groups = each_value(&failover["groups"], |it| has(it, &["reread", "skipped"], Value::is_i64));
    has(mirror, &["source", "target", "topic", "remote_topic"], Value::is_string)
        && has(mirror, &["copied", "duplicated", "aborted", "shifted"], Value::is_i64)
        && (failover.is_null() || failover["missing"].is_i64() && has_groups)
}

fn are_invariants(list: &Value) -> bool {
    let is_invariant =
        |it: &Value| has(it, &["name", "kind", "condition", "outcome", "summary"], Value::is_string);
    list.as_array().is_some_and(|all| all.iter().all(is_invariant))
}

fn is_step(step: &Value) -> bool {
    step["index"].is_u64()
        && has(step, &["verb", "detail"], Value::is_string)
        && (step["held"].is_null() || step["held"].is_boolean())
}

fn is_violation(violation: &Value) -> bool {
    has(violation, &["name", "subject", "explanation"], Value::is_string)
        && violation["promised"].is_boolean()
        && violation["at_seconds"].is_number()
        && violation.get("cluster").is_none_or(Value::is_string)
}

fn is_finding(finding: &Value, document: &Document) -> bool {
    let are_indexes = |key: &str, length: usize| {
        let is_index = |index: &Value| index.as_u64().is_some_and(|index| index < length as u64);
        finding[key].as_array().is_some_and(|all| all.iter().all(is_index))
    };
    has(finding, &["severity", "rule", "claim", "what"], Value::is_string)
        && finding["subjects"].as_array().is_some_and(|all| all.iter().all(Value::is_string))
        && are_indexes("violations", document.violations.len())
        && are_indexes("outages", document.outages.len())
}

fn has(object: &Value, keys: &[&str], is_valid: fn(&Value) -> bool) -> bool {
    keys.iter().all(|key| is_valid(&object[*key]))
}

fn each_value(object: &Value, is_valid: fn(&Value) -> bool) -> bool {
    object.as_object().is_some_and(|entries| entries.values().all(is_valid))
}
