//! A provisioned cluster of Amazon MSK, with the defaults that its developer guide lists.

use broker_core::config::Release;
use hcl_edit::structure::Block;
use scenario::origin::Item;

use super::evaluate::Evaluator;
use super::module::In;
use super::value::{Kind, Value};
use crate::model::{Inventory, Server, Setting, Spelling, UNNAMED_ZONES, Version};
use crate::{ImportError, Location, MAX_SERVERS, properties};

/// The number of ZooKeeper servers or controllers that MSK runs beside the brokers.
const CONTROLLERS: usize = 3;
const FIRST_CONTROLLER_ID: usize = 10_001;
/// The settings that a cluster of Express brokers does not let anyone change.
const FIXED_IN_EXPRESS: [(&str, &str); 3] = [
    ("default.replication.factor", "3"),
    ("min.insync.replicas", "2"),
    ("unclean.leader.election.enable", "false"),
];

/// The names of the arguments in one way to define a cluster.
struct Arguments {
    /// A part of the module's `source`; empty for the resource itself.
    source: &'static str,
    subnets: &'static str,
    instance_type: &'static str,
    /// A map of settings.
    properties: &'static str,
    /// The ARN of an `aws_msk_configuration`.
    configuration: &'static str,
    /// True if `broker_per_zone` can replace `number_of_broker_nodes`.
    counts_per_zone: bool,
}

const RESOURCE: Arguments = Arguments {
    source: "",
    subnets: "broker_node_group_info.client_subnets",
    instance_type: "broker_node_group_info.instance_type",
    properties: "server_properties",
    configuration: "configuration_info.arn",
    counts_per_zone: false,
};
const MODULES: [Arguments; 2] = [
    Arguments {
        source: "msk-kafka-cluster",
        subnets: "broker_node_client_subnets",
        instance_type: "broker_node_instance_type",
        properties: "configuration_server_properties",
        configuration: "configuration_arn",
        counts_per_zone: false,
    },
    Arguments {
        source: "msk-apache-kafka-cluster",
        subnets: "subnet_ids",
        instance_type: "broker_instance_type",
        properties: "properties",
        configuration: "configuration_arn",
        counts_per_zone: true,
    },
];

pub struct Cluster<'a> {
    evaluator: &'a Evaluator<'a>,
    block: In<'a, Block>,
    arguments: &'static Arguments,
}

