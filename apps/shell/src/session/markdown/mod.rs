//! Runs a lab sheet from a file: shows each command with its output, and lists the lines that did not run as written.
//!
//! A file with a fenced code block is read as Markdown, whatever its name. So is one with a link definition, unless it
//! has unindented commands of Kafka or Docker. Any other `.txt` or `.sh` file counts as one block. If a quote or a loop
//! is never closed, the remaining lines of its block run one by one.

mod blocks;
mod files;
mod instructions;
mod mentions;
mod settle;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use super::{Reply, Shell};
use crate::lang::state::TaskId;
use crate::session::history::Fallback;
use crate::session::unix_lines;
use crate::tutorial::markdown::{self, Block, Part};
use crate::tutorial::{paste, prose};
use mentions::{Mentions, Reach};
use summary::{Problem, Summary, ranges};

/// The exit status after ^C.
const INTERRUPTED: i32 = 130;

/// The parts of a lab sheet, and the results of those that have run.
#[derive(Debug, Default)]
pub struct Sheet {
    is_markdown: bool,
    /// False if no line can be the command `back`, so that the shell needs no snapshots.
    may_go_back: bool,
    parts: VecDeque<Part>,
    /// The remaining lines of the current block, with their numbers.
    lines: VecDeque<(usize, String)>,
    /// The lines of the current block that were neither commands nor input.
    skipped: Vec<usize>,
    /// The comments and prose of the current block since its last command.
    prose: String,
    /// True if the text before the current block announces output.
    is_output: bool,
    /// True if no text has been read since the last command.
    follows_command: bool,
    /// The line on which the current command starts.
    command_line: usize,
    /// The commands so far. Their jobs ascend.
    commands: Vec<Command>,
    /// The jobs that read from their terminal and have not got a line.
    unfed: Vec<TaskId>,
    /// The number of starts of nodes after which the cluster has had time to settle.
    node_starts: usize,
    files: files::SheetFiles,
    mentions: Mentions,
    summary: Summary,
}

#[derive(Debug)]
struct Command {
    job: TaskId,
    line: usize,
    text: String,
}

impl Sheet {
    /// Reads Markdown.
    pub fn new(text: &str) -> Sheet {
        Sheet { is_markdown: true, ..Sheet::of(markdown::parts(&unix_lines(text)).into()) }
    }

    /// True if a text is Markdown by its content, whatever the name of its file.
    pub fn is_markdown(text: &str) -> bool {
        markdown::is_markdown(&unix_lines(text))
    }

    /// Takes all lines of a text as one block of commands.
    pub fn plain(text: &str) -> Sheet {
        let block = Block { line: 1, language: "sh".to_owned(), text: unix_lines(text), ..Block::default() };
        Sheet::of([Part::Code(block)].into())
    }

    fn of(parts: VecDeque<Part>) -> Sheet {
        let may_go_back =
            parts.iter().any(|part| matches!(part, Part::Code(block) if block.text.contains("back")));
        Sheet { may_go_back, parts, ..Sheet::default() }
    }

    /// True if a code block is left.
    pub fn has_code(&self) -> bool {
        self.next_blocks().next().is_some()
    }

    /// True if no step is left.
    pub fn is_finished(&self) -> bool {
        self.parts.is_empty() && self.lines.is_empty()
    }

    /// Returns the worst verdict of the lines so far.
    pub fn verdict(&self) -> account::Verdict {
        self.summary.verdict()
    }

    /// Runs the next line, follows the next paragraph, or decides what the next block is.
    pub fn step(&mut self, shell: &mut Shell) -> Reply {
        if !self.may_go_back {
            shell.fallback.get_or_insert_with(|| Fallback::of(&shell.host));
        }
        shell.sheet.always = true;
        shell.sheet.pasted = true;
        shell.sheet.echoes = true;
        shell.sheet.in_code_block = self.is_markdown;
        if let Some((number, line)) = self.lines.pop_front() {
            self.run_line(shell, number, &line);
        } else if let Some(part) = self.parts.pop_front() {
            shell.host.forget_notes();
            self.settle_cluster(shell);
            self.settle_mentions(shell, Reach::Lines);
            if let Some(line) = part.broken_fence().filter(|_| self.is_markdown) {
                let text = "this fence opens or closes no block, so text and code may be swapped from here; \
                            put ``` on a line of its own before and after each block";
                self.report(shell, line, Problem::BrokenFence, text);
            }
            match part {
                Part::Code(block) => self.start_block(shell, &block),
                Part::Text(paragraph) => {
                    self.is_output = false;
                    self.read_paragraph(shell, &paragraph);
                    self.follows_command = false;
                }
            }
        }
        if self.lines.is_empty() && !self.skipped.is_empty() {
            let lines = ranges(&std::mem::take(&mut self.skipped));
            shell.host.note(&format!("skipped as text or sample output: {lines}"));
        }
        self.check_compose_file(shell);
        self.collect_errors(shell);
        shell.reply()
    }

    /// Ends the session. The reply ends with the summary.
    pub fn finish(&mut self, shell: &mut Shell) -> Reply {
        self.settle_mentions(shell, Reach::Section);
        self.check_edit(shell);
        let mut reply = shell.finish();
        self.collect_errors(shell);
        for job in std::mem::take(&mut self.unfed) {
            self.summary.add(self.line_of(job), Problem::NoInput);
        }
        let bounded = self.commands.iter().filter(|command| command.text.contains("--max-messages"));
        for command in
            bounded.filter(|command| command.text.contains("consumer") && !shell.host.has_ended(command.job))
        {
            self.summary.add(command.line, Problem::Unfinished);
        }
        reply.text.push_str(&self.summary.render());
        reply
    }

