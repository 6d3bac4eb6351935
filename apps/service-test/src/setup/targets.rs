//! The targets that a service has: those that its options name, and those that its runs have shown.

use std::collections::BTreeSet;

use programs::CensusEntry;
use wire::ApiKey;
use world::intercept::Api;

use super::Setup;
use crate::faults::fault::ServiceFault;
use crate::faults::table::Class;
use crate::faults::target::{Route, Target};
use crate::options::dependencies::Kind;
use crate::options::http::CALLER;

/// The most topics besides those of results, and the most groups, that get faults of their own.
pub const MAX_FURTHER_TARGETS: usize = 8;
pub const NEEDS_INPUT: &str = "--from TOPIC";
pub const NEEDS_WRITES: &str = "--to TOPIC";

/// The requests of a consumer group, each with those of a share group that have the same purpose.
const COUNTERPARTS: [(ApiKey, ApiKey); 3] = [
    (ApiKey::Fetch, ApiKey::ShareFetch),
    (ApiKey::OffsetCommit, ApiKey::ShareAcknowledge),
    (ApiKey::Heartbeat, ApiKey::ShareGroupHeartbeat),
];

impl Setup {
    /// Returns the targets of a class, in a fixed order.
    pub fn targets(&self, class: Class) -> Vec<Target> {
        let options = &*self.options;
        let each = |names: Vec<String>, target: fn(Option<String>) -> Target| match names.is_empty() {
            true => vec![target(None)],
            false => names.into_iter().map(Some).map(target).collect(),
        };
        let to_postgres =
            || self.routes().into_iter().filter(|(_, kind)| *kind == Kind::Postgres).map(|it| it.0);
        let commits = |(route, kind)| match kind {
            Kind::Postgres => Target::SqlCommits(route),
            Kind::Redis | Kind::Command => Target::TcpWrites(route),
        };

        match class {
            Class::Writes => each(self.topics_with_faults(), Target::Writes),
            Class::Offsets => each(self.groups_with_faults(), Target::Offsets),
            Class::Commits => {
                let mut targets = each(self.groups_with_faults(), Target::Commits);
                // The end of a transaction names no group.
                let ends_transactions =
                    self.observed.calls.iter().any(|it| it.api == Api::Kafka(ApiKey::EndTxn));
                targets.extend((targets.len() > 1 && ends_transactions).then_some(Target::Commits(None)));
                targets
            }
            Class::Heartbeats => each(self.groups_with_faults(), Target::Heartbeats),
            Class::Traffic => match self.result_topics().next() {
                Some(topic) => vec![Target::Writes(Some(topic.clone()))],
                None => vec![Target::Traffic],
            },
            Class::Work => vec![if options.consumes() { Target::Work } else { Target::Served }],
            Class::DatabaseCommits => self.routes().into_iter().map(commits).collect(),
            Class::SqlCommits => to_postgres().map(Target::SqlCommits).collect(),
            Class::SqlWrites => to_postgres().map(Target::SqlWrites).collect(),
            Class::Stubs => options.http.stubs.iter().map(|stub| Target::Calls(stub.name.clone())).collect(),
            Class::Served => options.http.request.iter().map(|_| Target::Served).collect(),
            Class::InputWrites => vec![Target::InputWrites],
            Class::Program => vec![Target::Program],
            Class::Input => vec![Target::Input],
            Class::Dependencies => {
                options.dependencies.all.iter().map(|it| Target::Dependency(it.name.clone())).collect()
            }
            Class::AnyBroker => vec![Target::AnyBroker],
            Class::Leaders => self.observed.topics.iter().cloned().map(Target::Leader).collect(),
            Class::Brokers => vec![Target::Brokers],
            Class::Controller => vec![Target::Controller],
            Class::LocalPoints | Class::RequestPoints | Class::KafkaPoints | Class::Points(_) => Vec::new(),
        }
    }

