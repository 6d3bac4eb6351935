//! The lines of a sheet that did not run as written, and the summary that lists them.

use wire::sorted::SortedMap;

/// The problem of a line. If several apply, the last one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Problem {
    /// A sentence names a broker, and seems to ask for nothing more than the sheet's commands do.
    NamesBroker,
    /// An instruction in the text was not followed. It may be optional.
    NotFollowed,
    /// A line of a producer was taken for a remark, as a whole or in part.
    NotSent,
    /// A block with sample output started a command that was running already. It may only show that one.
    StartedAgain,
    /// A command waited for typed lines, and the sheet has none.
    NoInput,
    /// A consumer that should end by itself is still waiting for messages.
    Unfinished,
    /// A tool printed an error, but the line's exit status is 0 or still open.
    PrintedError,
    Failed,
    /// A command was not run, or a file was not used.
    Skipped,
    BrokenFence,
    Refused,
}

const LABELS: [(Problem, &str); 11] = [
    (Problem::Failed, "failed"),
    (Problem::PrintedError, "printed an error"),
    (Problem::Unfinished, "did not reach --max-messages"),
    (Problem::NoInput, "got no input"),
    (Problem::NotSent, "not sent as written"),
    (Problem::StartedAgain, "started while still running"),
    (Problem::NotFollowed, "in the text, not followed"),
    (Problem::NamesBroker, "about a broker, taken as description"),
    (Problem::Skipped, "skipped, but may be needed"),
    (Problem::BrokenFence, "with a broken code fence"),
    (Problem::Refused, "not supported, not found or invalid"),
];

#[derive(Debug, Default)]
pub(super) struct Summary {
    pub commands: u32,
    problems: SortedMap<usize, Problem>,
}

impl Summary {
    pub fn add(&mut self, line: usize, problem: Problem) {
        let known = self.problems.entry(line).or_insert(problem);
        *known = problem.max(*known);
    }

    pub fn has(&self, line: usize, problem: Problem) -> bool {
        self.problems.get(&line) == Some(&problem)
    }

    /// True if the shell has run all the code. A sheet may well have commands that fail on purpose.
    pub fn is_complete(&self) -> bool {
        self.problems.values().all(|problem| *problem < Problem::Skipped)
    }

    pub fn render(&self) -> String {
        let mut text = format!("\n{} command{}\n", self.commands, if self.commands == 1 { "" } else { "s" });
        for (problem, label) in LABELS {
            let found = self.problems.iter().filter(|(_, found)| **found == problem);
            let lines: Vec<usize> = found.map(|(line, _)| *line).collect();
            text.extend(
                (!lines.is_empty()).then(|| format!("{} {label}: {}\n", lines.len(), ranges(&lines))),
            );
        }

        // Instructions and failures do not change the exit code, so they get the last lines.
        if self.problems.values().any(|problem| *problem == Problem::NotFollowed) {
            text += "warning: this check is incomplete; give each instruction that was not followed a code block\n";
        }
        let has_failed = |problem: &&Problem| matches!(problem, Problem::Failed | Problem::PrintedError);
        let failed = self.problems.values().filter(has_failed).count();
        if failed > 0 {
            let plural = if failed == 1 { "" } else { "s" };
            text += &format!(
                "warning: {failed} command{plural} did not succeed; check that the sheet intends this\n"
            );
        }
        text
    }
}

/// Formats ascending line numbers: `lines 3, 7-9`.
pub(super) fn ranges(numbers: &[usize]) -> String {
    let range = |run: &[usize]| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    };
    let all: Vec<String> = numbers.chunk_by(|a, b| a + 1 >= *b).map(range).collect();
    format!("line{} {}", if numbers.len() == 1 { "" } else { "s" }, all.join(", "))
}
