//! The paragraphs before a test's verdict: its warnings, crashes and failures. Each ends with an empty line.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use account::plain::counted;
use scenario::text::quote_path;
use search::sweep::explanation;
use search::sweep::failures::FailureGroup;
use search::sweep::words::MAX_SEED_RANGES;
use service_test::results::CrashGroup;
use service_test::results::advice::MAX_QUOTED_LINES;
use service_test::results::record::CrashRecord;
use service_test::results::saved::SavedRun;
use service_test::test::MAX_SAVED_FAILURES;

use super::summary::{MAX_LISTED, Summary};
use crate::cli::out;
use crate::write;

impl Summary<'_> {
    /// Renders the warnings, and then the crashes. The serious ones come last, next to the verdict.
    pub fn warnings(&self, is_verbose: bool) -> String {
        let text =
            if self.is_gate && !is_verbose { self.brief_warnings() } else { self.full_warnings(is_verbose) };
        text + &self.unfinished_runs() + &self.accepted_paragraphs()
    }

    /// Renders a few lines for each of the first warnings and crashes, so that the gate's report fits a screen.
    fn brief_warnings(&self) -> String {
        let crashes = self.results.serious_crashes().filter(|group| !self.is_quoted_by_failure(group));
        let mut entries: Vec<String> = crashes.map(|group| self.brief_crash(group)).collect();
        let warnings = self.results.warnings.iter();
        entries.extend(warnings.map(|warning| hanging("warning: ", first_sentence(&warning.text))));

        let further = entries.len().saturating_sub(MAX_LISTED);
        let mut text: String = entries.into_iter().take(MAX_LISTED).collect();
        // To exit is a correct reaction to some faults.
        let exits = self.results.crashes.iter().filter(|group| !group.first.is_serious()).count();
        if exits > 0 {
            let kinds = counted(exits as u64, "kind");
            text +=
                &format!("After harsh faults, the program exited and was restarted ({kinds} of error).\n");
        }
        match further {
            _ if text.is_empty() => text,
            0 => text + "-v shows the details.\n\n",
            _ => {
                text + &format!("-v shows the details, and {}.\n\n", counted(further as u64, "more warning"))
            }
        }
    }

    fn brief_crash(&self, group: &CrashGroup) -> String {
        let CrashRecord { error, exit_code, .. } = &group.first;
        let what = if error.is_empty() { format!("exit code {exit_code}") } else { error.clone() };
        let headline = format!("CRASH{}:\n{}", circumstances(&group.first), shortened(&format!("  {what}")));
        let replay = self.reproduce(group.seed).map_or(String::new(), |command| format!("  {command}\n"));
        format!("{headline}\n{replay}")
    }

    fn full_warnings(&self, is_verbose: bool) -> String {
        let mut text = String::new();
        for warning in &self.results.warnings {
            text += &(hanging(&format!("warning, seed {}: ", warning.seed), &warning.text) + "\n");
        }
        for CrashGroup { first, seed, .. } in self.results.crashes.iter().filter(|it| !it.first.is_serious())
        {
            // To exit is a correct reaction to these faults, so the error says enough.
            let short =
                format!("{} crashed with exit code {}:\n  | {}", first.program, first.exit_code, first.error);
            let crash = if is_verbose || first.error.is_empty() { &first.text } else { &short };
            text += &hanging(&format!("warning, seed {seed}: "), crash);
            text += &(hanging("  faults: ", &first.faults) + "\n");
        }
        let crashes = self.results.serious_crashes().filter(|group| !self.is_quoted_by_failure(group));
        text.extend(crashes.map(|group| self.crash(group) + "\n"));
        text
    }

    fn unfinished_runs(&self) -> String {
        let mut text = String::new();
        for (seed, reason) in self.results.unfinished.iter().take(MAX_LISTED) {
            text += &hanging(&format!("seed {seed} has no verdict: "), reason);
            text += &(self.results.saved.get(seed).map_or(String::new(), |saved| self.origin(saved)) + "\n");
        }
        text
    }

    /// Returns true if a crash has failed its run, whose reason then quotes the same error.
    fn is_quoted_by_failure(&self, CrashGroup { first, seed, .. }: &CrashGroup) -> bool {
        let last_quoted = first.text.lines().skip(1).last();
        let mut failed = self.failures().into_iter().flat_map(|(_, saved)| saved);
        last_quoted.is_some_and(|line| failed.any(|saved| saved.seed == *seed && saved.reason.contains(line)))
    }

    fn crash(&self, group: &CrashGroup) -> String {
        let (CrashGroup { first, seed, .. }, text) = (group, self.results.text_of(group));
        let label = format!("CRASH{}, seed {seed}: ", circumstances(first));
        let saved = self.results.saved.get(seed).filter(|saved| saved.crashes.contains_key(&first.signature));
        let origin = saved.map_or_else(|| hanging("  faults: ", &first.faults), |saved| self.origin(saved));
        with_whole_quote(&label, text) + &origin
    }

    pub fn failure(&self, group: &FailureGroup, saved: &[&SavedRun]) -> String {
        let mut text = String::new();
        if group.runs() > 1 {
            let seeds = group.seed_lines(self.plan, MAX_SEED_RANGES).join("");
            let runs = counted(group.runs(), "run");
            text += &hanging("", &format!("{runs} failed: {}, {seeds}", explanation::title(&group.first)));
            if (1..group.runs()).contains(&(saved.len() as u64)) {
                text += &hanging(
                    "",
                    &format!(
                        "Those that are not shown have all faults of one that is, or came after {MAX_SAVED_FAILURES} were saved."
                    ),
                );
            }
        }
        for saved in saved {
            let label = saved
                .faults
                .as_ref()
                .map_or("without faults: ".to_owned(), |_| format!("seed {}: ", saved.seed));
            if let Some(path) = &saved.kept_as {
                let result = match saved.differs_from_kept {
                    true => "is not reproduced, but its faults lead to another failure.",
                    false => "fails again.\nIt is the same failure.",
                };
                text += &format!("The saved failure {} {result}\n", path.display());
            }
            text += &with_whole_quote(&label, &saved.reason);
            text.extend(saved.stall.iter().map(|line| format!("  {line}\n")));
            text.extend(saved.advice.iter().map(|advice| hanging("  ", advice)));
            text += &(self.origin(saved) + &self.next_steps(saved) + "\n");
        }
        text
    }

    /// Says how a team keeps a failure in its gate, or accepts it.
    fn next_steps(&self, saved: &SavedRun) -> String {
        let mut text = String::new();
        if saved.kept_as.is_none() && !saved.entries.is_empty() && self.reproduce(saved.seed).is_some() {
            let folder = &self.team.failures_folder;
            let file = &self.files[&saved.seed].scenario;
            let target = quote_path(&free_path(folder, file));
            let command = format!("mkdir -p {} && mv {} {target}", quote_path(folder), quote_path(file));
            text += &format!("  To keep it in the gate:\n    {command}\n");
        }
        text + &self.how_to_accept(&saved.entries)
    }

    fn how_to_accept(&self, entries: &[String]) -> String {
        let mut text = String::new();
        if !entries.is_empty() {
            let file = self.team.accepted_file.display();
            text += &format!("  To accept it, add this to the list in {file}, with a reason:\n");
            text.extend(entries.iter().map(|entry| format!("    {entry},\n")));
        }
        text
    }

    /// Renders the faults and the setting of a saved run, and the command that repeats it.
    fn origin(&self, saved: &SavedRun) -> String {
        let bug =
            saved.library_bug.iter().map(|bug| hanging("  ", &format!("This looks like a known bug: {bug}")));
        let mut text: String = bug.collect();
        text.extend(saved.faults.iter().map(|faults| hanging("  faults: ", faults)));
        text.extend(saved.details.iter().map(|details| hanging("    ", details)));
        text.extend((!saved.setting.is_empty()).then(|| hanging("  setting: ", &saved.setting)));
        if let Some(reproduce) = self.reproduce(saved.seed) {
            if let Some(log) = &self.files[&saved.seed].log {
                let _ = writeln!(text, "  output: {}", log.display());
            }
            let _ =
                writeln!(text, "  {}{reproduce}", if saved.is_rejected { "to see the run: " } else { "" });
        }
        text
    }
}

