//! The claims about the transactional records of a partition.

use super::{
    Headline, JUST_BEFORE, NOTICEABLE, Narrator, Point, status_changes, status_since, violation_headline,
    violation_point,
};
use crate::claim::Claim;
use crate::curve::Episodes;
use crate::run::{Partition, Process, Run, Transactions, Violation};
use crate::spans::Micros;

pub(super) struct Records<'a> {
    run: &'a Run,
    partition: &'a Partition,
    transactions: &'a Transactions,
    open: Episodes,
    writers: Vec<&'a Process>,
    violations: Vec<&'a Violation>,
}

impl<'a> Records<'a> {
    pub fn new(run: &'a Run, partition: &'a Partition) -> Records<'a> {
        let transactions =
            partition.transactions.as_ref().expect("only a partition with transactions is this subject");
        Records {
            run,
            partition,
            transactions,
            open: run.curve(transactions.open).positive(),
            writers: run.topics[partition.topic].producers.iter().map(|name| run.process(name)).collect(),
            violations: run.violations.iter().filter(|found| found.subject == partition.name).collect(),
        }
    }
}

impl Narrator for Records<'_> {
    fn headline(&self, at: Micros) -> Headline {
        if self.violations.iter().any(|found| found.at <= at)
            && let Some(headline) = violation_headline(&self.violations, &self.turns(), at)
        {
            return headline;
        }
        let Transactions { open, committed, aborted, first_open, is_complete } = *self.transactions;
        let now = self.partition.at(at);
        if now.leader.is_none() {
            let claim = if now.replicas.is_empty() { Claim::Absent } else { Claim::Leaderless };
            return Headline { warning: vec![claim], ..Headline::default() };
        }
        let Some(episode) = self.open.at(at) else {
            let detail = is_complete.then_some(Claim::NoneOpen).into_iter().collect();
            return Headline {
                summary: vec![Claim::Decided { committed, aborted }],
                warning: Vec::new(),
                detail,
            };
        };
        // A writer that had ended before these records were written has not left them undecided.
        let is_cause = |since: Micros| since > 0 && since >= episode.from - NOTICEABLE;
        let down = self.writers.iter().filter(|writer| !writer.runs(at) && is_cause(writer.at(at).from));
        let down = down.take(2).map(|writer| {
            let (status, since) = status_since(writer, at);
            Claim::Down { process: writer.name.clone(), status, since }
        });
        let detail = down.chain([Claim::OpenSince { offset: first_open }]).collect();
        Headline { summary: Vec::new(), warning: vec![Claim::Undecided { records: open }], detail }
    }

    fn turns(&self) -> Vec<Micros> {
        let decided = [self.transactions.committed, self.transactions.aborted]
            .map(|count| self.run.curve(count).times());
        let status = self.writers.iter().flat_map(|writer| writer.changes());
        decided.into_iter().flatten().chain(status).chain(self.open.bounds()).collect()
    }

    fn onsets(&self) -> Vec<Micros> {
        self.partition.changes().collect()
    }

    fn changes(&self) -> Vec<Micros> {
        self.writers.iter().flat_map(|writer| status_changes(writer)).collect()
    }

    fn is_abnormal(&self, at: Micros) -> bool {
        self.open.at(at).is_some_and(|open| open.to - open.from >= NOTICEABLE)
    }

    fn points(&self) -> Vec<(Point, Micros)> {
        // The last moment of a transaction whose producer has been down for a while.
        let down = self
            .writers
            .iter()
            .flat_map(|writer| &writer.status)
            .filter(|span| span.value.is_down() && span.from > 0);
        let torn =
            down.filter_map(|down| Some((down.from, self.open.at(down.from)?.to.min(down.to) - JUST_BEFORE)));
        let torn = torn.filter(|(from, last)| last > from).max_by_key(|(from, last)| last - from);
        let torn = torn.map(|(_, last)| (Point::TornTransaction, last));
        // A violation at the end of such a transaction is its consequence, unless it breaks a guarantee.
        let found =
            violation_point(&self.violations, Point::TransactionFinding).map(|(point, at)| match torn {
                Some((_, last))
                    if point != Point::BrokenGuarantee && (last..last + NOTICEABLE).contains(&at) =>
                {
                    (point, last)
                }
                _ => (point, at),
            });
        torn.into_iter().chain(found).collect()
    }
}
