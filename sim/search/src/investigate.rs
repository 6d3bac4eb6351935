//! Makes the reruns of a report: the replay that explains findings, the experiments that prove causes, and the trials of
//! remedies. None of them changes the verdict or the timeline.
//!
//! They share one [`Budget`], which goes to the findings in the order of [`RunReport::findings`]:
//!
//! 1. Each finding that the default report shows gets a share for its cause, and a share for its fix.
//! 2. Those that still lack one of the two get what is left.
//! 3. Their proofs are refined, and so are those of the other checkers that have seen the same event.
//! 4. The other outages follow, if an output has them. They come last, so all outputs agree on the findings before them.

use account::{Finding, Proof, RunReport, Severity, Unproved, Verdict, ViolationReport};
use scenario::Scenario;
use sim::runner::experiment::Ending;
use sim::runner::{self, Outcome, RunError, RunFailure, Setup};

use crate::budget::{Budget, Portion};
use crate::proof::{self, Depth, Symptom};
use crate::trial::Trials;
use crate::{explain, outage_trials};

/// Which reruns are made. An output that shows no cause and no fix needs none, and does not call [`investigate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// Those for the findings that the default report shows in full, within the budget.
    Brief,
    /// The other outages get what is left of the budget.
    Budgeted,
    /// The same without a budget.
    Unlimited,
}

/// Adds explanations, proofs and remedies to the report of a run. The verdict stays as it is, also if the handle of
/// `setup` is stopped meanwhile.
pub fn investigate(
    scenario: &Scenario,
    setup: &Setup,
    outcome: &mut Outcome,
    effort: Effort,
) -> Result<(), RunError> {
    let has_question = outcome.report.has_symptom() || setup.experiment.is_some();
    if has_question && outcome.report.verdict != Verdict::Interrupted {
        outcome.report.unproved = match obstacle(scenario, setup, outcome, effort) {
            Some(obstacle) => Some(obstacle),
            // Remedies apply to the scenario as this seed has drawn it.
            None => rerun(&runner::drawn(scenario, setup)?, setup, outcome, effort)?,
        };
    }
    if outcome.report.unproved != Some(Unproved::Unrepeatable) {
        // Without stacks, the verdict still stands.
        let _ = crate::stacks::add_to_stalls(scenario, setup, outcome);
    }

    let report = &mut outcome.report;
    if !report.unsettled.out_of_sync.is_empty() {
        report.unproved.get_or_insert(Unproved::OutOfSync);
    }
    Ok(())
}

/// Returns the reason why the seed is not run again at all.
fn obstacle(scenario: &Scenario, setup: &Setup, outcome: &Outcome, effort: Effort) -> Option<Unproved> {
    let report = &outcome.report;
    // Another run would use as much processor time, and end somewhere else.
    let is_cut_short = matches!(outcome.failure, Some(RunFailure::CpuLimit(_)));
    if setup.experiment.is_some() {
        Some(Unproved::Experiment)
    } else if is_cut_short || report.verdict == Verdict::Nondeterministic {
        Some(Unproved::Unrepeatable)
    } else if effort == Effort::Unlimited {
        None
    } else if setup.addons.distribution().is_some() {
        // Each run on Apache Kafka takes about as long as its virtual time.
        Some(Unproved::ApacheKafka)
    } else if has_programs(scenario) && report.violations.is_empty() {
        Some(Unproved::Programs)
    } else if has_chaos(report) && has_only_outages(report) {
        Some(Unproved::Chaos)
    } else {
        None
    }
}

fn has_programs(scenario: &Scenario) -> bool {
    scenario.programs().next().is_some()
}

/// Outages are what `chaos` is meant to cause, so only those that break something are worth reruns.
fn has_chaos(report: &RunReport) -> bool {
    !report.schedule.is_empty()
}

fn has_only_outages(report: &RunReport) -> bool {
    report.verdict == Verdict::Pass && report.violations.is_empty()
}

/// Returns the reason why a finding that the default report shows lacks a part of its proof, or its fix.
fn rerun(
    scenario: &Scenario,
    setup: &Setup,
    outcome: &mut Outcome,
    effort: Effort,
) -> Result<Option<Unproved>, RunError> {
    let original = outcome.report.clone();
    let budget = match effort {
        Effort::Unlimited => Budget::UNLIMITED,
        _ if has_programs(scenario) => Budget::for_programs(original.events),
        _ if has_only_outages(&original) => Budget::for_outages(),
        _ => Budget::for_findings(original.events),
    };
    let ending = outcome.steps.ending;
    let mut investigation = Investigation {
        trials: Trials::new(scenario, setup, &original, outcome.steps.clone(), budget),
        original: &original,
        found: &outcome.findings,
        failure: outcome.failure.as_ref().filter(|failure| is_repeatable(failure, ending)),
        makes_experiments: effort == Effort::Unlimited || !has_programs(scenario),
        report: &mut outcome.report,
    };

    let questions = investigation.shown_questions();
    investigation.explain(&questions, outcome.origin)?;
    investigation.answer_all(&questions);
    let unproved = investigation.shortcoming(&questions);
    investigation.answer_all(&investigation.consequences());

    let wants_other_outages = match effort {
        Effort::Brief => false,
        Effort::Budgeted => investigation.makes_experiments && !has_chaos(&original),
        Effort::Unlimited => true,
    };
    if wants_other_outages {
        investigation.answer_all(&investigation.other_outages(&questions));
    }
    investigation.prove_remaining_outages();

    Ok(unproved.map(|reason| if setup.is_stopped() { Unproved::Interrupted } else { reason }))
}

