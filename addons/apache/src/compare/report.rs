//! Takes subjects from the report of a run.
//!
//! The patterns here name every field, so a new field does not compile until it is compared or left out. A field that is
//! left out is named by `leave_out`, unless it only repeats the scenario or another field.

use std::collections::BTreeMap;

use account::ledger::{Account, Balance, LedgerReport, Reader, Unread};
use account::scope::{IdleClient, Scope, Unapplied, UnappliedFault};
use account::{
    ClientReport, CommandOutput, CopyCounts, DeliveryReport, FailoverReads, FailoverReport, GroupFailover,
    GroupReport, InvariantReport, MirrorReport, OutageKind, OutageReport, OutcomeKind, PartitionReport,
    ProgramReport, RunReport, StepReport, VerbKind, ViolationReport,
};
use scenario::Checker;
use sim::runner::Outcome;
use sim::runner::experiment::Ending;

use super::outcomes::{Outcomes, Section, Unit};
use super::{film, output};

impl Outcomes {
    /// Must follow [`Outcomes::add_film`], which finds the placements of partitions.
    pub fn add_report(&mut self, report: &RunReport) {
        let RunReport {
            verdict,
            reason,
            steps,
            violations,
            invariants,
            outages,
            ledger,
            scope,
            clients,
            programs,
            groups,
            mirrors,
            partitions,
            // These repeat the scenario and the command line.
            scenario: _,
            file: _,
            variant: _,
            title: _,
            about: _,
            seed: _,
            clusters: _,
            options: _,
            reproduce: _,
            schedule: _,
            // The film has the same changes of partitions.
            spans: _,
            pictured: _,
            // These are left out.
            unsettled: _,
            proof: _,
            unproved: _,
            what_if: _,
            digest: _,
            events: _,
            frames: _,
            frame_bytes: _,
            virtual_seconds: _,
            wall_seconds: _,
            timeline: _,
            coverage: _,
            warnings: _,
        } = report;
        self.leave_out("causes and proofs");
        self.leave_out("the run's length, digest, frames, events, timeline and warnings");

        let subject = Section::Verdict.facts("the verdict, apart from expectations");
        self.set(subject, verdict.name(), reason.as_deref().unwrap_or(""));
        self.result.insert(format!("the verdict {}", verdict.name()));

        self.add_steps(steps);
        self.add_ledger(ledger);
        self.add_scope(scope);
        violations.iter().for_each(|violation| self.add_violation(violation));
        invariants.iter().for_each(|invariant| self.add_invariant(invariant));
        outages.iter().for_each(|outage| self.add_outage(outage));
        clients.iter().for_each(|(name, client)| self.add_client(name, client));
        programs.iter().for_each(|(name, program)| self.add_program(name, program));
        groups.iter().for_each(|(name, group)| self.add_group(name, group));
        mirrors.iter().for_each(|mirror| self.add_mirror(mirror));
        partitions.iter().for_each(|partition| self.add_partition(partition));
    }

    pub fn add_final_checks(&mut self, outcome: &Outcome) {
        let Some(failure) = &outcome.ignored_failure else { return };
        let check = match outcome.steps.ending {
            Ending::FinalExpectation(index) => format!("finally.expect[{index}]"),
            _ => "an intercept or a results command".to_owned(),
        };
        self.set(Section::Verdict.facts("a failed check after the last step"), &check, &failure.to_string());
        self.add_failure(check);
        self.leave_out("the checks after the first failed one of \"finally\"");
    }

    fn add_failure(&mut self, step: String) {
        self.result.insert(format!("a failure of {step}"));
        self.failed_steps.push(step);
    }

