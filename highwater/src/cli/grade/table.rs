//! Writes the marks of a class for a terminal, and as CSV. Students have chosen much of the text, so all of it is
//! made harmless here.

use std::collections::BTreeSet;

use reports::plain::sanitize_line;
use textwrap::core::display_width;

use super::marks::{MarkedFile, MarkedTask, TaskScore};

/// Longer names are cut off in the terminal, so that one of them does not widen all rows.
const MAX_NAME_CHARS: usize = 48;
const MAX_NOTE_CHARS: usize = 400;
/// Excel takes 32,767 UTF-16 units in a cell.
const MAX_CELL_CHARS: usize = 16_000;
/// Without it, Excel reads the file in the system's code page, and garbles Æ.
const BYTE_ORDER_MARK: char = '\u{feff}';
/// A spreadsheet takes a cell that begins with one of these for a formula, even in quotes.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// Returns a row for each file, followed by one for each of its tasks.
pub fn text(files: &[MarkedFile]) -> String {
    let mut rows = vec![["student and task", "result", "file and notes"].map(str::to_owned)];
    for file in files {
        let student = if file.student.is_empty() { "(no name)" } else { &file.student };
        let total = match file.tasks.len() {
            0 => words(TaskScore::NotMarked),
            count => format!("{} of {count} solved", file.solved()),
        };
        add_rows(&mut rows, student, total, [&file.file].into_iter().chain(&file.notes));
        for task in &file.tasks {
            add_rows(&mut rows, &format!("  {}", task.name), words(task.score), task.notes.iter());
        }
    }

    let widths = [0, 1].map(|column| rows.iter().map(|row| display_width(&row[column])).max().unwrap_or(0));
    let mut text = String::new();
    for row in &rows {
        let padded =
            |column: usize| row[column].clone() + &" ".repeat(widths[column] - display_width(&row[column]));
        text.push_str([padded(0), padded(1), row[2].clone()].join("  ").trim_end());
        text.push('\n');
    }
    text + &summary(files)
}

fn add_rows<'a>(
    rows: &mut Vec<[String; 3]>,
    name: &str,
    result: String,
    notes: impl Iterator<Item = &'a String>,
) {
    let mut notes = notes.map(|note| one_line(note, MAX_NOTE_CHARS));
    rows.push([one_line(name, MAX_NAME_CHARS), result, notes.next().unwrap_or_default()]);
    rows.extend(notes.map(|note| [String::new(), String::new(), note]));
}

fn summary(files: &[MarkedFile]) -> String {
    let tasks = || files.iter().flat_map(|file| &file.tasks);
    let solved: usize = files.iter().map(MarkedFile::solved).sum();
    let unmarked = files.iter().filter(|file| file.tasks.is_empty()).count()
        + tasks().filter(|task| task.score == TaskScore::NotMarked).count();

    let noun = if files.len() == 1 { "file" } else { "files" };
    let unmarked = if unmarked == 0 { String::new() } else { format!(", {unmarked} not marked") };
    format!("\n{} {noun}: {solved} of {} solved{unmarked}\n", files.len(), tasks().count())
}

/// Returns a row for each file and a column for each task, as in RFC 4180.
pub fn csv(files: &[MarkedFile]) -> String {
    // A task that a student has invented gets no column.
    let marked = files.iter().flat_map(|file| &file.tasks).filter(|task| task.score != TaskScore::NotMarked);
    let names: BTreeSet<&str> = marked.map(|task| task.name.as_str()).collect();
    let header = ["student", "file", "solved"].into_iter().chain(names.iter().copied()).chain(["notes"]);
    let mut rows: Vec<Vec<String>> = vec![header.map(text_cell).collect()];

    for file in files {
        let mut row = vec![text_cell(&file.student), text_cell(&file.file), file.solved().to_string()];
        for name in &names {
            let task = file.tasks.iter().find(|task| task.name == *name);
            row.push(text_cell(&task.map(|task| words(task.score)).unwrap_or_default()));
        }

        let of_task = |task: &MarkedTask| format!("{}: {}", task.name, task.notes.join(" | "));
        let of_tasks = file.tasks.iter().filter(|task| !task.notes.is_empty()).map(of_task);
        row.push(text_cell(&file.notes.iter().cloned().chain(of_tasks).collect::<Vec<_>>().join(" | ")));
        rows.push(row);
    }

    let lines: String = rows.iter().map(|row| row.join(",") + "\r\n").collect();
    format!("{BYTE_ORDER_MARK}{lines}")
}

/// Quotes a text, and puts an apostrophe before what a spreadsheet would compute or convert, such as `=1+1` or `007`.
fn text_cell(text: &str) -> String {
    let text = one_line(text, MAX_CELL_CHARS);
    let is_numeric = text.starts_with(|c: char| c.is_ascii_digit())
        && text.chars().all(|c| !c.is_alphabetic() || c.eq_ignore_ascii_case(&'e'));

    // In Norway and the Netherlands, Excel splits at semicolons, and so begins a cell after each.
    let guard = |part: &str| {
        let is_formula =
            part.trim_start_matches(|c: char| c.is_whitespace() || c == '"').starts_with(FORMULA_STARTS);
        if is_formula || is_numeric { format!("'{part}") } else { part.to_owned() }
    };
    let parts: Vec<String> = text.split(';').map(guard).collect();
    format!("\"{}\"", parts.join(";").replace('"', "\"\""))
}

/// Makes control characters visible, and cuts off what is too long.
fn one_line(text: &str, max_chars: usize) -> String {
    match text.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}…", sanitize_line(&text[..end])),
        None => sanitize_line(text).into_owned(),
    }
}

fn words(score: TaskScore) -> String {
    match score {
        TaskScore::Solved => "solved".to_owned(),
        TaskScore::NotSolved => "not solved".to_owned(),
        TaskScore::Quiz { right, of } => format!("{right} of {of} right"),
        TaskScore::NotMarked => "not marked".to_owned(),
    }
}