/// Returns true if an experiment makes the check that has failed.
fn is_repeatable(failure: &RunFailure, ending: Ending) -> bool {
    matches!(
        (failure, ending),
        (RunFailure::Expectation(_), Ending::FailedStep | Ending::FinalExpectation(_))
            | (RunFailure::Liveness(_), Ending::Finish)
    )
}

/// What the reruns for one finding are about.
#[derive(Clone, Debug)]
struct Question {
    subject: Subject,
    /// The violations of the invariants that the subject breaks. They have its proof and its remedy.
    invariants: Vec<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Subject {
    /// An unmet expectation, or a cluster that did not recover.
    Failure,
    /// The first is proved, and a fix must prevent all, such as the losses of several partitions.
    Violations(Vec<usize>),
    Outage(usize),
}

impl Question {
    fn about(subject: Subject) -> Question {
        Question { subject, invariants: Vec::new() }
    }

    /// Returns `None` for a problem that no rerun repeats.
    fn of(finding: &Finding, report: &RunReport) -> Option<Question> {
        if let Some(problem) = finding.problem {
            // Only the first has ended the run.
            return (problem == 0).then(|| Question::about(Subject::Failure));
        }
        if let Some(outage) = finding.outages.first() {
            return Some(Question {
                subject: Subject::Outage(*outage),
                invariants: finding.violations.clone(),
            });
        }

        // What other checkers see of the same event is a consequence of the most direct violation.
        let main = &report.violations[*finding.violations.first()?];
        let all = finding.violations.iter().copied();
        let (alike, mut others): (Vec<_>, Vec<_>) =
            all.partition(|it| report.violations[*it].name == main.name);
        others.retain(|index| report.violations[*index].invariant().is_some());
        Some(Question { subject: Subject::Violations(alike), invariants: others })
    }
}

struct Investigation<'a> {
    trials: Trials<'a>,
    /// The report before any rerun.
    original: &'a RunReport,
    /// In the order of the report's violations.
    found: &'a [checkers::suite::Finding],
    /// `None` unless experiments can repeat it.
    failure: Option<&'a RunFailure>,
    /// False if the budget is too small for proofs, and goes only to remedies.
    makes_experiments: bool,
    report: &'a mut RunReport,
}

