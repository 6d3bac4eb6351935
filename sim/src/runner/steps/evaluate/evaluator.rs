//! Takes a condition apart into its members and tests, and combines their results.

use broker_core::event::PartitionState;
use scenario::condition::{Bounds, Figure, LeaderOf, ListRule, Measurable, Named, NodeList, Test};
use scenario::{Condition, Subject, Target};
use wire::sorted::SortedSet;

use super::{Memo, View, join};
use crate::runner::ScenarioRunner;

/// The result of a test. In this order, "and" is the minimum and "or" the maximum, as in Kleene's logic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Truth {
    Fails,
    Unmeasured,
    Holds,
}

impl Truth {
    pub fn negated(self) -> Truth {
        match self {
            Truth::Fails => Truth::Holds,
            Truth::Unmeasured => Truth::Unmeasured,
            Truth::Holds => Truth::Fails,
        }
    }
}

/// One of the things that a subject selects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Member {
    Partition((String, i32)),
    Node(String),
    /// A subject that is one thing, such as a group.
    Whole,
    /// Stands in for the members of a subject that selects nothing, with the reason.
    Absent(String),
}

/// A method that returns `None` has nothing to measure, and has [said why](Self::missing).
pub(super) struct Evaluator<'a> {
    pub condition: &'a Condition,
    pub view: &'a dyn View,
    pub runner: &'a ScenarioRunner,
    pub memo: &'a mut Memo,
    /// The end of windows, in nanoseconds.
    pub now: u64,
    /// An invariant sees only new events, and its windows may span steps.
    pub is_invariant: bool,
    /// True below a `not`.
    pub is_negated: bool,
    /// Replaces the state of the partition.
    pub assumed_state: Option<&'a PartitionState>,
    /// The field that is being checked.
    pub field: &'static Measurable,
    /// The measurements in words, while a description is being made.
    notes: Option<Vec<String>>,
}

