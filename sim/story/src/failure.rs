//! Gives each finding of the report its picture and its moment, and opens a failed run at its first error.
//!
//! The report has chosen and ordered the findings. The moment is that of the harm, which can be long before a check has
//! seen it: only the end of a run proves that a message is lost.

use std::cmp::Reverse;

use account::Verdict;
use history::film::format::{Focus, FocusKind, Harm};
use scenario::Checker;

use crate::Subject;
use crate::claim::Claim;
use crate::headline::{self, Headline};
use crate::run::{Finding, Partition, Run, Violation};
use crate::spans::Micros;
use crate::words::shortened;

/// The characters that fit below a headline.
const DETAIL_LENGTH: usize = 200;

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub subject: Subject,
    pub at: Micros,
    /// Replaces the subject's own headline from `at` until this time.
    pub headline: Option<(Headline, Micros)>,
}

/// Returns the moment of a finding, and the subject that shows it, if any does.
pub(crate) fn place(run: &Run, finding: usize) -> (Micros, Option<Subject>) {
    if let Some(failure) = Failure::of_finding(run, finding, &|| None) {
        return (failure.at, Some(failure.subject));
    }

    let finding = &run.findings[finding];
    let of_violation = main_violation(run, finding).map(|index| run.violations[index].moment());
    let of_outage = || finding.outages.first().map(|index| run.outages[*index].from.clamp(0, run.end));
    (of_violation.or_else(of_outage).unwrap_or(run.end), None)
}

impl Failure {
    /// `fallback` returns the subject with the most important point, for a failure that names none.
    pub fn of(run: &Run, fallback: &dyn Fn() -> Option<Subject>) -> Option<Failure> {
        // An audit names what it has examined, since one fault may harm several topics.
        let audited =
            run.focus.as_ref().filter(|it| it.unmet.is_none() && !it.harms.contains(&Harm::Invariant));
        if let Some(failure) = audited.and_then(|focus| Failure::of_focus(run, focus, fallback)) {
            return Some(failure);
        }

        if run.findings.is_empty() {
            return Failure::without_findings(run, fallback);
        }

        // A run that has passed opens on the first invariant that it requires to break.
        let finding = match run.failure {
            Some(_) => run.findings.first().filter(|it| it.is_error || it.is_problem()).map(|_| 0),
            None => focused_finding(run).filter(|index| !run.findings[*index].is_problem()),
        };
        Failure::of_finding(run, finding?, fallback)
    }

    /// Opens a stored film that has no findings at its focus, or else at its first broken guarantee.
    fn without_findings(run: &Run, fallback: &dyn Fn() -> Option<Subject>) -> Option<Failure> {
        // A session goes on after an unmet expectation, and a scenario may require a violation.
        run.failure.as_ref()?;

        let focused = run.focus.as_ref().and_then(|focus| Failure::of_focus(run, focus, fallback));
        focused.or_else(|| {
            let index = run.violations.iter().position(|violation| violation.guaranteed)?;
            Failure::of_violation(run, index, fallback)
        })
    }

    fn of_finding(run: &Run, index: usize, fallback: &dyn Fn() -> Option<Subject>) -> Option<Failure> {
        let finding = &run.findings[index];
        let focus = run.focus.as_ref().filter(|_| focused_finding(run) == Some(index));
        let outage = finding.outages.first().map(|index| &run.outages[*index]);
        let subject = |at: Micros| {
            let focused = focus.and_then(|focus| subject_of(run, focus, partitions_of(run, focus), at));
            focused.or_else(|| named_subject(run, finding, at)).or_else(fallback)
        };

        if let Some(index) = main_violation(run, finding) {
            let violation = &run.violations[index];
            // If the violation names a partition, `fallback` only chooses among the pictures of that partition.
            return match run.partition_named(&violation.subject).filter(|_| !violation.is_invariant()) {
                Some(_) => Failure::of_violation(run, index, fallback),
                None => Failure::of_violation(run, index, &|| subject(violation.at)),
            };
        }
        if let Some(failure) = focus.and_then(|focus| Failure::of_focus(run, focus, fallback)) {
            return Some(failure);
        }
        if let Some(outage) = outage {
            let from = outage.from.clamp(0, run.end);
            return Some(Failure::new(subject(from)?, from));
        }

        let leaderless = run.created_partitions().find(|it| it.at(run.end).leader.is_none());
        let subject = leaderless.map(|it| Subject::Isr(it.index)).or_else(|| subject(run.end))?;
        let detail =
            finding.what.lines().next().map(|line| Claim::Quote { quote: shortened(line, DETAIL_LENGTH) });
        let why = finding.claim.split(". ").next().unwrap_or_default().to_owned();
        Some(Failure::new(subject, run.end).saying(run, Claim::RunFailed { why }, detail))
    }