    fn run_line(&mut self, shell: &mut Shell, number: usize, line: &str) {
        if shell.incomplete.is_empty() {
            self.command_line = number;
            if self.take_compose_file(shell, number, line) {
                return;
            }
        }
        let (echoed, refusals, commands) = (shell.sheet.echoed, shell.host.refusals, shell.sheet.commands);
        let reader = shell.foreground_job().filter(|_| shell.is_reading_input());
        shell.sheet.skipped_program = false;
        let node_steps = mentions::node_steps(shell);
        self.summary.read_mark(self.command_line, line);
        self.hold_trailing_comment(shell, number, line);
        shell.take_line(line);
        if self.lines.is_empty() {
            shell.abandon_incomplete();
        }
        shell.continue_after_exit();
        self.count_change(shell, node_steps);

        let has_run = shell.sheet.commands > commands;
        self.summary.commands += shell.sheet.commands - commands;
        if shell.host.refusals > refusals {
            self.summary.add(self.command_line, Problem::Refused);
        } else if has_run
            && ![0, INTERRUPTED].contains(&shell.host.status)
            && shell.foreground_job().is_none()
        {
            self.summary.add(self.command_line, Problem::Failed);
        }
        if has_run {
            self.note_command(shell);
            self.read_trailing_comment(shell, number, line);
        } else if shell.sheet.echoed > echoed && shell.incomplete.is_empty() {
            self.unfed.retain(|job| Some(*job) != reader);
        }
        if let Some(remark) = shell.sheet.remark.take() {
            // A key at the end of a message is followed, and "Press Ctrl+C" without a prompt is no message.
            let is_key = ["^C", "^D"].contains(&remark.as_str());
            if !is_key && (line.trim() != remark || !prose::mentions_interrupt(&remark)) {
                self.summary.add(number, Problem::NotSent);
            }
            self.read_remark(shell, number, &remark);
        } else if shell.sheet.echoed == echoed && !line.trim().is_empty() {
            self.skip_line(shell, number, line);
        }
    }

    /// Records the job and the editor of the command that has just run.
    fn note_command(&mut self, shell: &mut Shell) {
        self.prose.clear();
        self.follows_command = true;
        if let Some(job) = shell.sheet.last_job.take() {
            // `back` lets job ids repeat.
            self.commands.truncate(self.commands.partition_point(|earlier| earlier.job < job));
            let text = std::mem::take(&mut shell.sheet.last_command);
            self.check_second_start(shell, &text);
            self.commands.push(Command { job, line: self.command_line, text });
            self.unfed.extend(shell.is_reading_input().then_some(job));
            self.check_edit(shell);
        }
        if let Some(path) = shell.host.edit_request.take() {
            self.open_editor(shell, path);
        }
    }

    /// Sheets show a terminal again when it has more output, and also start equal consumers of a group. Only the
    /// reader can tell the two apart.
    fn check_second_start(&mut self, shell: &mut Shell, text: &str) {
        let is_sample = |line: &str| {
            !line.trim().is_empty() && !line.starts_with('#') && !shell.starts_with_command(line)
        };
        let has_sample = self.lines.front().is_some_and(|(_, line)| is_sample(line));
        let is_running = |job: TaskId| shell.host.tabs.iter().any(|tab| tab.foreground == Some(job));
        let earlier = self
            .commands
            .iter()
            .rfind(|earlier| has_sample && earlier.text == text && is_running(earlier.job));
        if let Some(line) = earlier.map(|earlier| earlier.line) {
            let text = format!("the same command still runs from line {line}; this block starts one more");
            self.report(shell, self.command_line, Problem::StartedAgain, &text);
        }
    }

    /// Accounts for a line of a running block that was neither a command nor input.
    fn skip_line(&mut self, shell: &mut Shell, number: usize, line: &str) {
        if std::mem::take(&mut shell.sheet.skipped_program) {
            let reason = "no such program is known; sample output belongs in a block of its own";
            return self.skip_command(shell, number, line, reason);
        }
        if paste::looks_like_command(line) && !prose::describes_command(line) {
            return self.skip_command(shell, number, line, "it has no prompt, or follows sample output");
        }
        self.skipped.extend((!line.trim_start().starts_with('#')).then_some(number));
        if !paste::is_output(line) {
            self.prose.extend([line, "\n"]);
            self.read_comment(shell, number, line);
        }
    }

    /// Lists a command that is not run. One in a sentence or in announced output does not fail the sheet.
    fn skip_command(&mut self, shell: &mut Shell, number: usize, line: &str, reason: &str) {
        let is_text = self.is_output || prose::is_sentence(line);
        let problem = if is_text { Problem::NotFollowed } else { Problem::Skipped };
        self.report(shell, number, problem, &format!("this looks like a command, but is not run: {reason}"));
    }

    /// Lists a line in the summary, and prints the reason at once.
    fn report(&mut self, shell: &mut Shell, line: usize, problem: Problem, text: &str) {
        self.summary.add(line, problem);
        shell.host.note(&format!("line {line}: {text}"));
    }

    fn collect_errors(&mut self, shell: &mut Shell) {
        for job in std::mem::take(&mut shell.host.jobs_with_errors).iter() {
            self.summary.add(self.line_of(*job), Problem::PrintedError);
        }
    }

    /// Returns the line of the command that started a job, also in the background.
    fn line_of(&self, job: TaskId) -> usize {
        self.commands
            .iter()
            .rfind(|command| command.job <= job)
            .map_or(self.command_line, |command| command.line)
    }

    fn next_blocks(&self) -> impl Iterator<Item = &Block> {
        self.parts.iter().filter_map(|part| if let Part::Code(block) = part { Some(block) } else { None })
    }
}
