//! The step `expect`: an expectation is looked at now, until it holds, or for as long as it must.

use super::evaluate::{self, View};
use super::play::{Player, Stop};
use super::view::Look;
use crate::scenario::{Expect, ExpectField, Step, Subject, Want, Who};
use crate::world::{SimTime, Stage, World};
use reports::StepReport;

/// What can be told only from whole logs is looked at again after this much time, in nanoseconds, if nothing that
/// matters happened before.
const READ_AGAIN: u64 = 100_000_000;
/// And after so much more for each so many records.
const MANY: u64 = 10_000;
/// Who waited for less than this, in nanoseconds, did not wait.
const AT_ONCE: u64 = 50_000_000;

impl Player {
    pub(super) fn expect(
        &mut self,
        stage: &mut Stage,
        step: &Step,
        expect: &Expect,
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        let (asked, begun) = (expectation_text(expect), stage.world().now());
        // What a reference stands for is settled when the step begins.
        let names_of = |who: &Who| self.names_of(stage.world(), who);
        let expect = self.settled(names_of, expect).map_err(Stop::Expectation)?;
        let mut eye = Eye::on(&expect);
        let held = match expect.within {
            Some(within) => {
                eye.until = stage.world().now().0 + within.0;
                self.watch(stage, within.0, eye.clock(), |player, world| eye.holds(player, world))?
            }
            // Everything due at this instant comes first.
            None => {
                self.pass(stage, 0)?;
                eye.holds(self, stage.world())
            }
        };
        let waited = stage.world().now().since(begun);
        let held = match (held, expect.holds_for) {
            (true, Some(span)) => {
                eye.until = stage.world().now().0 + span.0;
                !self.watch(stage, span.0, eye.clock(), |player, world| !eye.holds(player, world))?
            }
            (held, _) => held,
        };
        report.detail = match &eye.found {
            Ok(text) | Err(text) => text.clone(),
        };
        if held {
            let seen = asked.trim_start_matches("expect ");
            let after = match waited.0 {
                ..AT_ONCE => String::new(),
                nanos => format!(" after {:.1} s", nanos as f64 / 1e9),
            };
            self.tell_step(stage, step, format!("as expected{after}: {seen}"));
            return Ok(());
        }
        let within = expect.within.map_or(String::new(), |w| format!(" within {w}"));
        Err(Stop::Expectation(not_met(&expect, &within, &eye.found.err().unwrap_or_default())))
    }

    /// The same expectation with every reference replaced by what it stands for now.
    pub fn settled(
        &self,
        names_of: impl Fn(&Who) -> Result<Vec<String>, String>,
        expect: &Expect,
    ) -> Result<Expect, String> {
        let settle = |who: &Who| -> Result<Vec<Who>, String> {
            match who {
                Who::Name(n) if !self.kept.contains_key(n) => Ok(vec![who.clone()]),
                who => Ok(names_of(who)?.into_iter().map(Who::Name).collect()),
            }
        };
        fn want(w: &Want, settle: &dyn Fn(&Who) -> Result<Vec<Who>, String>) -> Result<Want, String> {
            let all = |list: &[Who]| -> Result<Vec<Who>, String> {
                let lists: Result<Vec<_>, String> = list.iter().map(settle).collect();
                Ok(lists?.into_iter().flatten().collect())
            };
            Ok(match w {
                Want::Id(who) => match settle(who)?.as_slice() {
                    [one] => Want::Id(one.clone()),
                    many => Want::AnyOf(many.to_vec()),
                },
                Want::AnyOf(list) => Want::AnyOf(all(list)?),
                Want::Set(list) => Want::Set(all(list)?),
                Want::Ordered(list) => Want::Ordered(all(list)?),
                Want::HasLacks(has, lacks) => Want::HasLacks(all(has)?, all(lacks)?),
                Want::Not(inner) => Want::Not(Box::new(want(inner, settle)?)),
                other => other.clone(),
            })
        }
        let mut settled = expect.clone();
        if let crate::scenario::Subject::Node(who) = &expect.on
            && let [one] = settle(who)?.as_slice()
        {
            settled.on = crate::scenario::Subject::Node(one.clone());
        }
        for (_, w) in &mut settled.fields {
            *w = want(w, &settle)?;
        }
        Ok(settled)
    }
}

/// What was expected, and what was found instead.
pub fn not_met(expect: &Expect, within: &str, found: &str) -> String {
    let expected = expectation_text(expect);
    format!("expected {}{within}; found {found}", expected.trim_start_matches("expect "))
}

