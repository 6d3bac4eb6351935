//! The claims about a mirrored topic, which hold at the end of a run.

use super::Headline;
use crate::claim::Claim;
use crate::outcome;
use crate::run::{Mirror, Partition, Run, Topic};

/// Returns the figures of a mirror, for the first partition of its topic.
pub(super) fn headline(run: &Run, partition: &Partition) -> Option<Headline> {
    let is_own = |mirror: &&Mirror| partition.topic_name == format!("{}/{}", mirror.source, mirror.topic);
    let mirror = run.results.mirrors.iter().find(is_own).filter(|_| partition.number == 0)?;
    let is_reverse = |other: &&Mirror| {
        (&other.source, &other.target, &other.topic) == (&mirror.target, &mirror.source, &mirror.topic)
    };
    let reverse = run.results.mirrors.iter().find(is_reverse);
    let Some(failover) = &mirror.failover else {
        return Some(copy_headline(run, partition, mirror, reverse));
    };
    let (source, target) = (mirror.source.clone(), mirror.target.clone());
    let failed_over = Claim::FailedOver { source, target, missing: failover.missing };
    let mut moved = moved_groups(mirror).chain(reverse.into_iter().flat_map(moved_groups));
    let mut headline = Headline::default();
    // After a failback, it matters most where the groups continue.
    if reverse.is_some_and(|reverse| reverse.failover.is_some()) {
        headline.warning.extend(moved.next());
    }
    match (headline.warning.is_empty(), failover.missing) {
        (false, _) => headline.detail.push(failed_over),
        (true, 0) => headline.summary.push(failed_over),
        (true, _) => {
            headline.summary.extend(run.topics.iter().find_map(|topic| unharmed(run, topic)));
            headline.warning.push(failed_over);
        }
    }
    headline.detail.extend(moved.chain([copied(mirror)]));
    headline.detail.truncate(2);
    Some(headline)
}

fn copy_headline(run: &Run, partition: &Partition, mirror: &Mirror, reverse: Option<&Mirror>) -> Headline {
    let leader = partition.at(run.end).leader.filter(|id| run.broker(&partition.cluster, *id).runs(run.end));
    let records = leader.and_then(|id| partition.logs.get(&id)).map(|log| log.end.at(run.end));
    let looping = reverse.filter(|it| it.remote_topic == mirror.topic && it.copied > 0 && mirror.copied > 0);
    if let Some((reverse, records)) = looping.zip(records) {
        let warning = vec![Claim::Looped { messages: partition.acknowledged, records }];
        return Headline { summary: Vec::new(), warning, detail: vec![copied(mirror), copied(reverse)] };
    }
    let Mirror { duplicated, aborted, shifted, .. } = *mirror;
    let (copy, differs) = (vec![copied(mirror)], vec![Claim::CopyDiffers { duplicated, aborted, shifted }]);
    match (duplicated > 0 || aborted > 0, shifted > 0) {
        (true, _) => Headline { summary: Vec::new(), warning: differs, detail: copy },
        (false, true) => Headline { summary: copy, warning: Vec::new(), detail: differs },
        (false, false) => Headline { summary: copy, ..Headline::default() },
    }
}

fn copied(mirror: &Mirror) -> Claim {
    let Mirror { source, target, topic, copied, .. } = mirror.clone();
    Claim::Copied { source, target, topic, copied }
}

fn moved_groups(mirror: &Mirror) -> impl Iterator<Item = Claim> {
    mirror.failover.iter().flat_map(|failover| &failover.groups).map(|(group, reread, skipped)| {
        Claim::GroupMoved {
            group: group.clone(),
            source: mirror.source.clone(),
            target: mirror.target.clone(),
            reread: *reread,
            skipped: *skipped,
        }
    })
}

/// Returns the claim about a topic of a cluster without a mirror that has changed a leader and lost nothing.
fn unharmed(run: &Run, topic: &Topic) -> Option<Claim> {
    let partitions = || topic.partitions.iter().map(|index| &run.partitions[*index]);
    let cluster = &partitions().next()?.cluster;
    let is_mirrored = run.results.mirrors.iter().any(|it| it.source == *cluster || it.target == *cluster);
    let has_moved = partitions().flat_map(|it| &it.commits).any(|it| it.before.leader != it.after.leader);
    let is_whole = partitions().all(|it| run.value(it.lost, run.end) == 0 && it.deletions.is_empty());
    (!is_mirrored && has_moved && is_whole && !topic.producers.is_empty() && outcome::was_read(run))
        .then(|| Claim::NoneLost { producers: topic.producers.clone(), topic: topic.name.clone() })
}
