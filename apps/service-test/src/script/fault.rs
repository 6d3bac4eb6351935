//! Writes the steps of any fault, in phases that can interleave with those of another: it is armed, strikes, lasts and ends.

use scenario::Duration;
use scenario::condition::Reaction;
use scenario::fault::{Action, Fault, Hosts, InterceptRule, Lookups, RequestAction, Times, Until};
use wire::{ApiKey, ErrorCode};
use world::disk::Unsynced;
use world::intercept::Api;

use super::input::Instance;
use super::intercept::{LATENESS, PAUSE};
use super::writer::{COMMITS, FAILOVER, FaultWriter, GRACE, REQUEST_WAIT, duration};
use crate::faults::ServiceFaultKind;
use crate::faults::fault::{Ending, Extent, ServiceFault};
use crate::faults::outcome::Outcome;
use crate::faults::target::Target;
use crate::options::names::{BACKLOG, BROKERS, numbered};

/// The time for which input goes on in a long outage, in seconds. More would only lengthen the backlog after it.
const LONG_OUTAGE_INPUT: f64 = 3.0;
/// The longest hold of one result in seconds, unless the program commits more rarely. It ends before the usual timeouts,
/// so that the kill meets a program that is still retrying.
const LONGEST_HOLD: f64 = 25.0;
/// The time for a relay to mark a held result as sent.
const RELAY_TIME: Duration = Duration::from_secs(7);
/// The longest time in which a batch gathers, in seconds. Heartbeats may wait behind the held fetches.
const LONGEST_GATHERING: f64 = 5.0;
/// A commit counts as early once its result has been missing for a second.
const PROBE_SECONDS: f64 = 2.0;
/// The time in which all brokers reconnect, and learn that they are fenced.
const ALL_FENCED: Duration = Duration::from_secs(5);

const HEARTBEATS: &str = "heartbeats";
const REBALANCE: &str = "rebalance";
const GATHERING: &str = "gathering";

