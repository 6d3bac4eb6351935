//! Collects lines into commands. A pasted line that only looks like the start of a command must not take the
//! following commands with it.

use super::Shell;
use crate::commands;
use crate::lang::parse::{ParseError, awaited_delimiter, parse};
use crate::tutorial::paste::{self, PastedFile};

/// Limits for one command, apart from the text of its here-documents: it is parsed again after every line.
const MAX_COMMAND_LINES: usize = 1_000;
const MAX_COMMAND_BYTES: usize = 4 << 20;

/// What is known about an incomplete command besides its text.
#[derive(Clone, Debug, Default)]
pub(super) struct Held {
    /// Its lines as they were typed, without the text of here-documents.
    lines: Vec<String>,
    /// The line that ends the open here-document.
    delimiter: Option<String>,
}

impl Shell {
    /// Processes one line of input.
    pub(super) fn take_line(&mut self, line: &str) {
        self.host.forget_notes();
        self.note_pasted_instruction(line);
        if self.sheet.pasted && self.incomplete.trim() == "{" && line.trim_start().starts_with('"') {
            self.incomplete.clear();
            self.file = Some(PastedFile::Json);
            self.note_skipped_line();
        }
        if self.ends_incomplete(line) {
            self.abandon_incomplete();
        }
        self.process_line(line);
        self.sheet.after_blank = line.trim().is_empty();
        self.sheet.after_output &= !self.sheet.after_blank;
    }

    fn process_line(&mut self, line: &str) {
        let is_first = self.incomplete.is_empty();
        if is_first {
            self.held = Held::default();
            if self.consume_non_command(line) || self.forward_input(line) {
                return;
            }
        } else if self.held.delimiter.is_some() {
            return self.continue_here_document(line);
        }
        let text = self.normalize_command(line);
        if is_first {
            let words: Vec<&str> = text.split_whitespace().collect();
            if words.first().is_none_or(|word| word.starts_with('#')) || self.is_sample_output(line, &words) {
                return;
            }
            if self.sheet.pasted
                && parse(&text) == Err(ParseError::Incomplete)
                && self.is_open_sentence(&words)
            {
                return self.note_skipped_line();
            }
            self.echo("$ ", &text);
            let status = std::mem::take(&mut self.host.status);
            if self.session_command(&words) {
                self.sheet.commands += 1;
                return;
            }
            self.host.status = status;
        } else {
            self.echo(if text.starts_with(' ') { ">" } else { "> " }, &text);
        }
        self.held.lines.push(line.to_owned());
        self.incomplete.push_str(&text);
        self.run_if_complete();
    }

    fn continue_here_document(&mut self, line: &str) {
        let line = if self.sheet.prompt.is_some() { paste::strip_continuation_prompt(line) } else { line };
        // A command in a list is pasted with its indentation.
        let first = self.held.lines.first().map_or("", String::as_str);
        let indentation = &first[..first.len() - first.trim_start().len()];
        let line = line.strip_prefix(indentation).filter(|_| self.sheet.pasted).unwrap_or(line);
        self.echo("> ", line);
        self.incomplete.push_str(line);
        if Some(line.trim()) == self.held.delimiter.as_deref() {
            self.run_if_complete();
        } else {
            self.incomplete.push('\n');
        }
    }

    fn run_if_complete(&mut self) {
        let mut parsed = parse(&self.incomplete);
        if parsed != Err(ParseError::Incomplete)
            && !self.incomplete.contains("<<")
            && let Some(name) = paste::placeholder(&self.incomplete)
        {
            parsed =
                Err(ParseError::Syntax(format!("{name} is a placeholder; replace it with a value").into()));
        }
        match parsed {
            Ok(list) => {
                let text = std::mem::take(&mut self.incomplete);
                self.sheet.commands += 1;
                self.run(list, &text);
            }
            Err(ParseError::Incomplete) => {
                self.incomplete.push('\n');
                self.held.delimiter = awaited_delimiter(&self.incomplete);
                if self.sheet.pasted
                    && self.held.lines.len() == 1
                    && paste::has_open_apostrophe(&self.incomplete)
                {
                    self.syntax_error("unexpected end of line while looking for matching `''");
                }
            }
            Err(ParseError::Syntax(error)) => self.syntax_error(&error.message),
        }
    }

