//! Runs a lab sheet in Markdown: shows each command with its output, and lists those that failed.

use std::collections::VecDeque;

use super::{Reply, Shell};
use crate::files::absolute;
use crate::tutorial::encoding::unix_lines;
use crate::tutorial::markdown::{self, Block};
use crate::tutorial::paste;

/// The exit status after ^C.
const INTERRUPTED: i32 = 130;

/// The code blocks of a Markdown file, and the results of those that have run.
#[derive(Debug, Default)]
pub struct Sheet {
    is_markdown: bool,
    blocks: VecDeque<Block>,
    /// The remaining lines of the current block, with their numbers.
    lines: VecDeque<(usize, String)>,
    /// The lines of the current block that were neither commands nor input.
    skipped: Vec<usize>,
    /// The line on which the current command starts.
    command_line: usize,
    commands: u32,
    /// The lines of the commands that this shell cannot run.
    refused: Vec<usize>,
    /// The lines of the commands that ran and had an exit status other than 0.
    failed: Vec<usize>,
}

impl Sheet {
    /// Reads Markdown.
    pub fn new(text: &str) -> Sheet {
        Sheet { is_markdown: true, blocks: markdown::blocks(&unix_lines(text)).into(), ..Sheet::default() }
    }

    /// Takes all lines of a text as one block of commands.
    pub fn plain(text: &str) -> Sheet {
        let block = Block { line: 1, language: "sh".to_owned(), text: unix_lines(text), ..Block::default() };
        Sheet { blocks: [block].into(), ..Sheet::default() }
    }

    /// True if no code block is left.
    pub fn is_finished(&self) -> bool {
        self.blocks.is_empty() && self.lines.is_empty()
    }

    /// True if the shell could run every command so far. A sheet may well have commands that fail on purpose.
    pub fn is_supported(&self) -> bool {
        self.refused.is_empty()
    }

    /// Runs the next line, or decides what the next block is.
    pub fn step(&mut self, shell: &mut Shell) -> Reply {
        shell.sheet.always = true;
        shell.sheet.pasted = true;
        shell.sheet.echoes = true;
        shell.sheet.in_code_block = self.is_markdown;
        if let Some((number, line)) = self.lines.pop_front() {
            self.run_line(shell, number, &line);
        } else if let Some(block) = self.blocks.pop_front() {
            self.start_block(shell, &block);
        }
        if self.lines.is_empty() && !self.skipped.is_empty() {
            let lines = ranges(&std::mem::take(&mut self.skipped));
            shell.host.note(&format!("skipped as text or sample output: {lines}"));
        }
        shell.reply()
    }

    fn start_block(&mut self, shell: &mut Shell, block: &Block) {
        if !shell.is_reading_input() && save_json(shell, block) {
            return;
        }
        let lines: VecDeque<_> = (block.line..).zip(block.text.lines().map(str::to_owned)).collect();
        let is_settings = lines.iter().any(|(_, line)| paste::is_setting(line))
            && (block.is_plain() || ["properties", "ini", "conf"].contains(&block.language.as_str()));
        let is_named =
            is_settings && block.file_name(".properties").is_some_and(|name| shell.select_config_file(name));
        let runs = block.is_shell()
            || (is_settings && (is_named || shell.host.draft_config.is_some()))
            || (block.is_plain() && lines.iter().any(|(_, line)| shell.starts_with_command(line)))
            || (block.is_plain()
                && shell.is_reading_input()
                && !lines.iter().any(|(_, line)| paste::is_output(line) && !line.starts_with('{')));
        if runs {
            // `>` is also the prompt of a producer.
            let has_prompt = |line: &str| paste::strip_prompt(line).1 && !line.trim_start().starts_with('>');
            shell.sheet.only_prompted = self.is_markdown && lines.iter().any(|(_, line)| has_prompt(line));
            (shell.sheet.prompts, shell.sheet.after_output, shell.sheet.after_blank) = (false, false, true);
            (shell.file, self.lines) = (None, lines);
        } else if !save_json(shell, block) {
            self.skipped = lines.iter().map(|(number, _)| *number).collect();
        }
    }

    fn run_line(&mut self, shell: &mut Shell, number: usize, line: &str) {
        if shell.incomplete.is_empty() {
            self.command_line = number;
        }
        let (echoed, refusals, commands) = (shell.sheet.echoed, shell.host.refusals, shell.sheet.commands);
        shell.take_line(line);
        if self.lines.is_empty() {
            shell.abandon_incomplete();
        }
        if shell.sheet.echoed == echoed && !line.trim().is_empty() && !line.trim_start().starts_with('#') {
            self.skipped.push(number);
        }
        shell.continue_after_exit();
        let is_running = shell.host.tabs[shell.host.active_tab].foreground.is_some();
        self.commands += shell.sheet.commands - commands;
        if shell.host.refusals > refusals {
            self.refused.push(self.command_line);
        } else if shell.sheet.commands > commands
            && ![0, INTERRUPTED].contains(&shell.host.status)
            && !is_running
        {
            self.failed.push(self.command_line);
        }
    }

    /// Returns the lines that end the output.
    pub fn summary(&self) -> String {
        let mut text = format!("\n{} command{}\n", self.commands, if self.commands == 1 { "" } else { "s" });
        for (lines, what) in
            [(&self.failed, "failed"), (&self.refused, "not supported, not found or invalid")]
        {
            text.extend((!lines.is_empty()).then(|| format!("{} {what}: {}\n", lines.len(), ranges(lines))));
        }
        text
    }
}

/// Writes a block of JSON to the file that its first line names, or that its introduction names if it is missing.
fn save_json(shell: &mut Shell, block: &Block) -> bool {
    let titled =
        block.text.split_once('\n').filter(|(name, _)| name.ends_with(".json") && !name.contains(' '));
    let Some((name, text)) = titled.or(block.file_name(".json").map(|name| (name, block.text.as_str())))
    else {
        return false;
    };
    if !serde_json::from_str::<serde_json::Value>(text).is_ok_and(|value| value.is_object()) {
        return false;
    }
    let host = &mut shell.host;
    let path = absolute(&host.tabs[host.active_tab].env.cwd, name);
    let is_wanted = titled.is_some() || host.files.kind(&path).is_none();
    let is_written = is_wanted && host.files.write(&path, text, false).is_ok();
    if is_written {
        host.note(&format!("the block at line {} is written to {name}, which the sheet names", block.line));
    }
    is_written
}

/// Formats ascending line numbers: `lines 3, 7-9`.
fn ranges(numbers: &[usize]) -> String {
    let range = |run: &[usize]| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    };
    let all: Vec<String> = numbers.chunk_by(|a, b| a + 1 >= *b).map(range).collect();
    format!("line{} {}", if numbers.len() == 1 { "" } else { "s" }, all.join(", "))
}