    fn new(subject: Subject, at: Micros) -> Failure {
        Failure { subject, at, headline: None }
    }

    /// Sets a headline that holds until the subject's next turn.
    fn saying(self, run: &Run, warning: Claim, detail: impl IntoIterator<Item = Claim>) -> Failure {
        let turns = headline::narrator(run, self.subject).turns();
        let until = turns.into_iter().filter(|turn| *turn > self.at).min().unwrap_or(Micros::MAX);
        let weakness = self.weakness(run, &warning);
        let warning = [warning].into_iter().chain(weakness).collect();
        let headline = Headline { summary: Vec::new(), warning, detail: Vec::from_iter(detail) };
        Failure { headline: Some((headline, until)), ..self }
    }

    /// Returns what in the cluster's setup has made a loss or an outage possible.
    fn weakness(&self, run: &Run, harm: &Claim) -> Option<Claim> {
        match (harm, self.subject) {
            (Claim::Finding { name, .. }, Subject::Quorum(index)) => {
                let is_loss = name == Checker::CommittedMetadataNeverLost.name();
                (is_loss && run.quorums[index].controllers.len() == 1).then_some(Claim::OnlyController)
            }
            (
                Claim::TopicLost { .. } | Claim::WritesDown { .. },
                Subject::Isr(index) | Subject::Logs(index),
            ) => {
                let partition = &run.partitions[index];
                if let [only] = partition.at(self.at).replicas[..]
                    && !run.broker(&partition.cluster, only).runs(self.at)
                {
                    return Some(Claim::OnlyReplica { broker: run.node_name(&partition.cluster, only) });
                }
                let state = headline::narrator(run, self.subject).headline(self.at);
                let obstacle =
                    state.claims().find(|it| matches!(it, Claim::BelowMinIsr { .. } | Claim::Leaderless));
                obstacle.filter(|_| matches!(harm, Claim::WritesDown { .. })).cloned()
            }
            _ => None,
        }
    }

    fn of_focus(run: &Run, focus: &Focus, fallback: &dyn Fn() -> Option<Subject>) -> Option<Failure> {
        let unmet = focus.unmet.clone().map(|(expected, found)| Claim::Unmet { expected, found });
        if let Some(mut failure) = focus.harms.iter().find_map(|harm| Failure::of_harm(run, focus, *harm)) {
            if let Some((headline, _)) = &mut failure.headline {
                headline.detail.extend(unmet);
            }
            return Some(failure);
        }
        let unmet = unmet?;
        let subject = subject_of(run, focus, partitions_of(run, focus), run.end).or_else(fallback)?;
        let state = headline::narrator(run, subject).headline(run.end);
        let detail = state.summary.into_iter().chain(state.warning);
        Some(Failure::new(subject, run.end).saying(run, unmet, detail))
    }