    fn add_steps(&mut self, steps: &[StepReport]) {
        let mut began = 0.0;
        let mut rounds = BTreeMap::<usize, usize>::new();
        for (position, step) in steps.iter().enumerate() {
            let StepReport {
                index,
                verb,
                at_seconds,
                held,
                gave_up,
                is_set_aside: _,
                detail,
                output,
                line,
                text: _,
                note: _,
                section: _,
            } = step;
            let Some(held) = *held else {
                self.leave_out("steps that a run has not reached");
                continue;
            };

            // Indexes begin again in each `repeat`, but the fixed scenario has at most one step on a line.
            let round = *rounds.entry(*line).and_modify(|round| *round += 1).or_insert(1);
            let in_round = if round > 1 { format!(" in round {round}") } else { String::new() };
            let name = format!("step {index} ({}){in_round}, line {line} of the file of --save", verb.word());
            let section = Section::Step(position);

            let (value, remark) = match (held, gave_up) {
                (false, _) => ("fails", detail.as_str()),
                (true, true) => ("gives up", detail.as_str()),
                (true, false) => ("holds", ""),
            };
            self.set(section.facts(&name).optional(), value, remark);

            let may_wait_for_group = matches!(verb, VerbKind::Expect | VerbKind::Command | VerbKind::Roll);
            let unit = if may_wait_for_group { Unit::GroupSeconds } else { Unit::RetrySeconds };
            self.add(section.number(unit, format!("the duration of {name}")).optional(), at_seconds - began);
            began = *at_seconds;

            if let Some(output) = output {
                self.add_output(section, &name, output);
            }
            if !held {
                self.add_failure(name);
            }
        }
    }

    fn add_output(&mut self, section: Section, step: &str, output: &CommandOutput) {
        let CommandOutput { stdout, stderr, exit } = output;
        self.leave_out(output::LEFT_OUT);

        let exit = exit.map_or("still running".to_owned(), |code| code.to_string());
        self.set(section.facts(format!("the exit code of {step}")).optional(), &exit, "");
        for (stream, text) in [("output", stdout), ("error output", stderr)] {
            self.facts
                .insert(section.facts(format!("the {stream} of {step}")).optional(), output::facts(text));
        }
        let lines = section.number(Unit::Messages, format!("the lines printed by {step}")).optional();
        self.add(lines, stdout.lines().count() as f64);
    }

    fn add_violation(&mut self, violation: &ViolationReport) {
        let ViolationReport {
            // These follow from the name, the subject and the scenario.
            claim: _,
            is_expected: _,
            name,
            guaranteed,
            at_seconds,
            subject,
            cluster: _,
            count: _,
            reason: _,
            evidence: _,
            explanation: _,
            analysis: _,
            proof: _,
        } = violation;
        if violation.invariant().is_some()
            || Checker::NEED_INNER_STATE.iter().any(|checker| checker.name() == name)
        {
            return;
        }
        if !guaranteed {
            // Which checker is first to see an allowed loss depends on the order in which brokers open their logs.
            return self.leave_out("allowed violations, apart from the numbers of messages");
        }
        self.leave_out("where, when and how often a guarantee is broken");
        let remark = format!("on {subject} at {at_seconds:.1} s");
        self.set(Section::Verdict.facts(format!("the guarantee {name}")), "broken", &remark);
    }

    fn add_invariant(&mut self, invariant: &InvariantReport) {
        let InvariantReport {
            must_break: _,
            name,
            outcome: _,
            // These repeat the scenario.
            kind: _,
            condition: _,
            line: _,
            watched: _,
            grace_seconds: _,
            // These are left out.
            closest: _,
            longest_breach_seconds: _,
            unmeasured_seconds: _,
            unmeasured_reason: _,
        } = invariant;
        self.leave_out("the moments and values of invariants");

        let subject = format!("the {}", account::invariant_title(name, 0));
        let status = match invariant.status() {
            OutcomeKind::Held => "held",
            OutcomeKind::Broken => "broken",
            OutcomeKind::NeverMeasured => "never measured",
            OutcomeKind::Undecided => "undecided",
            OutcomeKind::Reached => "reached",
            OutcomeKind::NotReached => "not reached",
        };
        if invariant.status() == OutcomeKind::Broken {
            self.result.insert(format!("a violation of {subject}"));
        }
        self.set(Section::Verdict.facts(subject), status, &invariant.result());
    }

