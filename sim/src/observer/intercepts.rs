//! Counts and describes the hits of intercepts.

use scenario::ClusterId;
use world::ProcId;
use world::intercept::{Action, Hit, Impossible, Receiver, RuleId};

/// The number of hits of one intercept that appear in the timeline.
const MAX_HIT_ENTRIES: u64 = 20;

/// The intercepts of a run. The index of each is its [`RuleId`].
#[derive(Clone, Debug, Default)]
pub struct Intercepts(pub(crate) Vec<Entry>);

#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub name: Option<String>,
    /// The requests that it selects, and what it does to them.
    pub requests: String,
    pub action: String,
    pub optional: bool,
    /// The programs, or between nodes the nodes, to which its requests can go, with their names.
    pub receivers: Vec<(ProcId, String)>,
    pub hits: u64,
    pub first_hit: Option<FirstHit>,
    /// The first client whose request could not get the intercept's error, and why.
    pub not_injected: Option<(String, Impossible)>,
}

/// The two ends of the first request on which an intercept has acted.
#[derive(Clone, Debug)]
pub(crate) struct FirstHit {
    pub sender: String,
    /// The cluster that the sender used at that time.
    pub cluster: ClusterId,
    pub receiver: Receiver,
}

impl Intercepts {
    /// Returns the latest intercept with this name.
    pub(crate) fn named(&self, name: &str) -> Option<&Entry> {
        self.0.iter().rfind(|entry| entry.name.as_deref() == Some(name))
    }

    /// Returns the hits of the latest intercept with this name.
    pub fn hits(&self, name: &str) -> Option<u64> {
        self.named(name).map(|entry| entry.hits)
    }

    /// Returns the name and the hits of each intercept, in the order of their steps.
    pub fn iter(&self) -> impl Iterator<Item = (Option<&str>, u64)> {
        self.0.iter().map(|entry| (entry.name.as_deref(), entry.hits))
    }

    /// Counts a hit. Returns its text for the timeline, unless the intercept has had too many.
    pub fn count(&mut self, hit: &Hit, sender: &str, cluster: ClusterId) -> Option<String> {
        let entry = self.0.get_mut(hit.rule.0 as usize)?;
        entry.hits += 1;
        entry.first_hit.get_or_insert_with(|| FirstHit {
            sender: sender.to_owned(),
            cluster,
            receiver: hit.receiver,
        });

        let last = if entry.hits == MAX_HIT_ENTRIES { "; later requests are not shown" } else { "" };
        (entry.hits <= MAX_HIT_ENTRIES).then(|| entry.describe(hit) + last)
    }

    pub fn on_not_injected(&mut self, rule: RuleId, client: &str, reason: Impossible) {
        if let Some(entry) = self.0.get_mut(rule.0 as usize) {
            entry.not_injected = Some((client.to_owned(), reason));
        }
    }

    /// Returns a warning for each different error that was not injected.
    pub fn warnings(&self) -> impl Iterator<Item = String> + use<> {
        let all = self.0.iter().filter_map(|entry| entry.not_injected.as_ref());
        let texts = all.map(|(client, reason)| {
            format!("an error was not injected into a request of {client}: {reason}")
        });
        texts.collect::<wire::sorted::SortedSet<_>>().into_iter()
    }

    /// Returns the name of a hit's intercept, and the text of the hit.
    pub fn describe(&self, hit: &Hit) -> Option<(Option<&str>, String)> {
        self.0.get(hit.rule.0 as usize).map(|entry| (entry.name.as_deref(), entry.describe(hit)))
    }
}

impl Entry {
    pub fn receiver_name(&self, proc: ProcId) -> String {
        let receiver = self.receivers.iter().find(|(known, _)| *known == proc);
        receiver.expect("the rule selects only these receivers").1.clone()
    }

    fn describe(&self, hit: &Hit) -> String {
        let name = self.name.as_ref().map_or(String::new(), |name| format!(" by {name}"));
        // Only the step has the names of processes, and only the hit has the error that was chosen.
        let action = match &hit.action {
            Action::Error(codes) => Action::<&str>::Error(codes.clone()).describe(hit.api),
            Action::ErrorAfterApplying(code) => Action::<&str>::ErrorAfterApplying(*code).describe(hit.api),
            _ => self.action.clone(),
        };
        let receiver = match hit.receiver {
            Receiver::Host => return format!("{} intercepted{name}: {action}", hit.api),
            Receiver::Broker(id) => format!("broker {id}"),
            Receiver::Program(proc) | Receiver::Node(proc) => self.receiver_name(proc),
        };
        format!("{} to {receiver} intercepted{name}: {action}", hit.api)
    }
}
