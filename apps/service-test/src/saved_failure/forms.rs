//! Migrates a fault that was saved as a name and the number of a form. That number chose a target and a variant.

use crate::faults::ServiceFaultKind;
use crate::faults::fault::ServiceFault;
use crate::faults::table::{Class, Row, rows_of};
use crate::faults::target::Target;
use crate::script::writer::FaultWriter;
use crate::setup::Setup;

/// The number of a database's commits among which the forms took turns.
const COMMITS_IN_TURN: usize = 3;
const REQUESTS_OF_COMMAND: u64 = 6;

/// Returns the faults of the table that a form stands for, or none if the service has no target for it.
pub fn faults(setup: &Setup, kind: ServiceFaultKind, form: usize, stream: (u64, usize)) -> Vec<ServiceFault> {
    use ServiceFaultKind::*;
    let rows: Vec<&Row> = rows_of(kind).filter(|row| setup.allows(row)).collect();
    let at_each_target =
        |row: &Row| Vec::from_iter(targets(setup, row.class).into_iter().map(|it| row.at(it)));
    let Some(first) = rows.first() else { return Vec::new() };

    let round = form / targets(setup, first.class).len().max(1);
    let candidates = match kind {
        DependencyKill => return at_each_target(first),
        LateDbCommit => return at_each_target(first).into_iter().take(1).collect(),
        LongOutage => rows.iter().take(2).flat_map(|row| at_each_target(row)).collect(),
        StubError | SlowStub => at_each_target(rows[round % 2]),
        KillAfterCommit | KillBeforeCommit | LostAck | DbKillInCommit => at_each_target(rows[form % 2]),
        Pause if setup.options.consumes() => at_each_target(rows[form % 2]),
        SlowRetry => at_each_target(rows[form % 3]),
        Rebalance if setup.instances > 1 => at_each_target(rows[form % 2]),
        FailedCommit => at_each_target(rows[form % rows.len()]),
        _ => at_each_target(first),
    };

    let is_command = |name: &String| setup.options.workers().any(|worker| worker == name);
    let skip = |fault: &ServiceFault| match fault.target.route() {
        Some(route) if is_command(&route.to) => drawn_skip(setup, stream),
        Some(_) => (round % COMMITS_IN_TURN) as u32,
        None => 0,
    };
    let chosen = candidates.get(form % candidates.len().max(1));
    chosen.map(|fault| ServiceFault { skip: skip(fault), ..fault.clone() }).into_iter().collect()
}

/// Repeats the draw among a command's requests, which followed the wait for the program.
fn drawn_skip(setup: &Setup, stream: (u64, usize)) -> u32 {
    let mut writer = FaultWriter::of_episode(setup, stream);
    if setup.options.has_input() {
        writer.await_reading();
    }
    writer.rng.below(REQUESTS_OF_COMMAND) as u32
}

/// Forms knew only the topics of results, and no groups.
fn targets(setup: &Setup, class: Class) -> Vec<Target> {
    let mut targets: Vec<Target> = setup.targets(class).iter().map(Target::without_group).collect();
    if class == Class::Writes {
        targets.truncate(setup.result_topics().count().max(1));
    }
    targets
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::tests::setup;

    #[test]
    fn a_form_keeps_its_target_its_outcome_and_its_duration() {
        use ServiceFaultKind::*;
        let setup = setup("--from a --to b --to c --with postgres --with redis --stub mail:81 --instances 2")
            .unwrap();
        for (kind, form, expected) in [
            (KillInOutage, 1, "a write to c gets a retriable error for 7 s, and then the program is killed"),
            (LostAck, 2, "the response to a write to b is lost"),
            (LostAck, 3, "the response to a write to c is lost 2 times"),
            (SlowRetry, 5, "a write to c fails with later ones in flight 3 times"),
            (FailedCommit, 4, "a commit of offsets is refused as outdated"),
            (KillBeforeCommit, 1, "the program is killed just before a commit"),
            (Rebalance, 2, "an instance of the program joins late for 8 s"),
            (Rebalance, 3, "a heartbeat meets a rebalance"),
            (StubError, 3, "a call to mail-stub gets 503 for 7 s, and then the program is killed"),
            (SlowStub, 1, "the response to a call to mail-stub is very late"),
            (LongOutage, 1, "redis is down for up to 6 minutes"),
            (LongOutage, 5, "a call to mail-stub gets 503 for up to 6 minutes"),
            (DbKillInCommit, 1, "the database dies just before a request to redis"),
            (DependencyKill, 1, "postgres is killed for 7 s; redis is killed for 7 s"),
            (BrokerKill, 1, "a broker is killed for 7 s"),
            (LeaderChange, 4, "the leader of b-0 is restarted for up to 1.5 s"),
        ] {
            let texts: Vec<String> =
                faults(&setup, kind, form, (1, 0)).iter().map(ServiceFault::describe).collect();
            assert_eq!(texts.join("; "), expected);
        }
    }
}