    fn add_outage(&mut self, outage: &OutageReport) {
        let OutageReport {
            kind,
            client,
            group,
            failed_by_error,
            // These are in `seconds`, and in the counts and latencies of clients.
            from_seconds: _,
            to_seconds: _,
            failed: _,
            indefinite: _,
            longest_wait_seconds: _,
            // These are left out.
            partitions: _,
            ended: _,
            messages: _,
            error: _,
            phases: _,
            proof: _,
            tried: _,
        } = outage;
        self.leave_out("the times, partitions, late messages and retried errors of single outages");

        // Which member of a group has a partition is a matter of chance.
        let (name, unit) = match group {
            Some(group) => (format!("group {}", output::without_ids(group)), Unit::GroupSeconds),
            None => (client.clone(), Unit::RetrySeconds),
        };
        self.keep_largest(
            Section::Outages.number(unit, format!("the longest outage of {name}")),
            outage.seconds(),
        );
        for (error, _) in failed_by_error {
            self.add_fact(Section::Clients.facts(format!("the errors of failed messages of {name}")), error);
        }
        match kind {
            // A delay is an outage only from a certain length on, so its presence needs the tolerance of that length.
            OutageKind::Stalled | OutageKind::Behind | OutageKind::Uncommitted => {}
            OutageKind::Refused | OutageKind::Crashed | OutageKind::Reset => {
                self.add_fact(Section::Outages.facts(format!("the kinds of outages of {name}")), kind.name());
            }
        }
    }

    fn add_ledger(&mut self, ledger: &LedgerReport) {
        let LedgerReport { accounts, unread, lost_names } = ledger;
        for Account { producer: _, topic, balance } in accounts {
            // The other counts add up to the acknowledged messages.
            let Balance { acknowledged: _, present, removed, lost, unchecked } = balance;
            let owner = format!("topic {topic}");
            let counts = [("present messages", present), ("unchecked messages", &unchecked.values().sum())];
            self.add_counts(Unit::Messages, &owner, &counts);
            self.add_counts(Unit::Harms, &owner, &[("lost messages", lost)]);
            for (removal, count) in removed {
                let what = format!("messages removed by {}", <&str>::from(removal));
                self.add_counts(Unit::Messages, &owner, &[(&what, count)]);
            }
        }

        for Unread { reader, topic, reason, records } in unread {
            let owner = match reader {
                Reader::Mirror(name) => format!("mirror {name} in {topic}"),
                Reader::Group(name) => format!("group {name} in {topic}"),
            };
            let what = format!("unread messages ({})", <&str>::from(reason));
            self.add_counts(Unit::Messages, &owner, &[(&what, records)]);
        }
        for name in lost_names {
            self.add_fact(Section::Clients.facts("the names of lost messages"), name);
        }
    }

    fn add_scope(&mut self, scope: &Scope) {
        let Scope {
            unapplied_faults,
            idle,
            // All other faults are applied.
            applied_faults: _,
            applied_verbs: _,
            applied_steps: _,
            fault_steps: _,
            // Both runs have fixed steps in place of chaos.
            withheld_faults: _,
            // These describe the nodes and the scenario.
            kafka_version: _,
            later_kafka_versions: _,
            kafka_jars: _,
            kafka_errors: _,
            checkers: _,
            skipped_checkers: _,
            differences: _,
            replay: _,
        } = scope;
        // Whether a packet or a disk operation meets a fault depends on timing, in which the two kinds of nodes differ.
        let is_comparable = |it: &&UnappliedFault| match it.reason {
            Unapplied::HitNothing => false,
            Unapplied::NeverFired => it.verb != account::VerbKind::Disk,
            Unapplied::AlreadyDown | Unapplied::Failed | Unapplied::NotReached => true,
        };
        for UnappliedFault { step, verb, reason } in unapplied_faults.iter().filter(is_comparable) {
            let fault = format!("step {step} ({}): {}", verb.word(), <&str>::from(reason));
            self.add_fact(Section::Nodes.facts("faults without an effect"), &fault);
        }
        for IdleClient { name, work: _, reason: _ } in idle {
            self.add_fact(Section::Clients.facts("idle clients"), name);
        }
    }

