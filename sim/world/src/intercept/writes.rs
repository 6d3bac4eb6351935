//! Rules on a program's writes to its output and its files. Their only action is a kill of that program.

use super::rule::{Api, Hit, Receiver, Rule, Stage};
use super::{CallKind, Context, Interceptor};
use crate::ProcId;

/// The next write of a program on which a rule acts, if no other program writes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NextWrite {
    /// The number of writes before it.
    pub passing: u64,
    /// [`Stage::Request`] is before the write, and [`Stage::Response`] after it.
    pub stage: Stage,
}

fn selects(rule: &Rule, client: ProcId, api: Api) -> bool {
    rule.filter.apis.contains(&api) && rule.filter.clients.as_ref().is_none_or(|all| all.contains(&client))
}

impl Interceptor {
    pub(crate) fn next_write(&self, client: ProcId, api: Api) -> Option<NextWrite> {
        let rules = self.shared.rules.active().filter(|rule| selects(rule, client, api));
        let first = rules.min_by_key(|rule| rule.skip)?;
        Some(NextWrite { passing: first.skip, stage: first.action.stage() })
    }
}

impl Context<'_> {
    pub(super) fn on_writes(&mut self, client: ProcId, api: Api, count: u64) {
        let matches = |rule: &Rule| selects(rule, client, api);
        for _ in 0..count {
            self.shared.count_call(self.now, CallKind { client, api, receiver: None }, None);
            if let Some((rule, action)) =
                self.shared.rules.claim(None, matches, |rule| Some(rule.action.clone()))
            {
                self.apply(Hit { rule, client, receiver: Receiver::Host, api, action }, None, false);
            }
        }
    }
}
