//! What is told of a run: the simulator's report, as far as it is known of real nodes.

use reports::{PartitionReport, RunReport};
use sim::runner::play::Stop;
use sim::runner::{clients, effective_options, groups, violations};

use crate::Options;
use crate::expect::Content;
use crate::look::Look;
use crate::play::Live;
use crate::survey::Wanted;

/// The option that says what ran.
const NODES: &str = "nodes";

pub(crate) fn of(live: &mut Live, ended: Result<(), Stop>, options: &Options) -> RunReport {
    let wanted = Wanted { ends: Some(live.alive()), groups: live.all_groups(), quorum: false };
    live.survey(&wanted);
    let (verdict, why) = live.player.verdict(ended);
    let (scenario, player) = (&live.scenario, &live.player);
    let mut steps = player.reports.clone();
    steps.extend(player.not_run());
    let mut known = effective_options(scenario);
    known.insert(NODES.to_owned(), live.nodes.about());
    let seconds = player.observer.seconds(live.now).max(0.0);
    RunReport {
        scenario: scenario.name.clone(),
        variant: scenario.variant.clone(),
        title: scenario.title.clone(),
        about: scenario.about.clone(),
        seed: options.seed,
        // No two runs are the same.
        digest: String::new(),
        verdict,
        why,
        virtual_seconds: seconds,
        wall_seconds: seconds,
        events: live.events,
        frames: 0,
        frame_bytes: 0,
        steps,
        violations: violations(player),
        clients: clients(scenario, player),
        groups: groups(scenario, &Look { live, player, content: &Content::new() }),
        options: known,
        timeline: player.observer.timeline.entries.clone(),
        partitions: partitions(live),
        coverage: player.observer.coverage.report(&scenario.sometimes),
        warnings: scenario.warnings.iter().chain(&player.not_kept).cloned().collect(),
        reproduce: options.reproduce.clone(),
        schedule: Vec::new(),
    }
}

fn partitions(live: &Live) -> Vec<PartitionReport> {
    let all =
        live.player.observer.cluster.partitions.iter().filter(|((topic, _), _)| !topic.starts_with("__"));
    all.map(|((topic, partition), state)| PartitionReport {
        partition: format!("{topic}-{partition}"),
        leader: (state.leader >= 0).then_some(state.leader),
        leader_epoch: state.leader_epoch,
        replicas: state.replicas.clone(),
        isr: state.isr.clone(),
        elr: state.elr.clone(),
        log_end: None,
        high_watermark: live
            .facts
            .ends
            .get(&client::TopicPartition::new(topic.as_str(), *partition))
            .map(|(_, high)| *high),
    })
    .collect()
}
