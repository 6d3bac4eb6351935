//! All that the scenario of one run is written from, apart from its faults.

pub mod kinds;
pub mod model;
pub mod observed;
pub mod pace;
pub mod rhythm;
pub mod setting;
pub mod targets;
pub mod usual;

use std::sync::Arc;

use scenario::program::Delivery;
use world::intercept::Api;

use crate::options::given::GivenOptions;
use crate::options::part::{Sink, Source};
use crate::options::{Options, OptionsError};
use observed::Observed;
use setting::Setting;

/// Three things that change at different times: never, between runs, and with each run.
#[derive(Clone, Debug)]
pub struct Setup {
    pub options: Arc<Options>,
    pub observed: Observed,
    pub setting: Setting,
    /// That of the options, unless a run tries whether one instance is enough.
    pub instances: u32,
    /// Set for a run without faults.
    pub reference: Option<ReferenceRun>,
}

/// The form of a run without faults.
#[derive(Clone, Copy, Debug)]
pub struct ReferenceRun {
    /// True if the inputs of the backlog are sent too, at the steady rate.
    pub has_backlog: bool,
    /// True if the inputs arrive in other batches, and in another order between partitions.
    pub is_reordered: bool,
    /// If not empty, the run goes on until the program has called one of these APIs.
    pub awaits: &'static [Api],
    /// Set for a survey, whose clocks differ from those of all other runs. It is the size of its backlog.
    pub survey: Option<u32>,
}

impl Setup {
    pub fn new(given: &GivenOptions) -> Result<Setup, OptionsError> {
        let options = Options::new(given)?;
        let mut setup = Setup {
            observed: Observed::assumed(&options),
            setting: Setting::default(),
            instances: options.instances,
            reference: None,
            options: Arc::new(options),
        };

        setup.observed.kinds = setup.chosen_kinds()?;
        Ok(setup)
    }

    /// Returns the setup of a run without faults that has `count` inputs from each steady feed.
    pub fn without_faults(&self, reference: Option<ReferenceRun>, count: Option<u32>) -> Setup {
        Setup { reference, observed: Observed { count, ..self.observed.clone() }, ..self.clone() }
    }

    /// Returns the name of each sink in a scenario and a report.
    pub fn places(&self) -> Vec<String> {
        let delivery = Delivery { to: self.options.to.clone(), ..Delivery::default() };
        (0..self.options.to.len()).map(|sink| delivery.place(sink)).collect()
    }

    /// Returns the name by which the user knows a place.
    pub fn label(&self, place: &str) -> String {
        match self.places().iter().zip(&self.options.to).find(|(name, _)| *name == place) {
            Some((_, Sink::Command(_))) => place.replace("command", "--results"),
            _ => place.to_owned(),
        }
    }

    pub fn with_setting(&self, setting: Setting) -> Setup {
        Setup { setting: setting.within(self), ..self.clone() }
    }

    pub fn result_topics(&self) -> impl Iterator<Item = &String> {
        observed::topics_of(&self.options.to)
    }

    pub fn is_result_topic(&self, topic: &str) -> bool {
        self.result_topics().any(|own| own == topic)
    }

    pub fn has_share_group(&self) -> bool {
        !self.observed.share_groups.is_empty()
    }

    pub fn with_one_instance(&self) -> Setup {
        Setup { instances: 1, ..self.clone() }
    }