    /// Returns the option without which the service has no target of a class.
    pub fn option_for(&self, class: Class) -> Option<&'static str> {
        use Class::*;
        let options = &*self.options;
        let if_none = |option| self.targets(class).is_empty().then_some(option);
        match class {
            Writes => (options.has_input() && self.topics_with_faults().is_empty()).then_some(NEEDS_WRITES),
            Offsets | Commits | Heartbeats | InputWrites | Input => {
                (!options.consumes()).then_some(NEEDS_INPUT)
            }
            Work | Program => (!options.has_input()).then_some(NEEDS_INPUT),
            DatabaseCommits | Dependencies => if_none("--with DEPENDENCY"),
            SqlCommits | SqlWrites => if_none("--with postgres"),
            Stubs => if_none("--stub HOST:PORT"),
            Served => if_none("--request"),
            Leaders => if_none("--from TOPIC or --to TOPIC"),
            Traffic | AnyBroker | Brokers | Controller | LocalPoints | RequestPoints | KafkaPoints
            | Points(_) => None,
        }
    }

    /// Returns the topics that the service writes without faults, besides those of its results.
    pub fn further_topics(&self) -> Vec<String> {
        let mut topics = subjects(&self.observed.calls, &Target::Writes(None));
        topics.retain(|topic| !self.is_result_topic(topic));
        topics
    }

    pub fn groups(&self) -> Vec<String> {
        subjects(&self.observed.calls, &Target::Offsets(None))
    }

    fn topics_with_faults(&self) -> Vec<String> {
        let further = self.further_topics().into_iter().take(MAX_FURTHER_TARGETS);
        self.result_topics().cloned().chain(further).collect()
    }

    /// A single group needs no name, and an intercept cannot name a share group.
    fn groups_with_faults(&self) -> Vec<String> {
        let mut groups = self.groups();
        groups.truncate(if groups.len() == 1 || self.has_share_group() { 0 } else { MAX_FURTHER_TARGETS });
        groups
    }

    fn routes(&self) -> Vec<(Route, Kind)> {
        let program = &self.options.name;
        let routes = self.options.dependencies.commit_routes(program).into_iter();
        routes
            .map(|(from, to)| {
                (Route { from: (from != program).then(|| from.to_owned()), to: to.name.clone() }, to.kind)
            })
            .collect()
    }

    /// Adds the requests of a share group to those of a consumer group. The program may have both.
    pub fn with_counterparts(&self, mut apis: Vec<Api>) -> Vec<Api> {
        for (api, counterpart) in COUNTERPARTS {
            if self.has_share_group() && apis.contains(&Api::Kafka(api)) {
                apis.push(Api::Kafka(counterpart));
            }
        }
        apis
    }

    pub fn apis_of(&self, target: &Target) -> Vec<Api> {
        if let Target::Point(_) = target { target.apis() } else { self.with_counterparts(target.apis()) }
    }

    /// Returns the clients that send a target's requests, other than the test's own producers.
    pub fn senders_of<'a>(&'a self, target: &'a Target) -> Vec<&'a str> {
        let workers = || self.options.workers().map(String::as_str).collect();
        match target {
            Target::Point(point) => vec![&point.from],
            Target::Served => vec![CALLER],
            Target::Writes(_) | Target::Calls(_) | Target::Traffic => workers(),
            _ if target.group().is_some() => workers(),
            _ => vec![target.route().and_then(|route| route.from.as_deref()).unwrap_or(&self.options.name)],
        }
    }

    /// Returns the times of the calls in a census that a fault could have hit.
    pub fn chances(&self, fault: &ServiceFault, census: &[CensusEntry]) -> Vec<f64> {
        let target = &fault.target;
        let apis = self.apis_of(target);
        let senders = self.senders_of(target);
        let errors = fault.outcome.errors();

        let is_target = |calls: &&CensusEntry| {
            // An acknowledgement can travel with the next fetch.
            let may_acknowledge = calls.api == Api::Kafka(ApiKey::ShareFetch)
                && apis.contains(&Api::Kafka(ApiKey::ShareAcknowledge));
            (apis.contains(&calls.api) || may_acknowledge)
                && senders.contains(&calls.client.as_str())
                && calls.receiver.as_ref() == target.receiver()
        };
        let is_possible = |calls: &&CensusEntry| match calls.has_response {
            true => errors.is_empty() || errors.iter().any(|code| calls.errors.contains(code)),
            false => !fault.outcome.needs_response(),
        };
        let times = |calls: &CensusEntry| match target.topic().or(target.group()) {
            Some(subject) => calls.subjects.get(subject).cloned().unwrap_or_default(),
            None => calls.seconds.clone(),
        };
        census.iter().filter(is_target).filter(is_possible).flat_map(times).collect()
    }
}

/// Returns the topics or groups of a kind of request, in the order of their names.
pub fn subjects(census: &[CensusEntry], requests: &Target) -> Vec<String> {
    let calls = census.iter().filter(|calls| requests.apis().contains(&calls.api));
    BTreeSet::from_iter(calls.flat_map(|calls| calls.subjects.keys())).into_iter().cloned().collect()
}

/// Returns the calls that were made at some times.
pub fn calls_at<'a>(
    census: impl Iterator<Item = &'a CensusEntry>,
    is_wanted: impl Fn(f64) -> bool,
) -> Vec<CensusEntry> {
    let mut entries: Vec<CensusEntry> = census.cloned().collect();
    for calls in &mut entries {
        calls.seconds.retain(|at| is_wanted(*at));
        calls.subjects.values_mut().for_each(|times| times.retain(|at| is_wanted(*at)));
        calls.subjects.retain(|_, times| !times.is_empty());
    }
    entries.retain(|calls| !calls.seconds.is_empty());
    entries
}