    fn of_harm(run: &Run, focus: &Focus, harm: Harm) -> Option<Failure> {
        let partitions = partitions_of(run, focus);
        let violation = |checkers: &[Checker]| {
            let is_own = |it: &Violation| {
                focus.kind == FocusKind::Quorum || partitions.iter().any(|own| own.name == it.subject)
            };
            let index = run
                .violations
                .iter()
                .position(|it| is_own(it) && it.checker().is_some_and(|it| checkers.contains(&it)))?;
            Failure::of_violation(run, index, &|| None)
        };
        match harm {
            Harm::Loss if focus.kind == FocusKind::Quorum => {
                violation(&[Checker::CommittedMetadataNeverLost])
            }
            Harm::Loss => Failure::of_loss(run, &partitions)
                .or_else(|| violation(&[Checker::LostWrite, Checker::Unseen])),
            Harm::Duplicate => violation(&[Checker::Duplicate]),
            Harm::Outage => Failure::of_outage(run, focus),
            Harm::Missed | Harm::Reprocessed => {
                let index = group_of(run, focus)?;
                let group = &run.groups[index];
                let (count, claim) = match harm {
                    Harm::Missed => (group.missed, Claim::Missed { messages: group.missed }),
                    _ => (group.repeated, Claim::Repeated { messages: group.repeated }),
                };
                Some(
                    Failure::new(Subject::Group(index), run.curve(count).times().last()?)
                        .saying(run, claim, None),
                )
            }
            Harm::Invariant | Harm::Other => None,
        }
    }

    /// Opens on the partition that has lost the most, and counts the losses of its whole topic.
    fn of_loss(run: &Run, partitions: &[&Partition]) -> Option<Failure> {
        let lost = |partition: &Partition| run.value(partition.lost, run.end);
        let worst = partitions.iter().min_by_key(|partition| Reverse(lost(partition)))?;
        let at = run.curve(worst.lost).times().last()?;
        let messages =
            run.topics[worst.topic].partitions.iter().map(|index| lost(&run.partitions[*index])).sum();
        let share = (lost(worst) < messages)
            .then(|| Claim::LostIn { partition: worst.name.clone(), messages: lost(worst) });
        let subject = Subject::Logs(worst.index);
        let detail =
            share.into_iter().chain(headline::narrator(run, subject).headline(at).detail.into_iter().take(1));
        Some(Failure::new(subject, at).saying(
            run,
            Claim::TopicLost { topic: worst.topic_name.clone(), messages },
            detail,
        ))
    }

    fn of_outage(run: &Run, focus: &Focus) -> Option<Failure> {
        let is_own = |process: &str| {
            process == focus.name || run.client(process).is_some_and(|it| it.name == focus.name)
        };
        let worst_first = run.findings.iter().flat_map(|finding| &finding.outages);
        // A stored film may have outages and no findings.
        let outage = worst_first
            .map(|index| &run.outages[*index])
            .chain(&run.outages)
            .find(|outage| is_own(&outage.client))?;
        let [from, to] = [outage.from, outage.to].map(|at| at.clamp(0, run.end));
        // Halfway through, the cluster has noticed the fault, and the consequences show.
        let at = outage.explained_at.filter(|at| (from..=to).contains(at)).unwrap_or(from.midpoint(to));
        let mut partitions: Vec<_> =
            outage.partitions.iter().filter_map(|name| run.partition_named(name)).collect();
        if partitions.is_empty() {
            partitions = partitions_of(run, focus);
        }
        let subject = subject_of(run, focus, partitions, at)?;
        let summary = Claim::Quote { quote: format!("{}.", outage.summary) };
        let is_producer = run.client(&outage.client).is_some_and(|client| client.kind == "producer");
        let mut failure = match subject {
            Subject::Isr(index) if is_producer => {
                let topic = run.partitions[index].topic_name.clone();
                let claim = Claim::WritesDown { topic, lasted: to - from, fail: outage.unsuccessful > 0 };
                Failure::new(subject, at).saying(run, claim, [summary])
            }
            _ => Failure::new(subject, at).saying(run, summary, None),
        };
        failure.headline.iter_mut().for_each(|(_, until)| *until = (to + 1).min(*until));
        Some(failure)
    }

