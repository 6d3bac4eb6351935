//! Recognises the format of each input file, and reads all of them into an inventory.

use std::rc::Rc;

use super::kubernetes::{self, helm};
use super::model::Inventory;
use super::remark::Remarks;
use super::variables::Variables;
use super::yaml::{self, Node, Origin};
use super::{
    ImportError, Location, MAX_FILE_SIZE, Options, Project, Source, compose, described, properties, running,
    terraform,
};

/// Maximum size of the output of `kafka-topics --describe`, which has a line for each partition.
const MAX_DESCRIPTION_SIZE: usize = 32 << 20;

/// The syntax of an input file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    Yaml,
    Properties,
    Terraform,
    /// Values for the variables of a compose file.
    Environment,
    /// The output of `kafka-topics --describe`.
    Description,
}

impl Syntax {
    /// Detects the syntax from the extension, or else from the content.
    pub fn of(source: &Source<'_>) -> Syntax {
        let name = source.name.to_ascii_lowercase();
        let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
        let assigns = |line: &str| line.split_once('=').is_some_and(|(key, _)| !key.contains([':', ' ']));
        let mut lines = source.text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
        let first = lines.find(|line| !line.is_empty()).unwrap_or_default();
        if ends(&[".env"]) {
            Syntax::Environment
        } else if ends(&[".yml", ".yaml"]) {
            Syntax::Yaml
        } else if ends(&[".tf", ".tofu"])
            || terraform::has_values(&name)
            || terraform::has_resource(source.text)
        {
            Syntax::Terraform
        } else if described::is_description(source.text) {
            Syntax::Description
        } else if ends(&[".properties"]) || assigns(first) {
            Syntax::Properties
        } else {
            Syntax::Yaml
        }
    }
}

/// The input files by what they contain.
#[derive(Default)]
struct Inputs<'a> {
    compose: Vec<Source<'a>>,
    properties: Vec<Source<'a>>,
    resources: Vec<Rc<Node>>,
    helm_values: Vec<Rc<Node>>,
    terraform: Vec<Source<'a>>,
    descriptions: Vec<Source<'a>>,
    remarks: Remarks,
    variables: Variables,
    /// The first file that defines servers, and the name of its format.
    first: Option<(&'a str, &'static str)>,
}

/// Reads the files. Also returns the project if they are compose files.
pub fn read(
    sources: &[Source<'_>],
    options: &Options<'_>,
) -> Result<(Inventory, Option<Project>), ImportError> {
    let mut inputs = Inputs::default();
    sources.iter().try_for_each(|source| inputs.add(source))?;
    let mut inventory = Inventory { remarks: inputs.remarks, ..Inventory::default() };
    // A description has a topic's actual replicas, and of two topics with one name the first counts.
    inputs.descriptions.iter().try_for_each(|source| described::read(source, &mut inventory))?;
    inputs.properties.iter().try_for_each(|source| properties::servers(source, &mut inventory))?;
    helm::read(&inputs.helm_values, &mut inventory)?;
    if !inputs.resources.is_empty() {
        kubernetes::read(&inputs.resources, &mut inventory)?;
    }
    kubernetes::place_spread_pods(&mut inventory);
    if !inputs.terraform.is_empty() {
        terraform::read(&inputs.terraform, options, &mut inventory)?;
    }
    let project = match inputs.compose.is_empty() {
        true => None,
        false => Some(compose::read(&inputs.compose, options, inputs.variables, &mut inventory)?),
    };
    if !inputs.descriptions.is_empty() {
        running::add_missing_servers(&mut inventory);
    }
    Ok((inventory, project))
}

impl<'a> Inputs<'a> {
    fn add(&mut self, source: &Source<'a>) -> Result<(), ImportError> {
        if source.name.ends_with(".tfvars.json") {
            let help = "write its values into a .tfvars file, in a copy of the folder without this one";
            return Err(ImportError::new(
                Location::file(source.name),
                "Terraform's values in JSON are not read",
                help,
            ));
        }
        let syntax = Syntax::of(source);
        let max = if syntax == Syntax::Description { MAX_DESCRIPTION_SIZE } else { MAX_FILE_SIZE };
        if source.text.len() > max {
            let message = format!("this file has {} bytes, expected at most {max}", source.text.len());
            return Err(ImportError::new(
                Location::file(source.name),
                message,
                "pass only the files of a cluster",
            ));
        }
        match syntax {
            Syntax::Environment => self.variables.read(source.text, &Variables::default()),
            Syntax::Description => self.descriptions.push(*source),
            Syntax::Properties => {
                self.properties.push(*source);
                self.check_format(source, "a properties file")?;
            }
            Syntax::Terraform => {
                self.terraform.push(*source);
                self.check_format(source, "Terraform")?;
            }
            Syntax::Yaml => {
                let format = self.add_yaml(source)?;
                self.check_format(source, format)?;
            }
        }
        Ok(())
    }

    fn add_yaml(&mut self, source: &Source<'a>) -> Result<&'static str, ImportError> {
        let origin = Rc::new(Origin::of(source));
        let yaml::Parsed { documents, repeated_keys } = yaml::parse(&origin).map_err(|error| {
            let template = source.text.lines().take(error.location.line).position(|line| line.contains("{{"));
            template.map_or(error, |index| kubernetes::unrendered(Location::line(source.name, index + 1)))
        })?;
        let values = if let [only] = &documents[..] { helm::values(only) } else { None };
        let format = if documents.iter().any(|document| kubernetes::is_resource(document)) {
            self.resources
                .extend(documents.iter().filter(|document| !document.entries().is_empty()).cloned());
            "a Kubernetes resource"
        } else if let Some(values) = values {
            self.helm_values.push(values.clone());
            "values for Helm"
        } else {
            self.compose.push(*source);
            return Ok("a compose file");
        };
        for (key, location) in repeated_keys {
            self.remarks.harmless(&location, key, "repeated, so the earlier value does not count");
        }
        Ok(format)
    }

    fn check_format(&mut self, source: &Source<'a>, format: &'static str) -> Result<(), ImportError> {
        let (first, first_format) = *self.first.get_or_insert((source.name, format));
        if format == first_format {
            return Ok(());
        }
        let message = format!("cannot import {format} together with {first_format} ({first})");
        Err(ImportError::new(Location::file(source.name), message, "import the files of one kind"))
    }
}
