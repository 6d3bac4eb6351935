//! Separates the commands of a pasted lab sheet from its prose, sample output and file contents.

use super::Shell;
use crate::commands;
use crate::files::{HOME, absolute};
use crate::lang::parse::is_name;
use crate::tutorial::paste::{self, PastedFile};
use crate::tutorial::windows;

/// The conventions of a lab sheet, as inferred from its lines so far.
#[derive(Clone, Debug, Default)]
pub(super) struct SheetStyle {
    /// True if all input comes from a lab sheet, even lines that arrive one at a time.
    pub always: bool,
    /// True if the current line comes from a lab sheet and was not typed.
    pub pasted: bool,
    /// True if commands have prompts, so that a line without one may be sample output.
    pub prompts: bool,
    /// The prompt before the current command, if it has one.
    pub prompt: Option<String>,
    /// True if the current line follows sample output, such as a table header.
    pub after_output: bool,
    /// True if producer messages are prefixed with `>`.
    pub marks_messages: bool,
    /// True if the previous line was blank.
    pub after_blank: bool,
    /// True if only lines with a prompt are commands, as in a block of Markdown that has prompts.
    pub only_prompted: bool,
    /// True within a block of Markdown, where no sentence follows a producer's messages.
    pub in_code_block: bool,
    /// True if each command and message is shown before its output.
    pub echoes: bool,
    /// Number of lines that were shown in this way.
    pub echoed: u32,
    /// Number of complete commands so far.
    pub commands: u32,
}

impl Shell {
    /// Strips the prompt from a line and translates it to this shell's syntax.
    pub(super) fn normalize_command(&mut self, line: &str) -> String {
        let line = line.trim_end_matches('\r');
        let text = if self.incomplete.is_empty() {
            let (text, prompted) = paste::strip_prompt(line);
            self.sheet.prompt = prompted.then(|| line[..line.len() - text.len()].to_owned());
            self.sheet.prompts |= prompted;
            text
        } else if self.sheet.prompt.is_some() {
            paste::strip_continuation_prompt(line)
        } else {
            line
        };
        // Windows commands use different line continuation characters.
        let prompt = self.sheet.prompt.as_deref().unwrap_or_default();
        let first = self.incomplete.lines().next().unwrap_or(text);
        match windows::is_windows_command(first, prompt) {
            true => paste::normalize(&windows::translate(text)),
            false => paste::normalize(text),
        }
    }

    /// True if a line of a lab sheet is sample output: it does not start with a known command, and the sheet
    /// marks commands with prompts, the line follows other output, or the same text was just printed here.
    pub(super) fn is_sample_output(&mut self, line: &str, words: &[&str]) -> bool {
        let Some(first) = words.first().filter(|_| self.sheet.pasted && self.sheet.prompt.is_none()) else {
            return false;
        };
        let env = &self.host.tabs[self.host.active_tab].env;
        if self.sheet.only_prompted && paste::control_key(line).is_none() {
            return true;
        }
        if commands::is_known_command(&self.host, env, first)
            || commands::faults::is_fault(&self.host, words)
            || paste::control_key(line).is_some()
        {
            return false;
        }
        let text = line.trim();
        let is_same = |shown: &str| {
            shown.trim() == text || shown.split_once(" | ").is_some_and(|(_, shown)| shown.trim() == text)
        };
        let found =
            self.sheet.prompts || self.sheet.after_output || self.host.recent_output.lines().any(is_same);
        if found {
            self.note_skipped_line();
        }
        found
    }

    /// True if a line has a prompt, or starts with an assignment or with a command that this shell knows.
    pub(super) fn starts_with_command(&self, line: &str) -> bool {
        let (text, prompted) = paste::strip_prompt(line);
        let Some(first) = text.split_whitespace().next() else { return false };
        let is_variable = |name: &str| is_name(name) && !name.contains(char::is_lowercase);
        (prompted && !line.trim_start().starts_with('>'))
            || first.split_once('=').is_some_and(|(name, _)| is_variable(name))
            || first.starts_with("./")
            || commands::names_command(&self.host.tabs[self.host.active_tab].env, first)
    }