    fn syntax_error(&mut self, error: &str) {
        self.incomplete.clear();
        self.sheet.commands += 1;
        self.host.show(self.host.active_tab, &format!("bash: {error}\n"));
        self.host.refusals += 1;
        self.host.errors += 1;
        self.host.status = 2;
    }

    /// Shows a line of a sheet that is run from a file.
    pub(super) fn echo(&mut self, prompt: &str, line: &str) {
        if self.sheet.echoes {
            self.sheet.echoed += 1;
            self.host.show(self.host.active_tab, &format!("{prompt}{line}\n"));
        }
    }

    /// True if a line that the parser would continue is a sentence: "don't …", "if you like, …".
    fn is_open_sentence(&self, words: &[&str]) -> bool {
        let env = &self.host.tabs[self.host.active_tab].env;
        let is_known = |word: &str| {
            word.contains('/') || word.ends_with(".sh") || commands::is_known_command(&self.host, env, word)
        };
        match words {
            [.., last] if last.ends_with(['\\', '{']) || words.iter().any(|word| word.starts_with("<<")) => {
                false
            }
            [.., "do" | "then"] if words.iter().any(|word| word.ends_with(';')) => false,
            ["if" | "while" | "until", second, ..] => !is_known(second),
            [first, ..] => !is_known(first),
            [] => false,
        }
    }

    /// True if a pasted line shows that the lines before it were not one command.
    fn ends_incomplete(&self, line: &str) -> bool {
        if self.incomplete.is_empty() {
            return false;
        }
        if self.held.lines.len() > MAX_COMMAND_LINES || self.incomplete.len() > MAX_COMMAND_BYTES {
            return true;
        }
        let line = line.trim_start();
        let is_bare_for = matches!(&self.held.lines[..], [first]
            if first.trim_start().starts_with("for ") && !first.contains(['(', '\\']) && !first.contains(" do") && !first.contains(";do"));
        let is_boundary = line.starts_with("```")
            || (self.sheet.prompt.is_some() && line.starts_with("$ "))
            || (is_bare_for
                && !line.is_empty()
                && !paste::strip_continuation_prompt(line).trim_start().starts_with("do"));
        self.sheet.pasted && self.held.delimiter.is_none() && is_boundary
    }

    /// Reports the first line of an incomplete command as an error, and reads the other lines again.
    pub(super) fn abandon_incomplete(&mut self) {
        let mut rereads = 0;
        while !self.incomplete.is_empty() {
            let Held { lines, delimiter } = std::mem::take(&mut self.held);
            let first: String = lines.first().map_or("", |line| line.trim()).chars().take(60).collect();
            let text = std::mem::take(&mut self.incomplete);
            // A backslash at the end of a block continues with nothing.
            if let Some(list) = text.strip_suffix("\\\n").and_then(|text| parse(text).ok()) {
                self.sheet.commands += 1;
                return self.run(list, &text);
            }
            let missing = delimiter.map_or(String::new(), |word| format!("; the line {word} is missing"));
            self.syntax_error(&format!(
                "syntax error: unexpected end of file in the command `{first}`{missing}"
            ));
            // Each round may hold lines again, so the rounds are bounded.
            rereads += 1;
            for line in lines.iter().skip(1).filter(|_| rereads <= 20) {
                self.continue_after_exit();
                self.process_line(line);
            }
        }
    }

    /// Undoes `exit` in a sheet that is run as a file: the rest of it is meant for another terminal.
    pub(super) fn continue_after_exit(&mut self) {
        if self.sheet.echoes && std::mem::take(&mut self.host.exited) {
            self.host.note("the sheet continues in a new shell");
        }
    }
}