impl Investigation<'_> {
    /// Returns a question for each finding that the default report shows in full. Of the outages that broke nothing,
    /// it shows at most one, which comes last.
    fn shown_questions(&self) -> Vec<Question> {
        let findings = self.original.findings();
        let outage = account::leading_outage(&findings)
            .filter(|_| self.makes_experiments && !has_chaos(self.original));
        let shown = findings.iter().filter(|finding| finding.severity != Severity::Outage).chain(outage);
        shown.filter_map(|finding| Question::of(finding, self.original)).collect()
    }

    /// Returns a question for each further violation of a finding. They mostly share the reruns of the first one, and a
    /// change is their fix only if it prevents that one too.
    fn consequences(&self) -> Vec<Question> {
        let mut questions = Vec::new();
        for finding in self.original.findings() {
            let Some((main, others)) = finding.violations.split_first() else { continue };
            let others =
                others.iter().filter(|index| self.original.violations[**index].invariant().is_none());
            questions.extend(others.map(|index| Question::about(Subject::Violations(vec![*index, *main]))));
        }
        questions
    }

    /// Returns a question for the worst outage of each further cause.
    fn other_outages(&self, asked: &[Question]) -> Vec<Question> {
        let outages = &self.original.outages;
        let groups = account::outage::grouped(outages);
        let worst = groups.iter().filter_map(|group| outages.element_offset(group[0])).map(Subject::Outage);
        worst.filter(|it| asked.iter().all(|known| known.subject != *it)).map(Question::about).collect()
    }

    /// Adds the explanations of violations, first those that the questions are about.
    fn explain(&mut self, questions: &[Question], origin: world::SimTime) -> Result<(), RunError> {
        let mut order = Vec::new();
        let mut of_outages = Vec::new();
        for question in questions {
            match &question.subject {
                Subject::Violations(all) => order.push(all[0]),
                Subject::Outage(_) => of_outages.extend(&question.invariants),
                Subject::Failure => {}
            }
        }
        let is_other = |index: &usize| !order.contains(index) && !of_outages.contains(index);
        let others: Vec<usize> = (0..self.found.len()).filter(is_other).collect();
        order.extend(others);

        explain::explain(&mut self.trials, self.found, &order, origin, self.report)
    }

    fn answer_all(&mut self, questions: &[Question]) {
        for portion in [Portion::Share, Portion::Rest] {
            for question in questions {
                if self.proof_of(question).is_none() {
                    self.trials.release(portion);
                    self.prove(question, Depth::Cause);
                }
                if !self.has_fix(question) {
                    self.trials.release(portion);
                    self.try_remedies(question);
                }
            }
        }

        // No rerun is made twice, so this costs only what it adds.
        for question in questions {
            self.trials.release(Portion::Rest);
            self.prove(question, Depth::Full);
            self.try_remedies(question);
        }
    }

    /// Proves the outages that still have no proof. With a budget, this only reuses the experiments that have been
    /// made. Without one, each outage gets a full proof.
    fn prove_remaining_outages(&mut self) {
        self.trials.release(Portion::Nothing);
        for index in 0..self.report.outages.len() {
            if self.report.outages[index].proof.is_none() {
                self.prove(&Question::about(Subject::Outage(index)), Depth::Full);
            }
        }
    }

    fn prove(&mut self, question: &Question, depth: Depth) {
        if !self.makes_experiments {
            return;
        }
        let invariants = self.violations(&question.invariants);
        let symptom = match (&question.subject, self.failure) {
            (Subject::Outage(index), _) => Symptom::Outage(&self.original.outages[*index], &invariants),
            (Subject::Violations(all), _) => {
                Symptom::Finding(&self.report.violations[all[0]], &self.found[all[0]])
            }
            (Subject::Failure, Some(failure)) => Symptom::Failure(failure),
            (Subject::Failure, None) => return,
        };
        // The clues include earlier proofs.
        let Some(proof) = proof::prove(&mut self.trials, symptom, self.report, depth) else { return };

        for index in &question.invariants {
            self.report.violations[*index].proof = Some(proof.clone());
        }
        match &question.subject {
            Subject::Failure => self.report.proof = Some(proof),
            Subject::Violations(all) => self.report.violations[all[0]].proof = Some(proof),
            Subject::Outage(index) => self.report.outages[*index].proof = Some(proof),
        }
    }

    fn try_remedies(&mut self, question: &Question) {
        let invariants = self.violations(&question.invariants);
        let (remedy, owner) = match &question.subject {
            Subject::Failure => return,
            Subject::Violations(all) if explain::is_of_program(&self.found[all[0]]) => return,
            Subject::Violations(_) if self.has_fix(question) => return,
            Subject::Violations(all) => {
                let prevented = [self.violations(all), invariants].concat();
                (explain::remedy(&mut self.trials, &self.found[all[0]], &prevented), Some(&all[0]))
            }
            Subject::Outage(index) => {
                outage_trials::try_remedies(&mut self.trials, &mut self.report.outages[*index], &invariants);
                (self.report.outages[*index].remedy().cloned(), None)
            }
        };

        let Some(remedy) = remedy else { return };
        for index in question.invariants.iter().chain(owner) {
            self.report.violations[*index].analysis.get_or_insert_default().remedy = Some(remedy.clone());
        }
    }

    fn violations(&self, indexes: &[usize]) -> Vec<ViolationReport> {
        indexes.iter().map(|index| self.report.violations[*index].clone()).collect()
    }

    fn proof_of(&self, question: &Question) -> Option<&Proof> {
        match &question.subject {
            Subject::Failure => self.report.proof.as_ref(),
            Subject::Violations(all) => self.report.violations[all[0]].proof.as_ref(),
            Subject::Outage(index) => self.report.outages[*index].proof.as_ref(),
        }
    }

    fn has_fix(&self, question: &Question) -> bool {
        match &question.subject {
            Subject::Failure => false,
            Subject::Violations(all) => {
                self.report.violations[all[0]].analysis.as_ref().is_some_and(|it| it.remedy.is_some())
            }
            Subject::Outage(index) => self.report.outages[*index].remedy().is_some(),
        }
    }

    /// Returns the reason why the answer to a question is incomplete.
    fn shortcoming(&self, questions: &[Question]) -> Option<Unproved> {
        let has_failed = matches!(self.report.verdict, Verdict::Expectation | Verdict::Liveness);
        let is_provable = |question: &&Question| question.subject != Subject::Failure || has_failed;
        let is_proved = |question: &Question| {
            self.proof_of(question).is_some_and(|proof| proof.conclusion().untested.is_empty())
        };
        let are_proved = questions.iter().filter(is_provable).all(is_proved);
        let lacks_fix = |question: &Question| question.subject != Subject::Failure && !self.has_fix(question);

        if !self.makes_experiments {
            Some(Unproved::Programs)
        } else if has_failed && self.failure.is_none() {
            Some(Unproved::OtherCheck)
        } else if self.trials.has_lacked_budget() && (!are_proved || questions.iter().any(lacks_fix)) {
            Some(Unproved::Budget)
        } else {
            (!are_proved).then_some(Unproved::Inconclusive)
        }
    }
}
