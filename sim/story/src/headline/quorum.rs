//! The claims about a quorum.

use history::film::format::Link;

use super::{Headline, Narrator, Point, cut_claims};
use crate::claim::Claim;
use crate::run::{Quorum, Run};
use crate::spans::Micros;

pub(super) struct Controllers<'a> {
    pub run: &'a Run,
    pub quorum: &'a Quorum,
}

impl Controllers<'_> {
    /// Returns the number of voters that run, and that of all.
    fn running(&self, at: Micros) -> (usize, usize) {
        let voters = self.quorum.voters_at(at).unwrap_or(&self.quorum.controllers);
        (voters.iter().filter(|name| self.run.process(name).runs(at)).count(), voters.len())
    }

    fn cuts(&self) -> Vec<&Link> {
        self.run.cuts_between(&self.quorum.controllers, &self.quorum.controllers)
    }
}

impl Narrator for Controllers<'_> {
    fn headline(&self, at: Micros) -> Headline {
        let (mut headline, (running, of)) = (Headline::default(), self.running(at));
        let leader = self.quorum.leader(at).map(str::to_owned);
        let part = if leader.is_some() { &mut headline.summary } else { &mut headline.warning };
        part.push(Claim::QuorumLeader { leader });
        let sizes =
            self.quorum.voters.iter().flatten().filter(|span| span.from <= at).map(|span| span.value.len());
        let sizes: Vec<usize> = sizes.collect();
        // Voters change one at a time, so a series of changes in one direction is told as one.
        let grew = |pair: &[usize]| pair[1] > pair[0];
        let last = sizes.windows(2).last().map(grew);
        let from =
            sizes.windows(2).rev().take_while(|pair| Some(grew(pair)) == last).last().map(|pair| pair[0]);
        headline
            .summary
            .extend(from.filter(|from| *from != of).map(|from| Claim::VotersChanged { from, to: of }));
        if !headline.warning.is_empty() {
            headline.summary.clear();
        }
        headline.detail.push(Claim::Running { running, of, are_voters: self.quorum.voters.is_some() });
        if let Some(voters) = self.quorum.voters_at(at) {
            let others: Vec<_> =
                self.quorum.controllers.iter().filter(|name| !voters.contains(name)).cloned().collect();
            headline.detail.extend((!others.is_empty()).then_some(Claim::Observers { controllers: others }));
        }
        headline.detail.extend(cut_claims(&self.cuts(), at));
        headline
    }

    fn turns(&self) -> Vec<Micros> {
        let status = self.quorum.controllers.iter().flat_map(|name| self.run.process(name).changes());
        let voters = self.quorum.voters.iter().flatten().map(|span| span.from);
        let cuts = self.cuts().into_iter().flat_map(Link::bounds);
        self.quorum.leaders.iter().map(|span| span.from).chain(status).chain(voters).chain(cuts).collect()
    }

    fn onsets(&self) -> Vec<Micros> {
        Vec::new()
    }

    fn changes(&self) -> Vec<Micros> {
        Vec::new()
    }

    fn is_abnormal(&self, at: Micros) -> bool {
        self.quorum.leader(at).is_none()
    }

    fn points(&self) -> Vec<(Point, Micros)> {
        let mut turns = self.turns();
        turns.sort_unstable();
        let lacks_majority = |at: &Micros| {
            let (running, of) = self.running(*at);
            2 * running <= of && self.is_abnormal(*at)
        };
        // Halfway through, the consequences show.
        let stuck =
            turns.iter().copied().find(|at| *at > 0 && lacks_majority(at)).map(|from| {
                from.midpoint(turns.iter().copied().find(|at| *at > from).unwrap_or(self.run.end))
            });
        let gaps = self.quorum.leaders.iter().skip(1).filter(|span| span.value.is_none());
        let election = gaps.min_by_key(|span| span.from - span.to).map(|span| (Point::Election, span.from));
        // A larger quorum shows its worth when the most voters are missing.
        let first = self.running(0).1;
        let changed =
            turns.iter().copied().filter(|at| self.running(*at).1 != first && !self.is_abnormal(*at));
        let changed = changed.min_by_key(|at| (std::cmp::Reverse(self.running(*at).1), self.running(*at).0));
        let points =
            [stuck.map(|at| (Point::NoMajority, at)), election, changed.map(|at| (Point::Voters, at))];
        points.into_iter().flatten().collect()
    }
}
