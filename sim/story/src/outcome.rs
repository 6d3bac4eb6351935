//! The claims about a whole run, which hold at its end.

use crate::Subject;
use crate::claim::Claim;
use crate::curve::Count;
use crate::run::{Run, Topic};

/// Returns what was lost, refused, duplicated, repeated or missed, each with its subject.
pub(crate) fn outcome(run: &Run) -> Vec<(Subject, Claim)> {
    let happened = |count: &Count| run.value(*count, run.end) > 0;
    let mut claims = Vec::new();
    for partition in run.created_partitions().filter(|partition| happened(&partition.lost)) {
        claims.push((Subject::Logs(partition.index), Claim::Lost { messages: partition.lost }));
    }
    for topic in &run.topics {
        let producers = || topic.producers.clone();
        let failed = Some(topic.failed)
            .filter(happened)
            .map(|messages| Claim::Failed { producers: producers(), messages });
        let unknown = Some(topic.indefinite).filter(happened);
        let unknown = unknown.map(|messages| Claim::Indefinite { producers: producers(), messages });
        let twice =
            duplicates(run, topic).filter(|claim| !matches!(claim, Claim::Duplicated { messages: 0, .. }));
        claims.extend(
            [failed, unknown, twice]
                .into_iter()
                .flatten()
                .map(|claim| (Subject::Isr(topic.partitions[0]), claim)),
        );
    }
    for (index, group) in run.groups.iter().enumerate() {
        let missed = Some(group.missed).filter(happened).map(|messages| Claim::Missed { messages });
        let repeated = Some(group.repeated).filter(happened).map(|messages| Claim::Repeated { messages });
        claims.extend(missed.into_iter().chain(repeated).map(|claim| (Subject::Group(index), claim)));
    }
    claims
}

/// Returns the duplicates that the final read has found, if there was one.
pub(crate) fn duplicates(run: &Run, topic: &Topic) -> Option<Claim> {
    let result = |name: &String| run.results.duplicated(name);
    let messages: i64 = topic.producers.iter().map(result).sum::<Option<i64>>()?;
    // The figures are those of a producer, so they are the topic's only if it wrote to no other.
    let is_shared = run.topics.iter().any(|other| {
        other.name != topic.name && other.producers.iter().any(|name| topic.producers.contains(name))
    });
    (!is_shared && (messages > 0 || was_read(run)))
        .then(|| Claim::Duplicated { producers: topic.producers.clone(), messages })
}

/// Returns true if the run has ended with a read of its topics.
pub(crate) fn was_read(run: &Run) -> bool {
    run.failure.is_none() && run.processes.iter().any(|it| it.name.ends_with("final-reader"))
}