    fn add_client(&mut self, name: &str, client: &ClientReport) {
        let ClientReport {
            sent,
            acked,
            failed,
            indefinite,
            lost,
            duplicated,
            received,
            processed,
            committed,
            aborted,
            last_error,
            latency_ms,
            acked_each_second: _,
        } = client;
        self.leave_out("the rate in each second");

        let harms = [("lost messages", lost), ("duplicated messages", duplicated)];
        let counts = [
            ("sent messages", sent),
            ("acknowledged messages", acked),
            ("failed messages", failed),
            ("indefinite messages", indefinite),
            ("received messages", received),
            ("processed messages", processed),
            ("committed transactions", committed),
            ("aborted transactions", aborted),
        ];
        self.add_counts(Unit::Harms, name, &harms);
        self.add_counts(Unit::Messages, name, &counts);
        let suffered = harms.iter().filter(|(_, count)| **count > 0);
        self.result.extend(suffered.map(|(what, _)| format!("{what} of {name}")));

        if let Some(error) = last_error {
            self.set(Section::Clients.facts(format!("the last error of {name}")), error, "");
        }
        for (which, millis) in
            ["median", "99th percentile", "highest"].iter().zip(latency_ms.iter().flatten())
        {
            let subject =
                Section::Outages.number(Unit::RetrySeconds, format!("the {which} latency of {name}"));
            self.add(subject, millis / 1000.0);
        }
    }

    fn add_group(&mut self, name: &str, group: &GroupReport) {
        let GroupReport { state, members, rebalances, committed, lag, processed, reprocessed, missed } =
            group;
        let owner = format!("group {name}");
        self.set(Section::Clients.facts(format!("the last state of {owner}")), state, "");
        self.add_counts(Unit::Events, &owner, &[("members", members), ("rebalances", rebalances)]);

        let committed = committed.values().filter_map(|offset| u64::try_from(*offset).ok()).sum();
        let counts = [
            ("the sum of committed offsets", &committed),
            ("processed messages", processed),
            ("reprocessed messages", reprocessed),
        ];
        self.add_counts(Unit::Messages, &owner, &counts);

        let subject = |what| Section::Clients.number(Unit::Messages, format!("{what} of {owner}")).optional();
        self.add(subject("the lag"), *lag as f64);
        self.add(subject("missed messages"), *missed as f64);
    }

    fn add_program(&mut self, name: &str, program: &ProgramReport) {
        let ProgramReport {
            starts,
            delivery,
            warnings,
            crashes,
            liveness_restarts,
            needs_missing_feature,
            errors: _,
            libraries: _,
            snapshots: _,
            unseen_wait: _,
        } = program;
        self.leave_out("the output, libraries, stacks and single results of programs");

        let counts =
            [("starts", starts), ("restarts by the liveness probe", &liveness_restarts.unwrap_or(0))];
        self.add_counts(Unit::Events, name, &counts);
        if *needs_missing_feature {
            self.add_fact(Section::Clients.facts("programs that need a missing feature"), name);
        }
        for warning in warnings {
            self.add_fact(Section::Clients.facts(format!("warnings about {name}")), warning.name);
        }
        for crash in crashes {
            self.add_fact(Section::Clients.facts(format!("crashes of {name}")), &crash.signature);
        }

        let Some(delivery) = delivery else { return };
        let DeliveryReport {
            inputs,
            processed,
            duplicates,
            dead_letters,
            without_result,
            same_state,
            guarantee: _,
            accepts_any: _,
            outcomes: _,
        } = delivery;
        let counts = [
            ("inputs", inputs),
            ("processed inputs", processed),
            ("duplicated results", duplicates),
            ("dead letters", &dead_letters.values().sum()),
            ("inputs without a result", without_result),
        ];
        self.add_counts(Unit::Messages, name, &counts);
        if let Some(is_same) = same_state {
            let value = if *is_same { "as expected" } else { "not as expected" };
            self.set(Section::Clients.facts(format!("the final state of {name}")), value, "");
        }
    }

