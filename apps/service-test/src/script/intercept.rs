//! Writes the intercept with which a fault waits for its requests.

use scenario::Duration;
use scenario::fault::{AfterDrop, Hosts, InterceptRule, Party, RequestAction, Times, When};

use super::writer::{COMMIT_WAIT, FaultWriter, NOTICE, REQUEST_WAIT, api_names};
use crate::faults::fault::{Extent, ServiceFault};
use crate::faults::outcome::Outcome;
use crate::faults::target::Target;

/// Bounds the cost of a lasting fault for a client that retries without a pause.
const MAX_HITS: u64 = 200;
/// Longer than a consumer's session.
pub const PAUSE: Duration = Duration::from_secs(50);
/// Long enough for later transactions to overtake a commit, and for a relay to poll meanwhile.
pub const LATENESS: Duration = Duration::from_secs(2);

impl FaultWriter<'_> {
    /// Starts the intercept of a fault, and returns the position of that step. The fault of a process has none.
    pub fn arm(&mut self, fault: &ServiceFault, name: &str) -> Option<usize> {
        if !fault.target.is_request() {
            return None;
        }

        // A program without input that ends at its first write would leave nothing to check.
        let spares_first = !self.setup.options.has_input()
            && matches!(fault.target, Target::Writes(_))
            && !fault.outcome.errors().is_empty();
        let skip = u64::from(fault.skip).max(spares_first.into());
        let after_drop = match fault.outcome {
            Outcome::Silence => AfterDrop::Silence,
            Outcome::Unanswered => AfterDrop::LastingSilence,
            _ => AfterDrop::Close,
        };

        let next = self.next_request(&fault.target, action(fault));
        self.intercept(name, InterceptRule { skip, times: times(fault), after_drop, ..next });
        Some(self.steps.len() - 1)
    }

    /// Returns a rule for the next of a target's requests.
    pub fn next_request(&self, target: &Target, action: RequestAction) -> InterceptRule {
        let from = match target {
            Target::InputWrites => {
                Hosts::one_or_list(self.setup.feeds(false).into_iter().map(|feed| feed.name))
            }
            _ => Hosts::one_or_list(self.setup.senders_of(target)),
        };
        let to = if *target == Target::Served { Some(&self.setup.options.name) } else { target.receiver() };

        InterceptRule {
            to: to.map(Hosts::from),
            topic: target.topic().cloned(),
            group: target.group().cloned(),
            ..InterceptRule::next_of(api_names(&self.setup.apis_of(target)), from, action)
        }
    }

    /// Returns the longest wait for a fault's first hit, which comes after the skipped calls.
    pub fn wait_for_hit(&self, fault: &ServiceFault) -> f64 {
        let usual = match fault.target {
            Target::Point(_) => 0.0,
            Target::Writes(_) if self.setup.options.consumes() => REQUEST_WAIT,
            Target::Heartbeats(_) => REQUEST_WAIT,
            Target::InputWrites => 1.0 + 1.0 / self.setup.input_rate(),
            // This includes a producer's start, or the interval of a relay.
            _ => COMMIT_WAIT,
        };
        let interval = self.patience(&self.setup.apis_of(&fault.target), 0.0);
        fault.wait.max(usual).max(interval * f64::from(1 + fault.skip.min(2)))
    }
}

fn times(fault: &ServiceFault) -> Times {
    match fault.extent {
        // These hold all writes until the next step.
        _ if matches!(fault.outcome, Outcome::LeaderLoss | Outcome::FailsInFlight) => Times::Always,
        Extent::Times(times) => Times::Count(times.max(1).into()),
        _ if !fault.outcome.can_repeat() => Times::Count(1),
        // A database's request has no retry that an intercept could recognise.
        Extent::UntilCommitted if fault.target.route().is_some() => Times::Count(1),
        Extent::UntilCommitted => Times::Retries,
        _ if fault.point().is_some() || fault.outcome.sqlstate().is_some() => Times::Count(MAX_HITS),
        _ => Times::Always,
    }
}

fn action(fault: &ServiceFault) -> RequestAction {
    use Outcome::*;
    use Party::{Receiver, Sender};
    let is_served = fault.target == Target::Served;
    match fault.outcome {
        Silence | Unanswered | LostRequest => RequestAction::DropRequest,
        LostResponse => RequestAction::DropResponse,
        Delay => RequestAction::Delay(Duration::from_millis(1500)),
        Overtaken => RequestAction::Delay(LATENESS),
        SlowResponse => RequestAction::DelayResponse(LATENESS),
        Timeout => RequestAction::HoldResponse,
        Held | LeaderLoss | FailsInFlight => RequestAction::Hold,
        Error(_) | PartitionUnavailable | Rebalancing | OutdatedMember => {
            RequestAction::Error(fault.outcome.errors())
        }
        Unavailable | TooManyRequests | ServerError | BadGateway => {
            RequestAction::Status(fault.outcome.status().expect("these outcomes are statuses"))
        }
        Deadlock | SerializationFailure => {
            RequestAction::SqlState(fault.outcome.sqlstate().expect("these outcomes are errors of SQL"))
        }
        KillAfter if is_served => RequestAction::Kill(Receiver, When::Answered),
        Pause if is_served => RequestAction::Pause(Receiver, When::Answered, PAUSE),
        KillBefore => RequestAction::Kill(Sender, When::Before),
        KillAfter => RequestAction::Kill(Sender, When::After),
        Stop => RequestAction::Stop(Sender, When::Before),
        Pause => RequestAction::Pause(Sender, When::Before, PAUSE),
        BrokerKillBefore | BrokerDown | DatabaseKillBefore => RequestAction::Kill(Receiver, When::Before),
        BrokerKillAfter | DatabaseKillAfter => RequestAction::Kill(Receiver, When::After),
        // The intercept only finds the broker.
        Crash | Restart | Frozen | PowerLoss | Isolated | UnknownHost => NOTICE,
        Down | Unreachable | LateJoin | SecondInstance | Replacement | Backlog | AbortedTransactions
        | OffsetGaps | Tombstone => {
            unreachable!("the table has no row with {:?} at a request", fault.outcome)
        }
    }
}
