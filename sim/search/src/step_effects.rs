//! Tells the steps that can be a cause from the others. A command is judged by its requests, and never by its words.

use scenario::Verb;
use sim::runner::experiment::ExecutedStep;
use wire::ApiKey;
use world::SentRequests;

/// Returns false for a repair, a query or traffic. Omitting a producer would prevent any loss, and explain none.
pub(crate) fn is_fault(executed: &ExecutedStep) -> bool {
    match &executed.step.verb {
        Verb::Command(_) => alters_cluster(executed.requests) || joins_group(executed.requests),
        verb => verb.injects_fault() || executed.reconfigures(),
    }
}

/// Returns true if a command has written or read messages.
pub(crate) fn is_traffic(requests: SentRequests) -> bool {
    requests.contains(ApiKey::Produce) || requests.contains(ApiKey::Fetch)
}

/// Returns true if a command has joined a group, and so may have taken partitions from its other members.
pub(crate) fn joins_group(requests: SentRequests) -> bool {
    requests.contains(ApiKey::JoinGroup) || requests.contains(ApiKey::ConsumerGroupHeartbeat)
}

/// Returns true if a command has sent a request that can change something. Traffic and new topics do not count: without
/// them there would be nothing to lose or to wait for.
fn alters_cluster(requests: SentRequests) -> bool {
    use ApiKey::*;
    let only_reads = |api: ApiKey| {
        api.name().contains("Describe")
            || api.name().starts_with("List")
            || matches!(api, ApiVersions | SaslHandshake | SaslAuthenticate | Metadata | FindCoordinator)
            || matches!(api, OffsetFetch | OffsetForLeaderEpoch)
    };
    let alters = |api: ApiKey| !only_reads(api) && api != CreateTopics;
    !is_traffic(requests) && requests.iter().any(alters)
}
