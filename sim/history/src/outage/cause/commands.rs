//! Finds the command that has changed something.

use account::{CauseKind, Setting, VerbKind};
use scenario::ClientKind;
use wire::ApiKey;
use world::SimTime;

use super::{Chain, Diagnosis};
use crate::run::Invocation;

impl Diagnosis<'_> {
    /// Returns the last command that has sent a request.
    pub(super) fn command(&self, request: ApiKey) -> Option<Chain> {
        self.command_where(self.now, |command| command.has_sent(request))
    }

    /// Returns the last command that has sent a request, and names a topic, a group or a setting.
    pub(super) fn command_on(&self, request: ApiKey, name: &str) -> Option<Chain> {
        self.command_where(self.now, |command| command.has_sent(request) && command.names(name))
    }

    /// Returns the last command that began no later than `until`, or else a client that repeats such a command.
    pub(super) fn command_where(
        &self,
        until: SimTime,
        selects: impl Fn(Invocation<'_>) -> bool,
    ) -> Option<Chain> {
        self.step_if(self.history.command_where(until, &selects)).or_else(|| {
            self.scenario.clients.iter().find_map(|client| {
                let ClientKind::Admin { words, .. } = &client.kind else { return None };
                let requests = self.world.sent_requests(self.world.proc(client.processes().first()?)?);
                selects(Invocation { words, requests }).then(|| {
                    let text = format!("{} runs {} again and again", client.name, words[0]);
                    let setting = Setting::named(format!("clients.{}", client.name));
                    Chain::new(CauseKind::AdminClient, text).setting(setting)
                })
            })
        })
    }

    /// Returns the last step that changed a setting of a topic or of the nodes.
    pub(super) fn change_of(&self, name: &str, topic: Option<&str>) -> Option<Chain> {
        let alters = |command: Invocation<'_>| {
            command.has_sent(ApiKey::IncrementalAlterConfigs) && command.names(name)
        };
        let names_topic = |command: Invocation<'_>| {
            let image = self.image();
            image.is_some_and(|image| image.topics.iter().any(|topic| command.names(&topic.name)))
        };

        let of_topic = |topic| self.command_where(self.now, |it| alters(it) && it.names(topic));
        let of_nodes = || self.command_where(self.now, |it| alters(it) && !names_topic(it));
        topic.and_then(of_topic).or_else(of_nodes).or_else(|| {
            let mut steps = self.history.steps.iter();
            self.step_if(
                steps.rposition(|step| {
                    step.verb == VerbKind::Start && step.settings.iter().any(|it| it == name)
                }),
            )
        })
    }

    /// Adds a setting of a topic or of the nodes to a chain, followed by the step that set it, if one did.
    pub(super) fn decided_by(&self, chain: Chain, setting: Setting, topic: Option<&str>) -> Chain {
        let change = self.change_of(&setting.name, topic);
        chain.setting(setting).perhaps_because(change)
    }
}
