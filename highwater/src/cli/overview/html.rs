//! Renders an overview as one HTML file without scripts or requests.

use std::fmt::Write;
use std::path::Path;

use account::Verdict;
use reports::junit::escape;

use super::{Cell, Grid, Group, Overview, Tone};
use crate::write::Kind;

const SIGNATURE: &str = Kind::OVERVIEW_SIGNATURE;
const STYLE: &str = include_str!("overview.css");

pub(super) fn render(overview: &Overview) -> String {
    let (title, word, result) = (escape(&overview.title), overview.verdict.word(), escape(&overview.result));
    let class = if overview.verdict == Verdict::Pass { "edge" } else { "bad" };
    let common_style = ::page::STYLE;
    let version = env!("CARGO_PKG_VERSION");

    let mut grids = overview.grids.iter().filter(|grid| !grid.rows.is_empty()).map(grid);
    let answers = grids.next().unwrap_or_default();
    let grids: String = grids.collect();
    let findings = if overview.groups.is_empty() { "" } else { "<h2>Failures by cause</h2>" };
    let groups: String = overview.groups.iter().enumerate().map(group).collect();
    let scope_heading = if overview.scope.is_empty() { "" } else { "<h2>What the verdict covers</h2>\n" };
    let scope = list(&overview.scope);

    format!(
        r#"{SIGNATURE}<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>{word}: {title}</title>
<style>{common_style}{STYLE}</style>
</head>
<body>
<main>
<p class="soft">{title}</p>
<h1><span class="{class}">{word}</span> {result}</h1>
{answers}{findings}
{groups}{grids}{scope_heading}{scope}</main>
<footer class="soft">Highwater {version}</footer>
</body>
</html>
"#
    )
}

fn list(items: &[String]) -> String {
    let items: String = items.iter().map(|item| format!("<li>{}</li>", escape(item))).collect();
    if items.is_empty() { items } else { format!("<ul class=\"soft\">{items}</ul>\n") }
}

fn group((index, group): (usize, &Group)) -> String {
    let mut html = format!("<article id=\"finding-{}\">\n<h3>{}</h3>\n", index + 1, escape(&group.title));
    html += &list(&group.affected);
    for paragraph in &group.paragraphs {
        let _ = writeln!(html, "<p>{}</p>", escape(paragraph));
    }
    for run in &group.runs {
        let name = escape(&run.name);
        let _ = match &run.page {
            Some(page) => writeln!(html, "<p><a href=\"{}\">Open {name}</a>, or repeat it:</p>", link(page)),
            None => writeln!(html, "<p>Repeat {name}:</p>"),
        };
        let _ = writeln!(html, "<pre>{}</pre>", escape(&run.command));
    }
    html + "</article>\n"
}

/// Returns the relative URL of a file beside the overview.
fn link(page: &Path) -> String {
    let encode = |byte: &u8| match byte.is_ascii_alphanumeric() || b"-._".contains(byte) {
        true => char::from(*byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    page.file_name().unwrap_or_default().as_encoded_bytes().iter().map(encode).collect()
}

fn grid(Grid { title, caption, row_heading, columns, rows }: &Grid) -> String {
    // A wide table scrolls by itself, and so must be reachable with the keyboard.
    let mut html = format!(
        "<h2>{title}</h2>\n<section aria-label=\"{title}\" tabindex=\"0\"><table>\n\
         <caption>{caption}</caption>\n<thead><tr><th scope=\"col\">{row_heading}</th>"
    );
    for column in columns {
        let _ = write!(html, "<th scope=\"col\">{}</th>", escape(column));
    }
    html += "</tr></thead>\n<tbody>\n";
    for (name, cells) in rows {
        assert_eq!(cells.len(), columns.len(), "a row has a cell for each column");
        let cells: String = cells.iter().map(cell).collect();
        let _ = writeln!(html, "<tr><th scope=\"row\">{}</th>{cells}</tr>", escape(name));
    }
    html + "</tbody></table></section>\n"
}

fn cell(cell: &Cell) -> String {
    let text = escape(&cell.text);
    let class = match cell.tone {
        Tone::Passed => "passed",
        Tone::Failed => "failed",
        Tone::Neutral => "soft",
    };
    match cell.group.map(|index| index + 1) {
        Some(number) => format!(
            "<td class=\"{class}\"><a href=\"#finding-{number}\" aria-label=\"{text}, see failure {number}\">{text}</a></td>"
        ),
        None => format!("<td class=\"{class}\">{text}</td>"),
    }
}
