//! Explains repeated results by the fetches of their input, and by what became of the commits in between.

use checkers::ProgramDiagnosis;
use checkers::evidence::Exemption;
use checkers::mistake::Mistake;

use super::{Input, Medium, Outcome};
use crate::verdict::case::{Because, Case, Explanation};
use crate::verdict::journal::{Act, Answer, Commit};

impl<'a> Case<'a> {
    /// Returns the index of the fetch that must explain a repetition, when `used_losses` lost commits have explained the
    /// earlier ones. A fetch need not have a result, so this looks for a further loss first.
    pub(super) fn next_fetch(&self, input: &Input<'_>, used_losses: usize) -> usize {
        if used_losses == 0 {
            return 0;
        }
        let fetches = self.fetches(input);
        let losses: Vec<usize> = (0..fetches.len())
            .filter(|index| self.lost_commit(input, &fetches[*index..]).is_some())
            .collect();
        losses.get(used_losses).copied().unwrap_or_else(|| losses.last().map_or(0, |last| last + 1))
    }

    /// Explains repeated results of which it is not known which run made them.
    /// The first `skipped` fetches have explained earlier results.
    pub(super) fn explain_by_fetches(&self, input: &Input<'_>, skipped: usize) -> Explanation {
        let fetches = self.fetches(input).get(skipped..).unwrap_or_default();
        let Some(&fetch) = fetches.first() else {
            return Mistake::Unknown.because(String::new());
        };
        let (who, fetched) = (self.who(fetch.run), self.time(fetch.at));
        let Some(&again) = fetches.get(1) else {
            let until = self.commit_beyond(input).map(|commit| commit.act.at);
            let incidents = self.incident_facts("Then", &self.incidents(Some(fetch.run), fetch.at, until));
            return Mistake::Unknown.because(match skipped {
                0 => format!("{who} fetched the input once, at {fetched}.{incidents}"),
                _ => format!("{who} last fetched the input at {fetched}.{incidents}"),
            });
        };
        let mistake = if self.commit_between(input, fetch, again).is_some() {
            Mistake::Unknown
        } else {
            Mistake::NotIdempotent
        };
        let facts = format!(
            "{who} fetched the input at {fetched}. {}.{} {} fetched it again at {}.",
            self.commit_facts(input, fetch, again),
            self.dependency_facts(fetch.run, fetch.at, again.at),
            self.who(again.run),
            self.time(again.at)
        );
        mistake.because(facts).allowed_by(self.lost_commit(input, fetches))
    }

    /// Returns why the cluster may have lost the commit that preceded the second of these fetches of an input.
    pub(super) fn lost_commit(&self, input: &Input<'_>, fetches: &[Act]) -> Option<Exemption> {
        let [fetch, again, ..] = *fetches else { return None };
        let commit = self.commit_between(input, fetch, again)?;
        self.cluster.offsets_lost_during(&commit.group, commit.act.at.time..again.at.time)
    }

    /// Returns why the cluster may have lost the commit `one` before `next` was sent.
    pub(crate) fn loss_between(&self, one: &Commit, next: &Commit) -> Option<Exemption> {
        self.cluster.offsets_lost_during(&one.group, one.act.at.time..next.act.at.time)
    }