    fn add_mirror(&mut self, report: &MirrorReport) {
        let MirrorReport { mirror, source, target, topic, remote_topic: _, counts, failover } = report;
        let owner = format!("mirror {mirror} from {source}/{topic} to {target}");
        // The ledger has `missed`.
        let CopyCounts { copied, behind, missing, missed: _, duplicated, aborted, shifted } = counts;
        let counts = [
            ("copies", copied),
            ("pending copies", behind),
            ("copies of aborted messages", aborted),
            ("copies at other offsets", shifted),
        ];
        self.add_counts(
            Unit::Harms,
            &owner,
            &[("missing copies", missing), ("duplicated copies", duplicated)],
        );
        self.add_counts(Unit::Messages, &owner, &counts);

        // The time of a failover follows from the durations of the steps.
        let Some(FailoverReport { at_seconds: _, missing, write_pause_seconds, groups }) = failover else {
            return;
        };
        let pause = |unit, of: &str| Section::Outages.number(unit, format!("the pause of {of}"));
        let failover = format!("the failover with {owner}");
        self.add_counts(Unit::Harms, &failover, &[("missing messages", missing)]);
        self.add(
            pause(Unit::RetrySeconds, &format!("writes in {failover}")),
            write_pause_seconds.unwrap_or(0.0),
        );
        for (name, GroupFailover { reads: FailoverReads { reread, skipped }, pause_seconds }) in groups {
            let group = format!("group {name} in {failover}");
            self.add_counts(
                Unit::Messages,
                &group,
                &[("reread messages", reread), ("skipped messages", skipped)],
            );
            self.add(pause(Unit::GroupSeconds, &group), pause_seconds.unwrap_or(0.0));
        }
    }

    fn add_partition(&mut self, report: &PartitionReport) {
        // The film has all changes of the leader, the ISR and the ELR.
        let PartitionReport {
            partition,
            leader_epoch,
            replicas,
            log_end,
            leader: _,
            isr: _,
            elr: _,
            high_watermark: _,
        } = report;
        // Kafka shows only a lower bound of a high watermark, and producers choose partitions at random.
        self.leave_out("high watermarks, and the offsets of single partitions");

        self.add_fact(Section::Partitions.facts("the partitions at the end"), partition);
        let topic = partition.rsplit_once('-').map_or(partition.as_str(), |(topic, _)| topic);
        let ends =
            Section::Partitions.number(Unit::Messages, format!("the sum of end offsets of topic {topic}"));
        self.add(ends, log_end.unwrap_or(0) as f64);
        let copies =
            Section::Partitions.number(Unit::Events, format!("the number of replicas of topic {topic}"));
        self.add(copies, replicas.len() as f64);

        let epoch =
            Section::Partitions.number(Unit::Events, format!("the leader epoch of {partition}")).optional();
        let last_replicas = Section::Partitions.facts(format!("the last replicas of {partition}")).optional();
        if let Some(placement) = self.placements.get(&film::states_of(partition)).cloned() {
            self.placements.insert(epoch.clone(), placement.clone());
            self.placements.insert(last_replicas.clone(), placement);
        }
        self.add(epoch, f64::from(*leader_epoch));
        self.set(last_replicas, &format!("{replicas:?}"), "");
    }
}
