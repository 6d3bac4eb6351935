//! What a client last asked and was answered, for a wait that no rule explains.

use client::net::ConnectionView;
use wire::ApiKey;
use world::{ProcId, SimTime};

use super::{Chain, Diagnosis};

impl Diagnosis<'_> {
    /// Describes a client's last requests at the end of a chain whose reason is unknown.
    pub fn with_last_requests(&self, proc: ProcId, chain: Chain) -> Chain {
        chain.describe_unknown(|| {
            let process = self.world.client(proc);
            let mut connections = Vec::new();
            connections
                .extend(process.and_then(|it| it.producer()).into_iter().flat_map(|it| it.connections()));
            connections
                .extend(process.and_then(|it| it.consumer()).into_iter().flat_map(|it| it.connections()));
            let mut clauses = self.ended_requests(proc, &connections);
            clauses.extend(self.oldest_open_request(proc, &connections));
            let (name, now) = (self.name(proc), self.time(self.now));
            (!clauses.is_empty())
                .then(|| format!("no rule explains the state of {name} at {now}: {}", clauses.join("; ")))
        })
    }

    /// Describes the last request that has ended, and the last error if that was of another one.
    fn ended_requests(&self, proc: ProcId, connections: &[ConnectionView<'_>]) -> Vec<String> {
        let (mut clauses, mut error) = (Vec::new(), self.past(proc).last_error);
        let ended = connections.iter().filter_map(|it| Some((it.last_request?, it)));
        // Heartbeats go on whatever the client waits for.
        let is_heartbeat = |api| matches!(api, ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat);
        if let Some((request, connection)) =
            ended.max_by_key(|(request, _)| (!is_heartbeat(request.api), request.at))
        {
            let at = SimTime(request.at.0);
            let outcome =
                match (request.is_answered, error.take_if(|seen| (seen.at, seen.api) == (at, request.api))) {
                    (false, _) => "ended without a response".to_owned(),
                    (true, Some(seen)) => format!("was answered with {}", seen.error),
                    (true, None) => "was answered".to_owned(),
                };
            let peer = self.peer(proc, connection);
            clauses.push(format!("its {} request to {peer} {outcome} at {}", request.api, self.time(at)));
        }
        clauses.extend(error.map(|seen| {
            format!("its last error was {} for {} at {}", seen.error, seen.api, self.time(seen.at))
        }));
        clauses
    }

    fn oldest_open_request(&self, proc: ProcId, connections: &[ConnectionView<'_>]) -> Option<String> {
        let waiting = connections.iter().filter_map(|it| Some((it.timeout?.started, it)));
        let (since, connection) = waiting.min_by_key(|(since, _)| *since)?;
        let what =
            connection.oldest_request.map_or("attempt to connect".to_owned(), |api| format!("{api} request"));
        Some(format!(
            "its {what} to {} has had no response since {}",
            self.peer(proc, connection),
            self.time(SimTime(since.0))
        ))
    }

    fn time(&self, at: SimTime) -> String {
        self.sources.run.checkers_of(self.scenario.cluster.id).format_time(at)
    }
}
