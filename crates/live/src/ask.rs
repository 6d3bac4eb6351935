//! Asks a cluster what any admin client can ask.

use std::sync::Arc;

use client::Rng;
use client::admin::{Admin, AdminResult};
use client::config::AdminConfig;
use client::io::{Input, Output, Outputs};
use rand_core::SeedableRng;
use server::Clock;
use server::client::{Machine, Stage};
use server::network::Network;
use wire::Codecs;
use wire::drive::{Endpoint, Instant, Now};
use wire::sorted::SortedMap;

/// Settings of an admin client that soon asks another broker, and soon gives up: what it wanted to know is asked again.
pub(crate) const BRIEFLY: &[(&str, &str)] =
    &[("default.api.timeout.ms", "5000"), ("request.timeout.ms", "2000")];
/// Settings of one that waits as long as Kafka's do.
pub(crate) const PATIENTLY: &[(&str, &str)] = &[];

/// An admin client that asks one question after the other, and ends when there is none left.
struct Asker<'a> {
    admin: Admin,
    /// Takes an answer (at first none), and may ask again.
    next: &'a mut dyn FnMut(Option<AdminResult>, &mut Admin, Now),
}

impl Machine for Asker<'_> {
    fn handle(&mut self, now: Now, input: Input, _: &dyn Codecs, out: &mut Outputs) {
        if matches!(input, Input::Start) {
            (self.next)(None, &mut self.admin, now);
        } else {
            self.admin.handle(now, &input, out);
        }
        self.admin.drive(now, out);
        while let Some((_, result)) = self.admin.take_result() {
            (self.next)(Some(result), &mut self.admin, now);
            self.admin.drive(now, out);
        }
        if self.admin.is_idle() {
            self.admin.close(out);
            out.items.push(Output::Exit { code: 0 });
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.admin.next_deadline()
    }
}

/// Asks those brokers. What is not answered in time is answered with an error.
pub(crate) fn ask(
    network: &Arc<Network>,
    clock: Clock,
    bootstrap: Vec<Endpoint>,
    settings: &[(&str, &str)],
    next: &mut dyn FnMut(Option<AdminResult>, &mut Admin, Now),
) -> Result<(), String> {
    if bootstrap.is_empty() {
        return Err("no broker runs".to_owned());
    }
    let settings: SortedMap<String, String> =
        settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let config = AdminConfig::parse(&settings).expect("good settings");
    // It draws which broker to ask first, and how long to wait.
    let rng = Rng::seed_from_u64(clock.mono().0);
    let asker = Asker { admin: Admin::new(config, "highwater-survey", bootstrap, rng), next };
    let stage = Stage::within("lab".into(), clock, network.clone()).map_err(|e| e.to_string())?;
    stage.run(asker, false, &mut |_| {}).map(|_| ()).map_err(|e| e.to_string())
}
