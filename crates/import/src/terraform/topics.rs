//! Topics in Terraform: `aws_msk_topic`, and `kafka_topic` of the provider Mongey/kafka.

use std::rc::Rc;

use hcl_edit::structure::Block;

use super::evaluate::Evaluator;
use super::module::In;
use super::value::{Kind, Value};
use crate::model::{Inventory, Topic};

/// Each type of resource, with its arguments for the partitions and the settings.
const RESOURCES: [(&str, &str, &str); 2] =
    [("kafka_topic", "partitions", "config"), ("aws_msk_topic", "partition_count", "configs")];

pub fn read(evaluator: &Evaluator<'_>, inventory: &mut Inventory) {
    for (kind, partitions, config) in RESOURCES {
        for block in evaluator.module.blocks("resource", &[kind]) {
            let read = |bound: Vec<(String, Value)>| topic(evaluator, block, (partitions, config), &bound);
            match instances(evaluator, block)
                .and_then(|all| all.into_iter().map(read).collect::<Result<Vec<_>, _>>())
            {
                Ok(topics) => inventory.topics.extend(topics),
                Err(reason) => {
                    let reason = format!("left out, because it depends on {reason}");
                    inventory.remarks.difference(
                        &block.at().start,
                        format!("{kind}.{}", block.name()),
                        reason,
                    );
                }
            }
        }
    }
}

/// Returns `each` or `count` for each instance of a resource.
fn instances(evaluator: &Evaluator<'_>, block: In<'_, Block>) -> Result<Vec<Vec<(String, Value)>>, Rc<str>> {
    let value = |kind: Kind| Value::new(kind, block.at());
    let object = |name: &str, entries: Vec<(&str, Value)>| {
        let entries = entries.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
        vec![(name.to_owned(), value(Kind::Map(entries)))]
    };
    if let Some(count) = block.argument("count") {
        let indexes = (0..evaluator.argument(count, &[]).number()? as usize).take(super::evaluate::MAX_ITEMS);
        return Ok(indexes.map(|index| object("count", vec![("index", value(Kind::text(index)))])).collect());
    }
    let Some(each) = block.argument("for_each").map(|each| evaluator.argument(each, &[])) else {
        return Ok(vec![Vec::new()]);
    };
    // The keys of a set are its items.
    let key_of = |key: String, item: &Value| {
        if matches!(each.kind, Kind::List(_)) { item.clone() } else { value(Kind::text(key)) }
    };
    Ok(each
        .entries()?
        .into_iter()
        .map(|(key, item)| object("each", vec![("key", key_of(key, &item)), ("value", item)]))
        .collect())
}

fn topic(
    evaluator: &Evaluator<'_>,
    block: In<'_, Block>,
    (partitions, config): (&str, &str),
    bound: &[(String, Value)],
) -> Result<Topic, Rc<str>> {
    let optional =
        |name: &str| block.argument(name).map(|it| evaluator.argument(it, bound)).filter(|it| !it.is_null());
    let required = |name: &str| optional(name).ok_or_else(|| Rc::from(format!("{name}, which is missing")));
    let replicas = required("replication_factor")?;
    let setting = |(name, value): (String, Value)| value.setting(&name);
    let config = optional(config).map_or(Ok(Vec::new()), |map| map.entries())?;
    Ok(Topic {
        partitions: Some(required(partitions)?.number()? as u32),
        replication_factor: Some(replicas.number()? as u32),
        replicas_source: Some(replicas.setting("replication_factor")?),
        config: config.into_iter().map(setting).collect::<Result<_, Rc<str>>>()?,
        ..Topic::new(required("name")?.text()?, block.at().start)
    })
}