/// Returns what makes a crash serious, after a space.
pub fn circumstances(crash: &CrashRecord) -> &'static str {
    if crash.is_without_faults {
        " without faults"
    } else if crash.is_retriable {
        " under retriable faults"
    } else {
        " with a signal"
    }
}

/// Returns the target for moving a file to a folder. Another night's failure may have the same seed, and so the same name.
fn free_path(folder: &Path, file: &Path) -> PathBuf {
    if !folder.join(file).exists() {
        return folder.join("");
    }
    let mut paths = (2..u64::MAX).map(|number| write::numbered(&folder.join(file), number));
    paths.find(|path| !path.exists()).expect("a folder has fewer files")
}

/// Cuts a line to the width of the terminal. Its end stays, because a chain of errors ends with the cause.
fn shortened(line: &str) -> String {
    let chars: Vec<char> = line.chars().collect();
    let width = out::width();
    if chars.len() <= width {
        return line.to_owned();
    }

    let start = &chars[..width / 3];
    let end = &chars[chars.len() - (width - start.len() - 1)..];
    start.iter().chain(&['…']).chain(end).collect()
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

fn first_sentence(text: &str) -> &str {
    let line = first_line(text);
    line.find(". ").map_or(line, |end| &line[..=end])
}

/// Like [`hanging`], but keeps all quoted lines. They are already chosen, and the first may name the cause.
fn with_whole_quote(label: &str, text: &str) -> String {
    let quoted: String = text.lines().skip(1).flat_map(|line| [line, "\n"]).collect();
    hanging(label, first_line(text)) + &quoted
}

/// Wraps the first line of a text behind a label. Further lines quote the program, and only the last few are kept.
pub fn hanging(label: &str, text: &str) -> String {
    let indent = " ".repeat(label.len().min(9));
    let options = textwrap::Options::new(out::width())
        .initial_indent(label)
        .subsequent_indent(&indent)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    let lines: Vec<&str> = rest.lines().collect();
    let (dropped, kept) = lines.split_at(lines.len().saturating_sub(MAX_QUOTED_LINES));
    // Without its heading, the last part of a quote would seem to belong to the first.
    let heading = dropped.iter().rfind(|line| !line.starts_with("  |"));
    heading.into_iter().chain(kept).fold(textwrap::fill(first, options) + "\n", |all, line| all + line + "\n")
}