impl<'a> Cluster<'a> {
    pub fn find(evaluator: &'a Evaluator<'a>, first_file: &str) -> Result<Cluster<'a>, ImportError> {
        let resources = evaluator
            .module
            .blocks("resource", &["aws_msk_cluster"])
            .into_iter()
            .map(|block| (block, &RESOURCE));
        let modules = evaluator.module.blocks("module", &[]).into_iter().filter_map(|block| {
            let source = evaluator.argument(block.argument("source")?, &[]);
            Some((
                block,
                MODULES.iter().find(|known| source.text().is_ok_and(|text| text.contains(known.source)))?,
            ))
        });
        let mut all =
            resources.chain(modules).map(|(block, arguments)| Cluster { evaluator, block, arguments });
        match (all.next(), all.next()) {
            (Some(only), None) => Ok(only),
            (Some(first), Some(second)) => {
                let message = format!("found a second cluster; the first is at {}", first.location());
                Err(ImportError::new(second.location(), message, "import one cluster at a time"))
            }
            (None, _) => Err(ImportError::new(
                Location::file(first_file),
                "this Terraform has no aws_msk_cluster, and no module of terraform-aws-modules or cloudposse for one",
                "pass the files of the module that has the resource; MSK Serverless has no brokers to import",
            )),
        }
    }

    fn location(&self) -> Location {
        self.block.at().start
    }

    fn optional(&self, name: &str) -> Option<Value> {
        self.evaluator.at_path(self.block, name).filter(|value| !value.is_null())
    }

    fn required(&self, name: &str) -> Result<Value, ImportError> {
        let missing =
            || ImportError::new(self.location(), format!("this cluster has no {name}"), "give it a value");
        self.optional(name).ok_or_else(missing)
    }

    pub fn add_servers(&self, inventory: &mut Inventory) -> Result<(), ImportError> {
        let (brokers, zones) = self.size(inventory)?;
        let (version, uses_kraft) = self.version()?;
        let (settings, settings_location) = self.settings(brokers, zones, inventory)?;
        let location = self.location();
        let server = |id: usize, roles: &str| {
            let identity = [
                Setting::new("node.id", &id.to_string(), &location),
                Setting::new("process.roles", roles, &location),
            ];
            Server {
                names: vec![format!("{roles} {id} of {}", self.block.name())],
                service: Some(id.to_string()),
                location: location.clone(),
                settings: [&settings[..], &identity].concat(),
                version: Some(version.clone()),
                spelling: Spelling::Within(self.arguments.properties),
                settings_location: settings_location.clone(),
                ..Server::default()
            }
        };
        for (id, zone) in (1..=brokers).zip(UNNAMED_ZONES[..zones].iter().cycle()) {
            let mut broker = server(id, "broker");
            broker.settings.push(Setting::new("broker.rack", zone, &location));
            inventory.servers.push(broker);
        }
        match uses_kraft {
            true => inventory
                .servers
                .extend((FIRST_CONTROLLER_ID..).take(CONTROLLERS).map(|id| server(id, "controller"))),
            false => inventory.zookeepers = CONTROLLERS,
        }
        let reason = "AWS runs them; the scenario has three, which fail with no zone";
        inventory.remarks.harmless(&location, "controllers", reason);
        inventory.remarks.harmless(
            &location,
            "other arguments and resources",
            "they have no counterpart in the simulated cluster",
        );
        Ok(())
    }

    /// Returns the numbers of brokers and of zones. MSK takes two or three zones, with equally many brokers in each.
    fn size(&self, inventory: &mut Inventory) -> Result<(usize, usize), ImportError> {
        let subnets = self.optional(self.arguments.subnets);
        let zones = subnets
            .as_ref()
            .map(|subnets| subnets.items().map(|all| all.len()).map_err(|reason| (subnets, reason)));
        let (count, key, factor) = match (self.optional("number_of_broker_nodes"), &zones) {
            (None, Some(zones)) if self.arguments.counts_per_zone => {
                let zones =
                    zones.clone().map_err(|(subnets, reason)| subnets.unresolved("subnet_ids", &reason))?;
                let one = Value::new(Kind::text(1), self.block.at());
                (self.optional("broker_per_zone").unwrap_or(one), "broker_per_zone", zones)
            }
            _ => (self.required("number_of_broker_nodes")?, "number_of_broker_nodes", 1),
        };
        let number = count.number().map_err(|reason| count.unresolved(key, &reason))?;
        let brokers = (number as usize).saturating_mul(factor);
        if !(1..=MAX_SERVERS).contains(&brokers) {
            let message = format!("{key}: found {number}, expected 1 to {MAX_SERVERS} brokers");
            return Err(ImportError::new(count.location().clone(), message, "correct the value"));
        }
        let name = if factor == 1 { count.name.as_deref().unwrap_or(key) } else { "the number of brokers" };
        inventory.keys.push((Item::Brokers, Setting::new(name, &brokers.to_string(), count.location())));
        let place = subnets.as_ref().map_or(self.location(), |subnets| subnets.location().clone());
        inventory.keys.push((Item::Zones, Setting::new("the subnets", "", &place)));
        let known = zones.and_then(Result::ok);
        let fitting: Vec<usize> =
            [3, 2].into_iter().filter(|it| brokers % it == 0 && known.is_none_or(|n| n == *it)).collect();
        match fitting[..] {
            [_] => {}
            [] => inventory.remarks.defect(
                count.location(),
                key,
                "MSK needs two or three subnets, with equally many brokers in each",
            ),
            _ => inventory.remarks.difference(
                &place,
                self.arguments.subnets,
                "their number cannot be resolved, and is taken as three",
            ),
        }
        Ok((brokers, fitting.first().copied().unwrap_or(UNNAMED_ZONES.len())))
    }

    /// Returns the version, and whether it is one with KRaft, such as `3.7.x.kraft`.
    fn version(&self) -> Result<(Version, bool), ImportError> {
        let value = self.required("kafka_version")?;
        let text = value.text().map_err(|reason| value.unresolved("kafka_version", &reason))?;
        let location = value.location().clone();
        let Some(number) = Release::parse_number(text) else {
            let message = format!("kafka_version: found \"{text}\", expected a version such as 3.9.x.kraft");
            return Err(ImportError::new(location, message, "correct the value"));
        };
        Ok((Version { number, is_exact: true, location }, text.contains("kraft") || number.0 >= 4))
    }

    /// Returns MSK's defaults with the cluster's configuration over them, and the place of that configuration.
    fn settings(
        &self,
        brokers: usize,
        zones: usize,
        inventory: &mut Inventory,
    ) -> Result<(Vec<Setting>, Option<Location>), ImportError> {
        let has_word = |name: &str, word: &str| {
            self.optional(name).is_some_and(|it| it.text().is_ok_and(|text| text.contains(word)))
        };
        let (location, is_tiered) = (self.location(), has_word("storage_mode", "TIERED"));
        let default = |(name, value): (&str, &str)| Setting::from_image(name, value, &location);
        let mut all = Vec::from(
            [
                ("auto.create.topics.enable", "false"),
                ("default.replication.factor", if zones == 3 { "3" } else { "2" }),
                ("min.insync.replicas", if zones == 3 { "2" } else { "1" }),
                ("unclean.leader.election.enable", if is_tiered { "false" } else { "true" }),
            ]
            .map(default),
        );
        let own = self.configuration(inventory)?;
        all.extend(own.iter().cloned());
        if brokers == 2 && own.iter().all(|setting| setting.name != "offsets.topic.replication.factor") {
            let reason = "MSK does not document its default for two brokers, which is taken as 2";
            inventory.remarks.difference(&location, "offsets.topic.replication.factor", reason);
            all.push(default(("offsets.topic.replication.factor", "2")));
        }
        if has_word(self.arguments.instance_type, "express.") {
            all.extend(FIXED_IN_EXPRESS.map(default));
            inventory.remarks.difference(
                &location,
                "Express brokers",
                "they run as brokers with disks of their own",
            );
        }
        Ok((all, own.last().map(|setting| setting.location.clone())))
    }

    fn configuration(&self, inventory: &mut Inventory) -> Result<Vec<Setting>, ImportError> {
        let mut resources = self.evaluator.module.blocks("resource", &["aws_msk_configuration"]);
        let (arn, argument) = (self.optional(self.arguments.configuration), self.arguments.configuration);
        let creates = self.optional("create_configuration").map_or(Ok(true), |it| {
            it.flag().map_err(|reason| it.unresolved("create_configuration", &reason))
        })?;
        let settings = match arn {
            _ if creates && !self.arguments.source.is_empty() => {
                let own = self.optional(self.arguments.properties);
                own.map_or(Ok(Vec::new()), |value| settings_of(&value, self.arguments.properties))?
            }
            Some(arn) => {
                let address = arn.text().map_err(|reason| arn.unresolved(argument, &reason))?;
                let index = resources
                    .iter()
                    .position(|it| address.strip_prefix("aws_msk_configuration.") == Some(it.name()));
                let index = index
                    .ok_or_else(|| arn.unresolved(argument, "a configuration that is not in these files"))?;
                let text = self.evaluator.at_path(resources.remove(index), "server_properties");
                text.map_or(Ok(Vec::new()), |value| settings_of(&value, "server_properties"))?
            }
            None => Vec::new(),
        };
        for other in resources {
            let subject = format!("aws_msk_configuration.{}", other.name());
            inventory.remarks.harmless(
                &other.at().start,
                subject,
                "the cluster does not refer to it, so it has no effect",
            );
        }
        Ok(settings)
    }
}

/// Reads the text of a properties file, or a map.
fn settings_of(value: &Value, argument: &str) -> Result<Vec<Setting>, ImportError> {
    if let Kind::Text(text) = &value.kind {
        return properties::settings_at(&value.at, text);
    }
    let setting = |(name, value): (String, Value)| {
        value.setting(&name).map_err(|reason| value.unresolved(&name, &reason))
    };
    value.entries().map_err(|reason| value.unresolved(argument, &reason))?.into_iter().map(setting).collect()
}