impl FaultWriter<'_> {
    /// Arms a fault and lets it strike. Returns the position of its intercept.
    pub fn begin(&mut self, fault: &ServiceFault, name: &str) -> Option<usize> {
        if !fault.target.is_request() || fault.target.route().is_some() && !self.meets_start {
            self.await_first_write();
        }
        if let Target::Dependency(dependency) = &fault.target
            && let Some(api) = self.rare_request_to(dependency)
        {
            // The outage could fall between two requests, so it begins with the next one.
            let hold = InterceptRule::next(api.name(), self.workers(), RequestAction::Hold);
            self.intercept(name, InterceptRule { to: Some(dependency.into()), ..hold });
            self.await_hit(name, self.patience(&[api], self.setup.within()));
            self.disturb(fault, name);
            self.release(name);
            return None;
        }
        if fault.in_batch {
            self.gather_batch();
        }
        if fault.extent == Extent::UntilGivenUp {
            return self.begin_long_outage(fault, name);
        }

        let trigger = self.arm(fault, name);
        self.strike(fault, name);
        trigger
    }

    /// Returns the kind of request with which the service uses a dependency, if seconds pass between two of them.
    fn rare_request_to(&self, dependency: &String) -> Option<Api> {
        let observed = &self.setup.observed;
        let is_used = |api: &Api| {
            observed.calls.iter().any(|it| it.api == *api && it.receiver.as_ref() == Some(dependency))
        };
        let api = [Api::SqlWrite, Api::TcpWrite].into_iter().find(is_used)?;
        (self.patience(&[api], 0.0) > REQUEST_WAIT || !observed.rhythm.has_any(&[api])).then_some(api)
    }

    fn begin_long_outage(&mut self, fault: &ServiceFault, name: &str) -> Option<usize> {
        // The first input of the outage comes alone. A program that retries each input of a batch for minutes would
        // exceed `max.poll.interval.ms`, and so could not commit the inputs that it has dropped.
        let interval = 1.0 / self.setup.input_rate();
        self.hold_input();
        let trigger = self.arm(fault, name);
        self.disturb(fault, name);
        self.resume_input();
        self.wait(duration(interval));
        self.hold_input();

        self.resume_input();
        self.await_first_hit(fault, name);
        self.wait(duration(LONG_OUTAGE_INPUT.max(2.0 * interval)));
        self.hold_input();
        trigger
    }

    /// Holds the program's fetches until each key has two more inputs.
    fn gather_batch(&mut self) {
        let hold = self.own_request(&self.fetches(), RequestAction::Hold);
        self.intercept(GATHERING, InterceptRule { times: Times::Always, ..hold });
        self.wait(duration(LONGEST_GATHERING.min(2.0 * self.time_for_all_keys())));
        self.release(GATHERING);
    }

    pub fn strike(&mut self, fault: &ServiceFault, name: &str) {
        self.await_first_hit(fault, name);
        self.disturb(fault, name);
    }

    fn await_first_hit(&mut self, fault: &ServiceFault, name: &str) {
        if fault.target.is_request() {
            self.await_hit(name, self.wait_for_hit(fault));
        }
    }

    /// Writes the part of an outcome that no intercept brings about.
    fn disturb(&mut self, fault: &ServiceFault, name: &str) {
        let victim = self.victim(&fault.target, name);
        match fault.outcome {
            Outcome::Crash
            | Outcome::Frozen
            | Outcome::PowerLoss
            | Outcome::Unreachable
            | Outcome::Isolated => {
                self.inject(&self.host_fault(fault.outcome, victim));
            }
            // The stop cancels the restart that would follow the kill.
            Outcome::Down => {
                self.inject(&Fault::Kill(victim.clone()));
                self.inject(&self.host_fault(fault.outcome, victim));
            }
            Outcome::UnknownHost => {
                self.inject(&self.host_fault(fault.outcome, victim.clone()));
                // Only a new connection needs a name.
                self.push(Action::Reset([self.workers(), victim]));
            }
            Outcome::Restart => self.restart(&fault.target, victim),
            Outcome::LeaderLoss => self.lose_leader(name, victim),
            Outcome::FailsInFlight => self.fail_in_flight(fault, name),
            Outcome::LateJoin => self.join_late(),
            _ if fault.kind == ServiceFaultKind::Backlog => {
                for index in 0..self.setup.options.from.len() {
                    self.push(Action::Start(numbered(BACKLOG, index).into()));
                }
            }
            Outcome::SecondInstance => self.second_instance(Instance::Second),
            Outcome::Replacement => self.second_instance(Instance::First),
            Outcome::OffsetGaps => self.offset_gaps(),
            Outcome::Tombstone => self.tombstone(),
            _ => {}
        }
    }

    /// Returns the fault that an outcome is for a node or a dependency.
    fn host_fault(&self, outcome: Outcome, victim: Hosts) -> Fault {
        let workers = self.setup.options.workers().map(Hosts::from);
        match outcome {
            Outcome::Crash => Fault::Kill(victim),
            Outcome::Down => Fault::Stop { processes: victim, waits: true },
            Outcome::Frozen => Fault::Pause(victim),
            // Unlike a kill, this leaves the program's connections open.
            Outcome::PowerLoss => Fault::PowerOff(victim, Unsynced::Kept),
            Outcome::Isolated => Fault::Cut([victim, Hosts::list(["brokers", "controllers"])]),
            Outcome::Unreachable => {
                let clients = Hosts::one_or_list(workers.filter(|worker| *worker != victim));
                Fault::Cut([clients, victim])
            }
            Outcome::UnknownHost => Fault::UnknownHost(Lookups {
                at: Some(Hosts::list(workers)),
                of: Some(Hosts::list([victim])),
            }),
            _ => unreachable!("{outcome:?} is not the fault of one host"),
        }
    }

    /// Lets a fault last for its extent.
    pub fn last(&mut self, fault: &ServiceFault, name: &str) {
        match (fault.outcome, fault.extent) {
            (Outcome::FailsInFlight, _) => {}
            (_, Extent::Seconds(seconds)) => self.wait(Duration::from_secs(seconds.into())),
            (_, Extent::BetweenMs(shortest, longest)) => self.wait_between(shortest.into(), longest.into()),
            (_, Extent::UntilCommitted) => self.await_early_commit(),
            (_, Extent::UntilGivenUp) => self.await_giving_up(fault.ending),
            (_, Extent::Times(times @ 2..)) => {
                self.await_hits(name, times.into(), self.patience(&fault.target.apis(), REQUEST_WAIT));
            }
            (Outcome::Delay | Outcome::Overtaken, _) => self.wait(LATENESS),
            (Outcome::Rebalancing, _) => self.wait(Duration::from_secs(3)),
            (Outcome::Pause, _) => self.wait(PAUSE),
            _ => {}
        }
    }

    fn await_early_commit(&mut self) {
        // A service that stores its work elsewhere first, as in an outbox, is right to commit at once.
        if !self.setup.options.dependencies.all.is_empty() {
            self.wait(RELAY_TIME);
        }
        self.await_reaction(
            &[Reaction::CommitsEarly, Reaction::Exits],
            self.patience(&COMMITS, LONGEST_HOLD),
        );
    }

    fn await_giving_up(&mut self, ending: Ending) {
        self.hold_input();
        // The second exit is that of a process which has started during the outage. Further ones would only cost time.
        let exits = if ending == Ending::None { Reaction::ExitsTwice } else { Reaction::Exits };
        self.await_reaction(&[exits, Reaction::Finishes], self.longest_outage);
    }

    fn await_reaction(&mut self, reactions: &[Reaction], within: f64) {
        let reacts = Until::Reacts { client: self.setup.options.name.clone(), reactions: reactions.to_vec() };
        self.push(Action::Await(reacts, duration(within.min(self.longest_outage).ceil())));
    }

    /// Lets the ending meet the program, ends the fault, and restores what it has stopped.
    pub fn end(&mut self, fault: &ServiceFault, name: &str) {
        // A program without input would do its work again after a restart.
        let may_restart = self.setup.options.has_input();
        let mut stopped = None;
        match fault.ending {
            Ending::Kill => {
                let instance = self.affected_instance(fault, name);
                if may_restart {
                    self.inject(&Fault::Kill(instance));
                }
            }
            Ending::Stop => {
                let instance = self.affected_instance(fault, name);
                self.terminate(instance.clone());
                self.wait(Duration::from_secs(2));
                stopped = Some(instance);
            }
            Ending::Rebalance => {
                let rebalance = self.setup.rebalance();
                self.begin(&rebalance, REBALANCE);
                self.last(&rebalance, REBALANCE);
                self.release(REBALANCE);
            }
            Ending::DeferredKill => {
                self.early_commit_probe = Some(self.steps.len());
                self.await_reaction(&[Reaction::CommitsEarly], PROBE_SECONDS);
            }
            Ending::None => {}
        }

        if fault.target.is_request() && !matches!(fault.outcome, Outcome::LeaderLoss | Outcome::FailsInFlight)
        {
            self.release(name);
        }
        self.resume_input();
        self.restore(fault, name);
        if self.may_kill_worker(fault) {
            self.await_dependency();
        }
        if let Some(instance) = stopped.filter(|_| may_restart) {
            self.start_after_grace(instance);
        }
    }

    fn restore(&mut self, fault: &ServiceFault, name: &str) {
        use Outcome::*;
        let victim = self.victim(&fault.target, name);
        match (fault.outcome, &fault.target) {
            // A dependency restarts by itself, and the others have been started already.
            (Crash, Target::Dependency(_)) | (Restart, Target::Program | Target::Brokers) => {}
            (Crash | Restart | PowerLoss, Target::Controller) => self.push(Action::Start(victim)),
            (Crash | Restart | PowerLoss | LeaderLoss, _) => self.start_broker("brokers"),
            (BrokerKillBefore | BrokerKillAfter, _) => {
                self.wait(FAILOVER);
                self.start_broker("brokers");
            }
            (Down, _) => {
                self.push(self.host_fault(Down, victim).repair());
                self.await_dependency();
            }
            (DatabaseKillBefore | DatabaseKillAfter, _) => self.await_dependency(),
            (KillBefore | KillAfter, _) if self.may_hit_worker(fault) => self.await_dependency(),
            (Stop, Target::Point(point)) => {
                // If no instance has got the signal, none is killed without a grace period either.
                self.wait(GRACE);
                self.terminate(&point.from);
                self.start_after_grace(Hosts::from(&point.from));
            }
            (Frozen, Target::Dependency(_)) | (Unreachable | UnknownHost, _) => {
                self.push(self.host_fault(fault.outcome, victim).repair())
            }
            (Isolated, Target::Controller) => self.reconnect_controller(victim),
            (Frozen | Isolated, _) => {
                self.push(self.host_fault(fault.outcome, victim).repair());
                self.await_brokers_in_sync();
            }
            _ => {}
        }
    }

    /// The controller has fenced all brokers. If they learn of that before their next heartbeat arrives, their Metadata
    /// lists no broker. That is a race, so the heartbeats are held back.
    fn reconnect_controller(&mut self, controller: Hosts) {
        let hold = InterceptRule::next(ApiKey::BrokerHeartbeat.name(), "brokers", RequestAction::Hold);
        self.intercept(HEARTBEATS, InterceptRule { times: Times::Always, ..hold });
        self.push(self.host_fault(Outcome::Isolated, controller).repair());
        self.wait(ALL_FENCED);
        self.release(HEARTBEATS);
        self.await_brokers_in_sync();
    }

    /// Returns the process that a target is, or that has got the request which its intercept has hit.
    fn victim(&mut self, target: &Target, name: &str) -> Hosts {
        match target {
            Target::Dependency(dependency) => dependency.into(),
            Target::AnyBroker => self.drawn_broker(name).into(),
            Target::Leader(topic) => Hosts::LeaderOf(format!("{topic}-0")),
            Target::Brokers => "brokers".into(),
            Target::Controller => "controllers".into(),
            _ => Hosts::ReceiverOf(name.to_owned()),
        }
    }

    /// Returns the instance whose request a fault has hit, or else any.
    fn affected_instance(&mut self, fault: &ServiceFault, name: &str) -> Hosts {
        let is_one_of_several =
            self.setup.instances > 1 && fault.target.is_request() && !self.may_hit_worker(fault);
        if is_one_of_several || self.may_kill_worker(fault) {
            Hosts::SenderOf(name.to_owned())
        } else {
            self.instance().into()
        }
    }

    /// Returns true if the request can be that of a command which works for the program, such as a relay.
    fn may_hit_worker(&self, fault: &ServiceFault) -> bool {
        fault.target.is_own_request() && self.setup.senders_of(&fault.target) != [&self.setup.options.name]
    }

    /// A held result is lost only if the process that holds it is killed.
    fn may_kill_worker(&self, fault: &ServiceFault) -> bool {
        let holds_result = matches!(fault.extent, Extent::UntilCommitted | Extent::UntilGivenUp);
        fault.ending == Ending::Kill
            && holds_result
            && self.may_hit_worker(fault)
            && !self.setup.skips(ServiceFaultKind::DependencyKill)
    }

    fn restart(&mut self, target: &Target, victim: Hosts) {
        match target {
            Target::Program => {
                let instance = self.instance();
                self.terminate(&instance);
                self.start_after_grace(instance.into());
            }
            Target::Brokers => {
                for broker in BROKERS {
                    self.inject(&Fault::Stop { processes: broker.into(), waits: true });
                    self.start_broker(broker);
                }
            }
            _ => self.inject(&Fault::Stop { processes: victim, waits: true }),
        }
    }

    /// The writes are held until the cut, because the cut also stalls the input.
    fn lose_leader(&mut self, name: &str, leader: Hosts) {
        let cut = Fault::Cut([leader.clone(), "brokers".into()]);
        self.inject(&cut);
        self.release(name);
        self.wait_between(500, 2000);
        self.inject(&Fault::Kill(leader));
        if self.setup.options.is_live {
            // The proxies of real nodes would still deliver the leader's last responses to its followers.
            self.wait(FAILOVER);
        }
        self.push(cut.repair());
    }

    /// The first write on each connection is held, so that others queue up behind it. The next ones of those then fail.
    fn fail_in_flight(&mut self, fault: &ServiceFault, name: &str) {
        const QUEUED: &str = "queued";
        self.wait(Duration::from_secs(2));

        let times = if let Extent::Times(times) = fault.extent { times } else { 1 };
        let error = RequestAction::Error(vec![ErrorCode::NOT_LEADER_OR_FOLLOWER]);
        let next = self.next_request(&fault.target, error);
        self.intercept(QUEUED, InterceptRule { times: Times::Count(times.into()), ..next });
        self.release(name);

        self.await_hit(QUEUED, self.wait_for_hit(fault));
        self.wait(Duration::from_secs(1));
        self.release(QUEUED);
    }

    /// Stops an instance and starts it later. As the first fault of a run, it has not joined by then.
    fn join_late(&mut self) {
        let instance = self.instance();
        self.terminate(&instance);
        self.await_reading();
        self.kill_and_start(instance.into());
    }
}