    /// Returns a commit beyond an input that took effect between two of its fetches.
    fn commit_between(&self, input: &Input<'_>, fetch: Act, again: Act) -> Option<&'a Commit> {
        let mut commits = self.journal.effective_commits(input.index);
        commits
            .find(|it| it.offset > input.offset && (fetch.at..again.at).contains(&self.journal.time_of(it)))
    }

    /// Returns a clause about the EndTxn requests for a commit that got no response, if there are any.
    fn lost_responses(&self, commit: &Commit) -> Option<String> {
        match self.journal.output.transactions[commit.transaction?].unanswered_ends {
            0 => None,
            1 => Some("in a transaction for which an EndTxn request got no response".to_owned()),
            count => Some(format!("in a transaction for which {count} EndTxn requests got no response")),
        }
    }

    /// Returns a clause that states a commit, and the responses to it that were lost.
    fn commit_and_responses(&self, input: &Input<'_>, commit: &Commit) -> String {
        let lost = self.lost_responses(commit).map_or_else(String::new, |lost| format!(", {lost}"));
        format!("{} {}{lost}", self.who(commit.act.run), self.committed(input, commit))
    }

    /// Returns the last fetch of an input by the run of `act` before it.
    fn fetch_before(&self, input: &Input<'_>, act: Act) -> Option<Act> {
        self.fetches(input).iter().rfind(|fetch| fetch.run == act.run && fetch.at < act.at).copied()
    }

    pub(super) fn explain_former_owner(
        &self,
        input: &Input<'_>,
        result: Act,
        medium: Medium,
    ) -> Option<Explanation> {
        let partition = self.journal.input.partition(input.index);
        let (fetch, owner) = (self.fetch_before(input, result)?, partition.owner_at(result.at)?);
        (owner.run != result.run && owner.at > fetch.at && partition.groups.len() <= 1).then(|| {
            Mistake::FormerOwner.because(format!(
                "{} fetched it at {} and {} a result at {}, although {} had been assigned to {} at {}.",
                self.who(result.run),
                self.time(fetch.at),
                medium.verb(),
                self.time(result.at),
                input.partition,
                self.who(owner.run),
                self.time(owner.at)
            ))
        })
    }

    /// Explains two results, made at `one` and `other`, by the fetches of their input.
    pub(super) fn explain_refetch(
        &self,
        input: &Input<'_>,
        first: &Outcome,
        (one, other): (Act, Act),
        is_one_short: bool,
        medium: Medium,
    ) -> Explanation {
        let Some((fetch, again)) = self.fetch_before(input, one).zip(self.fetch_before(input, other)) else {
            return Mistake::Unknown.because(String::new());
        };
        if fetch == again {
            return self.explain_without_refetch(input, fetch, (one, other), medium);
        }
        // No transaction can include an acknowledgement, so only an idempotent handler helps.
        if self.share_record(input).is_some() {
            return self.explain_by_fetches(input, 0);
        }
        if let Some(explanation) = self.explain_fetch_after_commit(input, again) {
            return explanation;
        }

        let who = self.who(one.run);
        let refetched = self.refetched(again);
        let mut commits = self.journal.effective_commits(input.index);
        let last = commits.rfind(|commit| self.journal.time_of(commit) < again.at);
        if let Some(short) = last.filter(|last| is_one_short && last.offset == input.offset) {
            return Mistake::CommitOneShort.because(format!(
                "{} {}, which is the offset of the input itself and not of the next. {refetched}.",
                self.who(short.act.run),
                self.committed(input, short)
            ));
        }
        let why = self.commit_facts(input, fetch, again);
        let transaction = first.send.and_then(|id| self.attempt(id).transaction);
        let commits = &self.journal.input.partition(input.index).commits;
        if transaction.is_some() && !commits.iter().any(|commit| commit.transaction == transaction) {
            return Mistake::OffsetsOutsideTransaction.because(format!(
                "{who} produced the first at {}, in a transaction that had no offset of {}. {why}. {refetched}.",
                self.time(one.at),
                input.partition
            ));
        }
        let mistake = if transaction.is_some() { Mistake::Unknown } else { Mistake::Redelivery };
        mistake.because(format!(
            "{who} {} the first at {}. {why}. {refetched}.",
            medium.verb(),
            self.time(one.at)
        ))
    }

    /// Explains the fetch `again`, if an offset beyond its input had been committed before.
    fn explain_fetch_after_commit(&self, input: &Input<'_>, again: Act) -> Option<Explanation> {
        let commits = || self.journal.effective_commits(input.index);
        let earlier = || commits().filter(|commit| self.journal.time_of(commit) < again.at);
        let beyond = earlier().rfind(|commit| commit.offset > input.offset)?;
        let last = earlier().next_back()?;
        let refetched = self.refetched(again);
        let facts = format!("{}, and yet {refetched}.", self.commit_and_responses(input, beyond));

        if last.offset <= input.offset {
            // After a loss, a correct program works its way up to this input again.
            let first_back = commits().find(|commit| commit.act.at > beyond.act.at);
            if let Some(loss) = self.loss_between(beyond, first_back.unwrap_or(last)) {
                return Some(Mistake::Cluster.because(facts).allowed_by(Some(loss)));
            }
            return Some(Mistake::CommitWentBack.because(format!(
                "The input is at offset {}. {} {}, although offset {} was committed already. {refetched}.",
                input.offset,
                self.who(last.act.run),
                self.committed(input, last),
                beyond.offset
            )));
        }

        if let Some(loss) = self.cluster.offsets_lost_during(&beyond.group, beyond.act.at.time..again.at.time)
        {
            return Some(Mistake::Cluster.because(facts).allowed_by(Some(loss)));
        }
        let transaction = beyond.transaction.map(|index| &self.journal.output.transactions[index]);
        let is_unaware = transaction.is_some_and(|it| it.unanswered_ends > 0 && !it.is_committed());
        if is_unaware && beyond.act.run == again.run {
            return Some(Mistake::AssumedAbort.because(facts));
        }

        let library = self.library(again.run);
        let facts = format!("{facts} Unless the program chose that position, the cause may be {library}.");
        Some(Mistake::Unknown.because(facts).diagnosed([ProgramDiagnosis::RefetchedAfterCommit]))
    }

    /// Returns a clause that states a repeated fetch.
    fn refetched(&self, again: Act) -> String {
        format!("{} fetched the input again at {}", self.who(again.run), self.time(again.at))
    }

    /// Explains two results of one run between which the run did not fetch their input.
    fn explain_without_refetch(
        &self,
        input: &Input<'_>,
        fetch: Act,
        (one, other): (Act, Act),
        medium: Medium,
    ) -> Explanation {
        let (who, fetched) = (self.who(fetch.run), self.time(fetch.at));
        let Some(before) = self.fetch_before(input, fetch) else {
            let mut facts = format!("{who} had fetched it once, at {fetched}.");
            if medium == Medium::Record && one != other {
                let (first, second, library) =
                    (self.time(one.at), self.time(other.at), self.library(other.run));
                facts += &format!(
                    " It sent them at {first} and {second}. Unless the program made both, the cause may be {library}."
                );
            }
            return Mistake::Unknown.because(facts);
        };
        let owners = &self.journal.input.partition(input.index).owners;
        let facts = format!(
            "{who} fetched it at {} and again at {fetched}, before it {} either",
            self.time(before.at),
            medium.verb()
        );
        match owners.iter().rfind(|owner| before.at < owner.at && owner.at < fetch.at) {
            Some(owner) => Mistake::FormerOwner.because(format!(
                "{facts}. In between, at {}, a rebalance assigned {} anew.",
                self.time(owner.at),
                input.partition
            )),
            None => Mistake::Unknown.because(format!("{facts}.")),
        }
    }

    /// Returns a clause that says what became of the commit of an input between `fetch` and `again`.
    pub(super) fn commit_facts(&self, input: &Input<'_>, fetch: Act, again: Act) -> String {
        if let Some(facts) = self.acknowledgement_facts(input, fetch, Some(again)) {
            return facts;
        }
        if let Some(commit) = self.commit_between(input, fetch, again) {
            return self.commit_and_responses(input, commit);
        }
        let partition = self.journal.input.partition(input.index);
        let is_try = |commit: &&Commit| {
            commit.act.run == fetch.run
                && commit.offset > input.offset
                && (fetch.at..again.at).contains(&commit.act.at)
        };
        let end = self.journal.runs[fetch.run].end.filter(|end| end.at < again.at);
        let owner = partition.owner_at(again.at).filter(|owner| owner.at > fetch.at);
        let tried = partition.commits.iter().rfind(is_try);
        if let Some((commit, lost)) = tried.and_then(|commit| Some((commit, self.lost_responses(commit)?))) {
            let ended = end.map_or_else(String::new, |end| format!(", and it {}", self.ended(end)));
            return format!("Its commit of offset {} was {lost}{ended}", commit.offset);
        }
        match (tried, end, owner) {
            (Some(Commit { offset, answer: Answer::Error { at, error }, .. }), ..) => {
                format!("Its commit of offset {offset} failed with {} at {}", error.name(), self.time(*at))
            }
            (Some(Commit { offset, answer: Answer::None, act, .. }), end, _) => {
                let ended = end.map_or_else(String::new, |end| format!(", and it {}", self.ended(end)));
                format!("Its commit of offset {offset} at {} got no response{ended}", self.time(act.at))
            }
            (_, Some(end), owner) if owner.is_none_or(|owner| end.at < owner.at) => {
                format!("It {} before it had committed beyond offset {}", self.ended(end), input.offset)
            }
            (.., Some(owner)) => format!(
                "A rebalance assigned {} to {} at {}, before anything beyond offset {} was committed",
                input.partition,
                self.who(owner.run),
                self.time(owner.at),
                input.offset
            ),
            (Some(commit), ..) if self.journal.is_effective(commit) => {
                let at = self.time(self.journal.time_of(commit));
                format!("Its commit of offset {} took effect only at {at}", commit.offset)
            }
            _ => format!("Nothing beyond offset {} was committed by then", input.offset),
        }
    }
}
