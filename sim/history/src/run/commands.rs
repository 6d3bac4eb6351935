//! Finds the command that has sent a request.
//!
//! What a command has done is known from its requests, and never from its options, which have several spellings.

use wire::ApiKey;
use world::{ProcId, SentRequests, SimTime, World};

use super::{RunHistory, StepId};

/// A run of a `kafka-*` tool.
#[derive(Clone, Copy)]
pub(crate) struct Invocation<'a> {
    pub words: &'a [String],
    pub requests: SentRequests,
}

impl Invocation<'_> {
    pub fn has_sent(self, request: ApiKey) -> bool {
        self.requests.contains(request)
    }

    /// Returns true if an argument has the name of a topic, a group or a setting.
    pub fn names(self, name: &str) -> bool {
        self.words.iter().any(|word| word.split(['=', ',']).any(|part| part == name))
    }
}

impl RunHistory {
    /// Records the process of the command that the last step has started.
    pub fn add_command(&mut self, proc: ProcId) {
        self.running_commands.extend(self.steps.len().checked_sub(1).map(|step| (step, proc)));
    }

    /// Records what the running commands have sent so far.
    pub fn follow_commands(&mut self, world: &World) {
        for (step, proc) in &self.running_commands {
            self.steps[*step].requests = world.sent_requests(*proc);
        }
        self.running_commands.retain(|(_, proc)| world.exit_code(*proc).is_none());
    }

    /// Returns the last command that began no later than `until`, and has sent a request.
    pub(crate) fn command(&self, until: SimTime, request: ApiKey) -> Option<StepId> {
        self.command_where(until, |command| command.has_sent(request))
    }

    pub(crate) fn command_where(
        &self,
        until: SimTime,
        selects: impl Fn(Invocation<'_>) -> bool,
    ) -> Option<StepId> {
        self.steps.iter().rposition(|step| {
            step.at <= until && selects(Invocation { words: &step.words, requests: step.requests })
        })
    }
}