    /// Describes the promise: `orders to invoices, at_least_once`.
    pub fn promise(&self) -> String {
        let order = if self.options.ordered { ", in order" } else { "" };
        let from = self.options.from.iter().map(|source| match source {
            Source::Topic(topic) => topic,
            Source::Requests(_) => "requests",
        });
        let to = self.places().into_iter().map(|place| self.label(&place));
        let from = from.collect::<Vec<_>>().join(" and ");
        let to = to.collect::<Vec<_>>().join(" and ");
        match (self.options.has_input(), self.options.has_delivery()) {
            _ if self.options.same_state => format!("{from} to {to}, same state"),
            (true, _) => format!("{from} to {to}, {}{order}", self.options.guarantee),
            (false, true) => format!("writes to {to}, {}", self.options.guarantee),
            (false, false) => "requests only".to_owned(),
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::faults::ServiceFaultKind;
    use crate::faults::point::Exclusion;
    use std::path::Path;

    /// Checks options that are written as on the command line.
    pub fn setup(options: &str) -> Result<Setup, OptionsError> {
        let command = vec!["./billing".to_owned()];
        let mut given = GivenOptions { command, instances: 1, cpu_limit: 120.0, ..GivenOptions::default() };
        let mut words = options.split_whitespace().map(str::to_owned);
        while let Some(flag) = words.next() {
            let mut value = || words.next().unwrap();
            match flag.as_str() {
                "--from" => given.from.push(value()),
                "--to" => given.to.push(value()),
                "--dead-letters" => given.dead_letters.push(value()),
                "--value" => given.value.push(value()),
                "--values" => given.values.push(value()),
                "--with" => given.with.push(value()),
                "--results" => given.results.push(value()),
                "--stub" => given.stub.push(crate::options::http::parse_stub(&value()).unwrap()),
                "--faults" => given.faults.push(value().parse().unwrap()),
                "--also" => given.also.push(value().parse().unwrap()),
                "--skip" => given.skip.push(value().parse().unwrap()),
                "--skip-at" => given.skip_at.push(Exclusion::parse(&value()).unwrap()),
                "--guarantee" => given.guarantee = Some(value()),
                "--only" => given.only = Some(value()),
                "--invalid" => given.invalid = Some(value()),
                "--ignore-field" => given.ignore_field.push(value()),
                "--partitions" => given.partitions = Some(value().parse().unwrap()),
                "--rate" => given.rate = Some(value().parse().unwrap()),
                "--instances" => given.instances = value().parse().unwrap(),
                "--same-state" => given.same_state = true,
                "--warm-up" => given.warm_up = true,
                "--ordered" => given.ordered = true,
                "--fail-on-crash" => given.fail_on_crash = true,
                "--" => given.command = vec![value()],
                "--live" => given.live = true,
                _ => panic!("the tests do not know {flag}"),
            }
        }
        Setup::new(&given)
    }

    #[test]
    fn every_seed_has_a_valid_scenario_and_the_first_ones_try_every_kind() {
        let all = [
            "",
            "--to b",
            "--from a --to stdout",
            "--from a --from b --to c --to d --dead-letters e --guarantee exactly_once --partitions 1",
            "--from a --to b --same-state --warm-up --rate 0.5",
            "--from a --to b --ordered --only k[0-5]",
            "--from a --to b --guarantee exactly_once --instances 3",
        ];
        for options in all {
            for options in [options.to_owned(), format!("{options} --live")] {
                check_named_faults(&setup(&options).unwrap(), &options);
            }
        }
    }

    #[test]
    fn faults_aim_at_the_requests_of_a_share_group() {
        use ServiceFaultKind::*;
        for options in ["--from a --to b", "--from a --to b --instances 2 --warm-up"] {
            let mut setup = setup(options).unwrap();
            setup.observed.share_groups.insert("the team's workers".to_owned());
            setup.observed.kinds = setup.chosen_kinds().unwrap();
            check_named_faults(&setup, options);

            for kind in [KillAfterCommit, KillBeforeCommit, KillAtStart, FailedCommit, Rebalance, Pause] {
                for form in 0..6 {
                    let steps = setup.named_episode(kind, form, (1, 0)).script(&setup).steps;
                    let steps = Vec::from_iter(steps.iter().map(|step| step.to_json()));
                    let intercepts = Vec::from_iter(steps.iter().filter_map(|step| step.get("intercept")));
                    assert!(!intercepts.is_empty());
                    assert!(
                        intercepts
                            .iter()
                            .all(|it| it["api"] == "Produce" || it["api"].to_string().contains("Share")),
                        "{kind:?} {form}"
                    );
                }
            }
        }
    }

    fn check_named_faults(setup: &Setup, options: &str) {
        let first: Vec<ServiceFaultKind> = (1..=setup.named_kinds().len() as u64)
            .map(|seed| setup.named_episodes(seed)[0].faults[0].kind())
            .collect();
        assert_eq!(first, setup.named_kinds());
        for seed in (0..60).chain([u64::MAX]) {
            let text = setup.document(&setup.named_episodes(seed)).to_string();
            let file =
                scenario::parse(Path::new("t.json"), text).unwrap_or_else(|e| panic!("{options}: {e}"));
            let scenario = file.variant(None).unwrap();
            assert_eq!(scenario.warnings, Vec::<String>::new(), "{options}");
            #[cfg(unix)]
            if setup.options.is_live {
                live::check(&scenario, live::NodeKind::Highwater, &file.text)
                    .unwrap_or_else(|e| panic!("{e:?}"));
            }
        }
    }

    #[test]
    fn unusual_inputs_are_sent_only_on_request() {
        use ServiceFaultKind::*;
        for (options, sends_tombstones, unsent) in [
            ("", false, &[Tombstone, AbortedInput][..]),
            ("--guarantee exactly_once", false, &[Tombstone]),
            ("--also tombstone", true, &[AbortedInput]),
            ("--skip tombstone", false, &[AbortedInput]),
            ("--faults tombstone", true, &[]),
        ] {
            let setup = setup(&format!("--from a --to b {options}")).unwrap();
            assert_eq!(setup.observed.kinds.contains(&Tombstone), sends_tombstones, "{options}");
            assert_eq!(setup.unsent_inputs(), unsent, "{options}");
        }
    }

    #[test]
    fn options_without_meaning_are_refused() {
        assert!(matches!(setup("--to stdout"), Err(OptionsError::NoTopics(_))));
        assert!(matches!(setup("--from a"), Err(OptionsError::NoSink)));
        assert!(matches!(
            setup("--from a --to b --also restart --skip restart"),
            Err(OptionsError::AddedAndSkipped(_))
        ));
        assert!(matches!(
            setup("--to b --also tombstone"),
            Err(OptionsError::FaultNeeds { flag: "--also", .. })
        ));
        assert!(matches!(setup("--guarantee exactly_once"), Err(OptionsError::NoTopics(_))));
        assert!(matches!(setup("--from a --value {}"), Err(OptionsError::Part(_))));
        assert!(matches!(
            setup("--from a --to stdout --faults lost-ack"),
            Err(OptionsError::FaultNeeds { .. })
        ));
        assert!(matches!(setup("--from a --values ."), Err(OptionsError::Part(_))));
    }

    #[test]
    fn a_line_of_spaces_in_a_file_of_values_is_empty() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (text, is_valid) in [("a {message}\n \t\nb {message}\n", true), ("  \n", false)] {
            std::fs::write(&file, text).unwrap();
            assert_eq!(
                setup(&format!("--from a --to b --values {}", file.path().display())).is_ok(),
                is_valid,
                "{text}"
            );
        }
    }
}