    fn of_violation(run: &Run, index: usize, fallback: &dyn Fn() -> Option<Subject>) -> Option<Failure> {
        let found = &run.violations[index];
        if let Some(lane) = run.lanes.iter().position(|lane| lane.violation == *found) {
            return Some(Failure::new(Subject::Program(lane), run.lanes[lane].opening));
        }
        let partition = run.partition_named(&found.subject).filter(|_| !found.is_invariant());
        if matches!(found.checker(), Some(Checker::LostWrite | Checker::Unseen))
            && let Some(loss) = Failure::of_loss(run, partition.as_slice())
        {
            return Some(loss);
        }
        let subject = match partition {
            _ if found.is_of_quorum() => {
                Subject::Quorum(run.quorums.iter().position(|it| it.cluster == found.cluster)?)
            }
            Some(partition) => match fallback() {
                Some(best @ (Subject::Logs(of) | Subject::Transactions(of))) if of == partition.index => best,
                Some(best @ Subject::Group(_)) if found.is_of_group() => best,
                _ => Subject::Isr(partition.index),
            },
            None => fallback()?,
        };
        let [warning, detail] = headline::violation_claims(found);
        Some(Failure::new(subject, found.moment()).saying(run, warning, [detail]))
    }
}

/// Returns the violation that stands for a finding. An invariant only follows from the others.
fn main_violation(run: &Run, finding: &Finding) -> Option<usize> {
    finding.violations.iter().copied().min_by_key(|index| run.violations[*index].is_invariant())
}

/// Returns the finding whose condition the film's focus describes: an unmet expectation or a broken invariant.
fn focused_finding(run: &Run) -> Option<usize> {
    let focus = run.focus.as_ref()?;
    let has_invariant =
        |it: &Finding| it.violations.iter().any(|index| run.violations[*index].is_invariant());
    run.findings.iter().position(|finding| match focus.unmet {
        Some(_) => finding.is_problem() && finding.rule == Verdict::Expectation.name(),
        None => focus.harms.contains(&Harm::Invariant) && has_invariant(finding),
    })
}

/// Returns the group of a finding's first subject, or else the one of its partitions that is in the worst state.
fn named_subject(run: &Run, finding: &Finding, at: Micros) -> Option<Subject> {
    let name = finding.subjects.first()?.strip_prefix("group ");
    let group = run.groups.iter().position(|group| Some(&*group.name) == name);
    let partitions = finding.subjects.iter().filter_map(|name| run.partition_named(name)).collect();
    group.map(Subject::Group).or_else(|| worst_partition(run, partitions, at))
}

fn client_of<'a>(run: &'a Run, focus: &Focus) -> Option<&'a history::film::format::Client> {
    let client = run.clients.iter().find(|client| client.name == focus.name).or(run.client(&focus.name));
    client.filter(|_| focus.kind == FocusKind::Client)
}

fn partitions_of<'a>(run: &'a Run, focus: &Focus) -> Vec<&'a Partition> {
    let client = client_of(run, focus);
    let is_own = |partition: &&Partition| match focus.kind {
        FocusKind::Partition => partition.name == focus.name,
        FocusKind::Topic => partition.topic_name == focus.name,
        _ => client.is_some_and(|client| client.topics.contains(&partition.topic_name)),
    };
    run.created_partitions().filter(is_own).collect()
}

fn group_of(run: &Run, focus: &Focus) -> Option<usize> {
    let name =
        if focus.kind == FocusKind::Group { &focus.name } else { client_of(run, focus)?.group.as_ref()? };
    run.groups.iter().position(|group| group.name == *name)
}

/// Returns the quorum or the group of a focus, or else the partition that is in the worst state at a time.
fn subject_of(run: &Run, focus: &Focus, partitions: Vec<&Partition>, at: Micros) -> Option<Subject> {
    if focus.kind == FocusKind::Quorum {
        return run.quorums.iter().position(|quorum| quorum.cluster == focus.name).map(Subject::Quorum);
    }
    group_of(run, focus).map(Subject::Group).or_else(|| worst_partition(run, partitions, at))
}

fn worst_partition(run: &Run, partitions: Vec<&Partition>, at: Micros) -> Option<Subject> {
    let health = |partition: &&Partition| {
        let state = partition.at(at);
        let runs = |id: &i32| run.broker(&partition.cluster, *id).runs(at);
        (state.leader.as_ref().is_some_and(runs), state.isr.iter().filter(|id| runs(id)).count())
    };
    partitions.into_iter().min_by_key(health).map(|partition| Subject::Isr(partition.index))
}
