//! `highwater scenarios`: lists or prints the built-in scenarios.

use std::fmt::Write;
use std::path::Path;

use super::input::Input;
use crate::{builtin, source};

/// Folders of `scenarios/` with their headings, in the order of the list.
const GROUPS: [(&str, &str); 14] = [
    ("labs", "Labs: one failure each, in full detail"),
    ("course", "Exercises: `highwater learn NAME` opens the chapter of each"),
    ("incidents", "Incidents: outages in production, each with a variant that repairs it"),
    ("chaos", "Chaos: random faults, drawn from the seed"),
    ("lessons", "Chapters: the course of `highwater learn`"),
    ("challenges", "Challenges: three tasks of that course, as files of their own"),
    ("anomalies", "Anomalies: what can go wrong, each with a variant that fixes it"),
    ("single-faults", "Single faults: one kind of fault at a time"),
    ("upgrades", "Upgrades: where releases of Apache Kafka differ, for `highwater compare`"),
    ("kills", "Kills: groups and transactions while processes are killed"),
    ("matrix", "Matrix: the workloads of `highwater matrix`"),
    ("explore", "Explore: the workloads in which mutants are searched"),
    ("faults", "Faults: regression tests for bugs that the simulator found in Highwater"),
    ("bench", "Bench: benchmarks"),
];
/// The number of leading groups that are listed without `--all`.
const MAIN_GROUPS: usize = 4;
const FOOTER: &str = "\
Run one:         highwater run kill-broker-1
Copy from one:   highwater scenarios kill-broker-1 > my-own.json
";
const OTHERS: &str = "List the rest:   highwater scenarios --all   (variants, lessons, anomalies, …)\n";

/// The width of the column of names.
const NAME_WIDTH: usize = 22;

/// Prints the file of a scenario. That of a record has the record's changes.
pub fn show(name: &str) -> u8 {
    if let Some((_, text)) = source::by_name(name) {
        return super::print(&text);
    }

    match Input::plain(Path::new(name)).and_then(|input| input.flattened(None, &[])) {
        Ok(file) => {
            // With its secrets hidden, the copy would make another run.
            if scenario::secrets::hide(&file.text) != file.text.as_str() {
                super::out::eprintln(
                    "warning: this scenario is printed with its passwords and environment variables; check it before you share it",
                );
            }
            super::out::plain(&file.text);
            0
        }
        Err(error) => super::usage_error(&match super::guesses::for_listing(name) {
            Some(help) => format!("error: {name}: this command lists only scenarios\n  = help: {help}"),
            None => error,
        }),
    }
}

/// Lists the scenarios that a user would run, or all with their variants, within 80 columns.
pub fn list(all: bool) -> u8 {
    let scenarios = builtin::all();
    let groups = if all { &GROUPS[..] } else { &GROUPS[..MAIN_GROUPS] };
    let mut text = String::new();
    for (group, heading) in groups {
        let _ = writeln!(text, "{heading}");
        for (_, name, source) in scenarios.iter().filter(|(folder, _, _)| folder == group) {
            let title = title(name, source, all).unwrap_or_else(|error| format!("cannot be read: {error}"));
            write_entry(&mut text, name, &title);
        }
        text.push('\n');
    }
    super::print(&(text + FOOTER + if all { "" } else { OTHERS }))
}

/// Writes a name, and its title in a column. A long name pushes only the first line of its title to the right.
fn write_entry(text: &mut String, name: &str, title: &str) {
    let first = format!("  {name:<NAME_WIDTH$}  ");
    let rest = " ".repeat(NAME_WIDTH + 4);
    let options = textwrap::Options::new(reports::terminal::WIDTH)
        .initial_indent(&first)
        .subsequent_indent(&rest)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    let _ = writeln!(text, "{}", textwrap::fill(title, options));
}

/// Returns the title of a scenario, which the names of its variants may follow.
fn title(name: &str, source: &str, with_variants: bool) -> Result<String, scenario::LoadError> {
    let file = scenario::parse(Path::new(name), source.to_owned())?;
    let mut title = file.variant(None)?.title;
    if with_variants && !file.variants.is_empty() {
        let _ = write!(title, " (also: {})", file.variants.join(", "));
    }
    Ok(title)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_folder_has_a_heading() {
        for (folder, _, _) in builtin::all() {
            assert!(GROUPS.iter().any(|(group, _)| *group == folder), "{folder}");
        }
    }
}