/// What can make an expectation hold, or hold no more, without an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Clock {
    /// Nothing.
    Events,
    /// A record's processing ends.
    Processing,
    /// A window moves on.
    Windows,
}

/// Looks at an expectation again and again.
struct Eye<'a> {
    expect: &'a Expect,
    /// The part that can be told at a glance, if another part cannot.
    glance: Option<Expect>,
    /// Whether whole logs have to be read.
    reads: bool,
    /// Whether the result depends on the committed states of partitions alone.
    metadata_only: bool,
    /// The version of those states for which `found` was computed.
    version: Option<u64>,
    found: Result<String, String>,
    /// What whole logs told last: with how many changes, when, and until when that is enough.
    told: Option<((u64, usize), u64, u64)>,
    /// The last instant at which it is looked at.
    until: u64,
}

impl<'a> Eye<'a> {
    fn on(expect: &'a Expect) -> Eye<'a> {
        let (slow, quick): (Vec<_>, Vec<_>) =
            expect.fields.iter().cloned().partition(|(field, _)| field.needs_logs());
        Eye {
            expect,
            glance: (!quick.is_empty()).then(|| Expect { fields: quick, ..expect.clone() }),
            reads: !slow.is_empty() || matches!(expect.on, Subject::Violation(_)),
            metadata_only: matches!(expect.on, Subject::Topic(_) | Subject::Partition(..))
                && expect.fields.iter().all(|(field, _)| field.is_metadata()),
            version: None,
            found: Err(String::new()),
            told: None,
            until: 0,
        }
    }

    fn clock(&self) -> Clock {
        if self.expect.any(ExpectField::is_windowed) {
            Clock::Windows
        } else if self.expect.any(ExpectField::counts_processing) {
            Clock::Processing
        } else {
            Clock::Events
        }
    }

    fn holds(&mut self, player: &Player, world: &World) -> bool {
        let version = player.observer.cluster.partitions_version;
        if self.metadata_only && self.version.replace(version) == Some(version) {
            return self.found.is_ok();
        }
        if !self.reads {
            self.found = evaluate::holds(self.expect, &Look { player, world });
        } else if let Some(found) = self.at_a_glance(player, world) {
            (self.found, self.told) = (found, None);
        } else if self.is_news(player, world) {
            let player = &player.judged(world);
            self.found = evaluate::holds(self.expect, &Look { player, world });
        }
        self.found.is_ok()
    }

    /// What decides without a look into logs: a part that does not hold, or a violation that was found already.
    fn at_a_glance(&self, player: &Player, world: &World) -> Option<Result<String, String>> {
        let look = Look { player, world };
        if let Subject::Violation(want) = &self.expect.on {
            let found = evaluate::holds(self.expect, &look);
            return (found.is_ok() != matches!(want, Want::Not(_))).then_some(found);
        }
        evaluate::holds(self.glance.as_ref()?, &look).err().map(Err)
    }

    /// Whether logs may tell something else than they did last. Acknowledged records are lost when a partition gets
    /// another leader.
    fn is_news(&mut self, player: &Player, world: &World) -> bool {
        let (now, observer) = (world.now().0, &player.observer);
        let changes = (observer.cluster.partition_changes, observer.judge.findings.len());
        let old = self.told.is_none_or(|(known, at, enough)| {
            known != changes || now >= enough || now >= self.until && now > at
        });
        if old {
            let look = Look { player, world };
            let ends =
                observer.cluster.partitions.keys().filter_map(|(topic, at)| look.leader_log(topic, *at));
            let records: i64 = ends.map(|(end, _)| end).sum();
            let pause = READ_AGAIN * (1 + records.unsigned_abs() / MANY);
            self.told = Some((changes, now, now + pause));
        }
        old
    }
}

/// The next instant after `now` at which something may hold by itself.
pub(super) fn next_look(clock: Clock, player: &Player, now: SimTime) -> Option<SimTime> {
    let done = player.observer.clients.processing.due().filter(|due| *due > now.0);
    match clock {
        Clock::Events => None,
        Clock::Processing => done.map(SimTime),
        Clock::Windows => Some(SimTime((now.0 / super::play::GLANCE + 1) * super::play::GLANCE)),
    }
}

/// An expectation in words.
pub fn expectation_text(expect: &Expect) -> String {
    format!("expect {expect}")
}
