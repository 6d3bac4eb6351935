//! The output for GitHub Actions: annotations, which are workflow commands that GitHub shows next to the scenario file,
//! and the summary of a job.

use std::collections::BTreeMap;

use account::plain::{counted, sanitize, sanitize_line};
use account::suite::Suite;
use account::{Remark, Verdict};

use crate::ci::{self, RemarkLevel};
use crate::junit::escape;

/// GitHub drops the summary of a step if it is larger.
pub const MAX_SUMMARY_BYTES: usize = 1 << 20;

/// Returns one `::error` command per failure, one `::warning` per warning, and each summary as a `::notice`.
///
/// GitHub keeps only ten errors of a step, so each file has its first error before any file has its second.
pub fn annotations(suites: &[Suite]) -> String {
    let whole = Verdict::of_suites(suites);
    let mut errors_by_file: BTreeMap<&str, usize> = BTreeMap::new();
    let mut errors = Vec::new();
    let mut others = String::new();

    for suite in suites {
        for (_, level, remark) in ci::annotated(suite, whole) {
            let file = suite.file_of(remark);
            match level {
                RemarkLevel::Error => {
                    let rank = errors_by_file.entry(file).or_default();
                    *rank += 1;
                    errors.push((*rank, annotation("error", file, remark)));
                }
                RemarkLevel::Warning => others += &annotation("warning", file, remark),
                RemarkLevel::Accepted => others += &annotation("notice", file, remark),
            }
        }
        if let Some(summary) = &suite.summary {
            others += &format!("::notice title={}::{}\n", escape_property(&suite.name), escape_data(summary));
        }
    }

    errors.sort_by_key(|(rank, _)| *rank);
    errors.into_iter().map(|(_, line)| line).chain([others]).collect()
}

fn annotation(command: &str, file: &str, remark: &Remark) -> String {
    let file = escape_property(&file.replace(std::path::MAIN_SEPARATOR, "/"));
    let title = escape_property(&remark.message);
    let text = remark.text();
    let text = escape_data(if text.is_empty() { &remark.message } else { &text });
    format!("::{command} file={file},line={},title={title}::{text}\n", remark.line)
}

/// Returns the Markdown of a job's summary in at most `room` bytes: the verdict, a row for each suite, and a block for
/// each error and warning. What does not fit is counted.
///
/// A user's text stands only in `code` and `pre` elements of HTML blocks. Markdown does not apply there, and GitHub makes
/// no links, mentions or emoji of it.
pub fn job_summary(suites: &[Suite], room: usize) -> String {
    /// Enough for the heading, the frame of the table, and the count of what is left out.
    const FRAME_BYTES: usize = 300;
    let Some(mut room) = room.checked_sub(FRAME_BYTES) else { return String::new() };

    let whole = Verdict::of_suites(suites);
    let mut remarks = Vec::new();
    for suite in suites {
        let shown = ci::annotated(suite, whole).into_iter().filter(|it| it.1 != RemarkLevel::Accepted);
        remarks.extend(shown.map(|(_, level, remark)| (level, summary_block(suite, remark))));
    }
    remarks.sort_by_key(|(level, _)| *level != RemarkLevel::Error);

    let mut omitted = 0;
    let mut fits = |part: &String| {
        let rest = room.checked_sub(part.len());
        room = rest.unwrap_or(room);
        omitted += u64::from(rest.is_none());
        rest.is_some()
    };
    // The failures matter most, so they get their room first.
    let blocks: String = remarks.into_iter().map(|(_, block)| block).filter(&mut fits).collect();
    let rows: String = suites.iter().map(summary_row).filter(&mut fits).collect();

    let mut summary = format!(
        "\n## Highwater: {}\n\n<table>\n<tr><th>verdict</th><th>scenario</th><th>result</th></tr>\n{rows}</table>\n\n{blocks}",
        whole.word()
    );
    if omitted > 0 {
        summary +=
            &format!("GitHub's limit of 1 MiB leaves no room for {}.\n", counted(omitted, "more result"));
    }
    summary
}

/// Returns one line, because an empty line would end the table's HTML block.
fn summary_row(suite: &Suite) -> String {
    let code = |text: &str| format!("<code>{}</code>", escape(&sanitize_line(text)));
    let result = Vec::from_iter(suite.summary.iter().flat_map(|text| text.lines()).map(code)).join("<br>");
    let verdict = Verdict::of_checks(&suite.checks).word();
    format!("<tr><td>{verdict}</td><td>{}</td><td>{result}</td></tr>\n", code(&suite.name))
}

fn summary_block(suite: &Suite, remark: &Remark) -> String {
    let heading = format!("{}:{}: {}", suite.file_of(remark), remark.line, remark.message);
    format!("<pre><b>{}</b>\n{}</pre>\n\n", escape(&heading), escape(&remark.text()))
}

/// Escapes the message after the second `::`, as GitHub's toolkit does. The runner's older commands begin with
/// `##[` anywhere in a line, and have no escape that it would undo.
fn escape_data(text: &str) -> String {
    sanitize(text).replace('%', "%25").replace('\n', "%0A").replace("##[", "##\\[")
}

/// Escapes the value of a property before the second `::`.
fn escape_property(text: &str) -> String {
    escape_data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::Suite;
    use crate::ci::example;

    #[test]
    fn each_file_has_an_error_before_any_has_a_second() {
        let text = super::annotations(&[example(), Suite { file: "b.json".to_owned(), ..example() }]);
        let files = Vec::from_iter(text.lines().filter_map(|line| line.split(['=', ',']).nth(1)));
        assert_eq!(files, ["scenarios/a.json", "b.json", "scenarios/a.json", "b.json"]);
    }

    #[test]
    fn a_users_text_is_no_markup_in_the_job_summary() {
        let text = "</code></pre>\n\n# [a](b)";
        let mut suite = Suite { name: text.to_owned(), summary: Some(text.to_owned()), ..example() };
        suite.checks[1].remarks[0].detail = text.to_owned();
        let summary = super::job_summary(&[suite], super::MAX_SUMMARY_BYTES);

        let (table, blocks) = summary.split_once("<table>").unwrap().1.split_once("</table>").unwrap();
        assert!(summary.starts_with("\n## Highwater: FAIL\n") && !table.contains("\n\n"), "{summary}");
        assert_eq!(table.matches("<code>").count(), table.matches("</code>").count());
        assert_eq!(blocks.matches("</pre>").count(), 2);
    }

    #[test]
    fn the_job_summary_keeps_to_its_room_and_counts_the_rest() {
        let suites = vec![example(); 1000];
        for room in [0, 299, 300, 1000, 50_000] {
            let summary = super::job_summary(&suites, room);
            assert!(summary.len() <= room, "{summary}");
            assert!(summary.is_empty() || summary.ends_with(" more results.\n"), "{summary}");
        }
    }

    #[test]
    fn one_annotation_per_failure() {
        let text = super::annotations(&[example()]);
        assert_eq!(text.lines().count(), 2);
        assert_eq!(
            text.lines().next(),
            Some(
                "::error file=scenarios/a.json,line=12,title=lost-write on purchases-0::shop-7 <&> was acknowledged.%0ANobody found it: 100 %25.%0AReproduce with: highwater run a.json --seed 7"
            )
        );
        assert_eq!(super::escape_property("a: b, c"), "a%3A b%2C c");
        assert_eq!(super::escape_property("a\r\n::b\u{1b}[2J"), "a%0A%3A%3Ab␛[2J");
    }
}