impl<'a> Evaluator<'a> {
    #[inline]
    pub fn new(condition: &'a Condition, view: &'a dyn View, memo: &'a mut Memo) -> Evaluator<'a> {
        Evaluator {
            condition,
            view,
            runner: view.runner(),
            memo,
            now: view.now(),
            is_invariant: false,
            is_negated: false,
            assumed_state: None,
            field: condition.checks[0].field,
            notes: None,
        }
    }

    /// Returns what the subject selects now. The list is never empty.
    pub fn members(&self) -> Vec<Member> {
        let members = match &self.condition.subject {
            Subject::Partition(topic, index) => Ok(vec![Member::Partition((topic.clone(), *index))]),
            Subject::Topic(topic) => match &self.view.partitions(topic)[..] {
                [] => Err(format!("there is no topic {topic}")),
                indexes => {
                    Ok(indexes.iter().map(|index| Member::Partition((topic.clone(), *index))).collect())
                }
            },
            Subject::Node(target) => self.selected_nodes(target),
            _ => Ok(vec![Member::Whole]),
        };
        members.unwrap_or_else(|reason| vec![Member::Absent(reason)])
    }

    pub fn truth(&mut self, member: &Member) -> Truth {
        let mut truth = Truth::Holds;
        for check in &self.condition.checks {
            self.field = check.field;
            truth = truth.min(self.test(&check.test, member));
        }
        truth
    }

    /// Describes the first field that decides against the condition, or else all fields.
    pub fn describe(&mut self, member: &Member) -> (Truth, String) {
        let mut fields = Vec::new();
        for check in &self.condition.checks {
            self.field = check.field;
            self.notes = Some(Vec::new());
            let truth = self.test(&check.test, member);

            let mut notes = self.notes.take().expect("the notes were just begun");
            notes.dedup();
            fields.push((truth, notes.join(", ")));
        }

        match fields.iter().min_by_key(|(truth, _)| *truth) {
            Some(worst) if worst.0 != Truth::Holds => worst.clone(),
            _ => (Truth::Holds, join(fields.iter().map(|(_, text)| text))),
        }
    }

    pub fn test(&mut self, test: &Test, member: &Member) -> Truth {
        if let Member::Absent(reason) = member {
            self.note(|| reason.clone());
            return Truth::Unmeasured;
        }

        let holds = match test {
            Test::Not(inner) => {
                self.is_negated = !self.is_negated;
                let truth = self.test(inner, member);
                self.is_negated = !self.is_negated;
                return truth.negated();
            }
            Test::All(parts) => {
                return parts.iter().map(|it| self.test(it, member)).fold(Truth::Holds, Truth::min);
            }
            Test::Any(parts) => {
                return parts.iter().map(|it| self.test(it, member)).fold(Truth::Fails, Truth::max);
            }
            Test::OtherLeader(of, inner) => match self.leader(*of, member) {
                Some(0..) => return self.test(inner, member).negated(),
                absent => absent.map(|_| false),
            },
            Test::Leader(of, nodes) => {
                self.leader(*of, member).and_then(|id| Some(self.ids(nodes)?.contains(&id)))
            }
            Test::Number(figure, bounds) => {
                self.number(figure, *bounds, member).map(|value| bounds.accepts(value))
            }
            Test::Nodes(list, rule, nodes) => self.compare_nodes(*list, *rule, nodes, member),
            Test::Name(Named::LastError, name) => self.last_error().map(|found| found == *name),
            Test::Name(Named::GroupState, name) => self.has_group_state(name),
            Test::Name(Named::NodeState, name) => self.has_node_state(member, name),
            Test::SameLog => self.same_log(member),
            Test::Printed(text) => self.has_printed(text),
            Test::Reacts(reaction) => self.has_reacted(*reaction),
            Test::Assigned(lists) => self.is_assigned(lists),
            Test::Event(kind, filter) => self.has_event(kind, filter.as_ref(), member),
            Test::Violation(name) => Some(self.has_violation(name)),
        };
        match holds {
            Some(true) => Truth::Holds,
            Some(false) => Truth::Fails,
            None => Truth::Unmeasured,
        }
    }

    pub fn number(&mut self, figure: &Figure, bounds: Bounds, member: &Member) -> Option<f64> {
        let value = match figure {
            Figure::Partition(figure) => self.partition_figure(*figure, member),
            Figure::Client(figure) => self.client_figure(*figure),
            Figure::Rate(of, over) => self.rate(*of, *over),
            Figure::Latency(quantile, over) => self.latency(*quantile, *over, bounds),
            Figure::LongestOutage => self.longest_outage(bounds),
            Figure::Group(figure) => self.group_figure(*figure),
            Figure::CommittedOffset(partition) => self.committed_offset(partition.as_ref()),
            Figure::QuorumEpoch => self.quorum_epoch(),
            Figure::QuorumLag => self.quorum_lag(),
            Figure::InterceptHits => self.intercept_hits(),
            Figure::Mirror(figure) => self.mirror_figure(*figure),
        }?;
        if self.is_invariant && self.notes.is_none() {
            self.memo.record(figure, value, self.now);
        }
        Some(value)
    }

    /// Returns the id of the leader, which is -1 if there is none.
    fn leader(&mut self, of: LeaderOf, member: &Member) -> Option<i32> {
        let id = match of {
            LeaderOf::Partition => self.partition_state(member)?.leader,
            LeaderOf::Quorum => self.view.quorum().leader.unwrap_or(-1),
        };
        self.note(|| if id < 0 { "leader none".to_owned() } else { format!("leader {id}") });
        Some(id)
    }

    fn compare_nodes(
        &mut self,
        list: NodeList,
        rule: ListRule,
        nodes: &[Target],
        member: &Member,
    ) -> Option<bool> {
        let named = self.ids(nodes)?;
        let found = match list {
            NodeList::Isr => &self.partition_state(member)?.isr,
            NodeList::Elr => &self.partition_state(member)?.elr,
            NodeList::Replicas => &self.partition_state(member)?.replicas,
            NodeList::Voters => &self.view.quorum().voters,
        };
        let field = self.field;
        self.note(|| format!("{field} [{}]", join(found.iter())));

        Some(match rule {
            ListRule::SameOrder => named == *found,
            ListRule::SameSet => SortedSet::from_iter(&named) == SortedSet::from_iter(found),
            ListRule::HasAll => named.iter().all(|id| found.contains(id)),
            ListRule::HasNone => !named.iter().any(|id| found.contains(id)),
        })
    }

    fn ids(&mut self, targets: &[Target]) -> Option<Vec<i32>> {
        let mut ids = Vec::new();
        for target in targets {
            match self.view.resolve(target) {
                Ok(selected) => ids.extend(selected),
                Err(error) => return self.missing(|| error.to_string()),
            }
        }

        // A controller is in no ISR, and a broker leads no quorum, whatever happens.
        let is_quorum = matches!(self.condition.subject, Subject::Quorum);
        let nodes = &self.runner.scenario.cluster.nodes;
        let lacks_role = |id: &i32| {
            nodes.iter().any(|it| it.id == *id && !if is_quorum { it.controller } else { it.broker })
        };
        if !ids.is_empty() && ids.iter().all(lacks_role) {
            let role = if is_quorum { "controller" } else { "broker" };
            return self.missing(|| format!("node {} is no {role}", ids[0]));
        }
        Some(ids)
    }

    fn intercept_hits(&mut self) -> Option<f64> {
        let name = self.name();
        match self.runner.observer.intercepts.hits(name) {
            Some(hits) => self.counted(hits as f64),
            None => self.missing(|| format!("no step has started the intercept {name}")),
        }
    }

    /// Returns the name of the client, group or intercept.
    pub fn name(&self) -> &'a str {
        match &self.condition.subject {
            Subject::Client(name) | Subject::Group(name) | Subject::Intercept(name) => name,
            other => unreachable!("the table gives {other} no field that needs a name"),
        }
    }

    /// Describes a measurement, if a description is being made.
    #[inline]
    pub fn note(&mut self, text: impl FnOnce() -> String) {
        if let Some(notes) = &mut self.notes {
            notes.push(text());
        }
    }

    pub fn is_describing(&self) -> bool {
        self.notes.is_some()
    }

    /// Returns the value of the current field, and notes it.
    #[inline]
    pub fn counted(&mut self, value: f64) -> Option<f64> {
        let field = self.field;
        self.note(|| format!("{field} {value}"));
        Some(value)
    }

    /// Notes why there is nothing to measure.
    pub fn missing<T>(&mut self, reason: impl FnOnce() -> String) -> Option<T> {
        self.note(reason);
        None
    }
}
