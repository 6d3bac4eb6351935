//! `swarm`: values in a scenario file that each seed draws at random, such as the number of brokers.
//!
//! Each parameter has its own random stream, so removing one does not change the others. The file without any
//! draws is also a valid scenario, and is the one that is validated, shown and listed.

use std::sync::Arc;

use world::rng::derive;

use super::build::{self, Timing};
use super::overrides;
use crate::diagnostic::Diagnostic;
use crate::syntax::tree::{Kind, Tree};
use crate::{Scenario, format};

/// Maximum number of values in a range.
const MAX_RANGE_LEN: i64 = 1_000;

/// A JSON pointer and the values that may be drawn for it.
#[derive(Clone, Debug)]
struct Parameter {
    pointer: String,
    values: Vec<Tree>,
}

/// The randomized parameters, and the scenario file that they apply to.
#[derive(Clone, Debug)]
pub struct Swarm {
    root: Tree,
    name: String,
    text: String,
    variant: Option<String>,
    variants: Vec<String>,
    about: Option<String>,
    parameters: Vec<Parameter>,
}

/// Swarms are equal if they draw for the same pointers in the same file.
impl PartialEq for Swarm {
    fn eq(&self, other: &Swarm) -> bool {
        let key = |swarm: &Swarm| {
            let parameters = swarm.parameters.iter().map(|p| (p.pointer.clone(), p.values.len()));
            (swarm.name.clone(), swarm.variant.clone(), parameters.collect::<Vec<_>>())
        };
        key(self) == key(other) && self.text == other.text
    }
}

/// Parses `swarm`. Each value must give a valid scenario when it is applied on its own.
pub(crate) fn swarm(
    root: &Tree,
    scenario: &Scenario,
    text: &str,
    variants: &[String],
) -> Result<Option<Arc<Swarm>>, Diagnostic> {
    let Some(tree) = root.field("swarm") else { return Ok(None) };
    let mut parameters = Vec::new();
    for entry in tree.entries() {
        let values = match &entry.value.kind {
            Kind::List(values) if !values.is_empty() => values.clone(),
            Kind::Text(range) => range_of(range, &entry.value)?,
            _ => {
                return Err(entry.value.error(format!(
                    "found {}, expected values to draw from such as [1, 3, 5], or a range such as \"3..5\"",
                    entry.value.describe()
                )));
            }
        };
        for value in &values {
            let mut changed = root.clone();
            overrides::set(&mut changed, &entry.key, entry.key_span.clone(), value.clone())?;
            format::SCENARIO.check(&changed)?;
            build::scenario(
                &changed,
                &scenario.name,
                text,
                scenario.variant.as_deref(),
                variants,
                Timing::Checked,
                scenario.cluster.implementation,
            )?;
        }
        parameters.push(Parameter { pointer: entry.key.clone(), values });
    }
    Ok(Some(Arc::new(Swarm {
        root: root.clone(),
        name: scenario.name.clone(),
        text: text.to_owned(),
        variant: scenario.variant.clone(),
        variants: variants.to_vec(),
        about: scenario.about.clone(),
        parameters,
    })))
}

/// Expands `3..5` to the numbers 3, 4 and 5.
fn range_of(text: &str, tree: &Tree) -> Result<Vec<Tree>, Diagnostic> {
    let numbers = text.split_once("..").and_then(|(low, high)| {
        let (low, high): (i64, i64) = (low.parse().ok()?, high.parse().ok()?);
        (low <= high && high - low < MAX_RANGE_LEN).then_some(low..=high)
    });
    let numbers = numbers.ok_or_else(|| {
        tree.error(format!("\"{text}\" is not a range of whole numbers, expected one such as \"3..5\""))
            .help("for other values, use a list")
    })?;
    Ok(numbers.map(|n| Tree { span: tree.span.clone(), kind: Kind::Number(n.to_string()) }).collect())
}

impl Scenario {
    /// Returns the scenario that `seed` runs, with the values of `swarm` drawn if there are any.
    pub fn drawn(&self, seed: u64) -> Result<Scenario, Diagnostic> {
        let Some(swarm) = &self.swarm else { return Ok(self.clone()) };
        let mut root = swarm.root.clone();
        let mut drawn = Vec::new();
        for parameter in &swarm.parameters {
            let mut rng = derive(seed, &format!("swarm{}", parameter.pointer));
            let value = &parameter.values[rng.below(parameter.values.len() as u64) as usize];
            drawn.push((parameter.pointer.clone(), value.to_json().to_string()));
            overrides::set(&mut root, &parameter.pointer, value.span.clone(), value.clone())?;
        }
        format::SCENARIO.check(&root)?;
        let scenario = build::scenario(
            &root,
            &swarm.name,
            &swarm.text,
            swarm.variant.as_deref(),
            &swarm.variants,
            Timing::Checked,
            self.cluster.implementation,
        )?;
        Ok(Scenario {
            about: swarm.about.clone().or(scenario.about),
            drawn,
            override_warnings: self.override_warnings.clone(),
            is_generated: self.is_generated,
            secrets: self.secrets.clone(),
            functions: self.functions.clone(),
            source: self.source.clone(),
            ..scenario
        })
    }
}