    /// True if a line that follows a producer is a command, although it could be a message: it starts with the name
    /// of a command, and it stands apart or has the punctuation of a command.
    pub(super) fn is_command_among_messages(&self, line: &str) -> bool {
        let has_punctuation = line.contains(['|', '>', '$', '/', '"']) || line.contains(" -");
        let is_set_off = self.sheet.pasted && (self.sheet.after_blank || self.sheet.marks_messages);
        let first = line.split_whitespace().next().unwrap_or_default();
        let is_sure = commands::runs(first) || first.starts_with("./");
        !line.trim_start().starts_with('>')
            && self.starts_with_command(line)
            && ((is_sure && has_punctuation) || (is_set_off && (is_sure || has_punctuation)))
    }

    pub(super) fn note_skipped_line(&mut self) {
        if !self.sheet.echoes && !std::mem::replace(&mut self.skipped, true) {
            self.host.note("this line is text of the lab sheet, not a command; such lines are skipped");
        }
    }

    /// True if a pasted line after producer messages is the lab sheet's text and not another message.
    fn ends_messages(&self, line: &str) -> bool {
        let is_prose = !self.sheet.in_code_block && paste::is_prose(line, commands::is_utility);
        let is_text = is_prose || (paste::is_output(line) && !line.trim_start().starts_with('{'));
        let is_set_off = self.sheet.marks_messages || self.sheet.after_blank;
        self.sheet.pasted && is_set_off && is_text && !line.trim_start().starts_with('>')
    }

    /// Consumes the text between the commands of a lab sheet: file contents, sample output, settings and
    /// prose. Returns false for any other line.
    pub(super) fn consume_non_command(&mut self, line: &str) -> bool {
        if let Some(file) = self.file {
            let (inside, more) = file.accepts(line);
            self.file = Some(file).filter(|_| more);
            if inside {
                return true;
            }
        }
        if self.is_reading_text() || (self.is_reading_input() && !self.ends_messages(line)) {
            return false;
        }
        if let Some(file) = paste::heading(line).filter(|_| self.sheet.pasted) {
            self.select_config_file(file);
            return true;
        }
        if let Some(file) = PastedFile::detect(line) {
            self.file = Some(file);
            self.host.note("skipping the contents of a file, which this lab does not need; start the cluster with docker compose up -d");
            return true;
        }
        if paste::is_setting(line) && !self.sheet.only_prompted {
            self.write_setting(line);
            return true;
        }
        if paste::is_output(line) {
            self.sheet.after_output = true;
            return true;
        }
        let is_prose = paste::is_prose(line, commands::is_utility) && !paste::strip_prompt(line).1;
        if is_prose {
            self.note_skipped_line();
        }
        is_prose
    }

    /// Directs the following settings to `file`, and returns true, if it exists.
    pub(super) fn select_config_file(&mut self, file: &str) -> bool {
        let cwd = &self.host.tabs[self.host.active_tab].env.cwd;
        let name = file.rsplit('/').next().unwrap_or(file);
        let paths = [absolute(cwd, file), format!("{HOME}/config/{name}")];
        let found = paths.into_iter().find(|path| self.host.files.text(path).is_some());
        found.map(|path| self.host.draft_config = Some(path)).is_some()
    }

    /// Appends a setting to the file that was last copied or edited.
    fn write_setting(&mut self, line: &str) {
        let Some(path) = self.host.draft_config.clone() else {
            return self.host.note(
                "this is a setting, but there is no file to add it to; copy one first (cp config/server.properties config/server-1.properties)",
            );
        };
        self.echo("  ", line);
        self.snapshot_before(line);
        let text = format!("{}\n", line.trim());
        match self.host.files.write(&path, &text, true) {
            Ok(()) => self.host.note(&format!("written to {path}")),
            Err(error) => self.host.note(&error.at(&path).message),
        }
    }
}
