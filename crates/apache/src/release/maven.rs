//! Fetches a release's jars with the user's Maven, and so with the user's mirrors and credentials.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Command;

use super::error::{ReleaseError, at};
use super::{Context, cache, jars, tools};

/// Returns a directory whose `libs` has the jars of a version.
pub fn fetch(version: &str, context: &Context<'_>) -> Result<PathBuf, ReleaseError> {
    jars::check_version(version)?;
    cache::entry(&format!("jars-{version}"), |dir| {
        (context.announce)(&format!("fetching Apache Kafka {version} with Maven"));
        let pom = dir.join("pom.xml");
        fs::write(&pom, project(version)).map_err(at(&pom))?;
        let mut command = Command::new("mvn");
        command.args(["--batch-mode", "--quiet", "dependency:copy-dependencies", "-DoutputDirectory=libs"]);
        let output = match tools::run_natively(command.current_dir(dir), context) {
            Err(ReleaseError::Io { error, .. }) if error.kind() == ErrorKind::NotFound => {
                return Err(ReleaseError::NoMaven);
            }
            other => other?,
        };
        output.map_err(|text| {
            let first_error = text.lines().find_map(|line| Some(line.split_once("[ERROR] ")?.1));
            ReleaseError::Maven {
                version: version.to_owned(),
                output: first_error.unwrap_or(text.trim()).to_owned(),
            }
        })
    })
}

fn project(version: &str) -> String {
    let dependency = |group: &str, artifact: &str, version: &str| {
        format!(
            "<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId><version>{version}</version></dependency>"
        )
    };
    let dependencies = [
        dependency("org.apache.kafka", "kafka_2.13", version),
        dependency("org.slf4j", "slf4j-api", "1.7.36"),
        dependency("org.slf4j", "slf4j-simple", "1.7.36"),
    ];
    format!(
        "<project><modelVersion>4.0.0</modelVersion><groupId>highwater</groupId><artifactId>kafka</artifactId>\
         <version>1</version><packaging>pom</packaging><dependencies>{}</dependencies></project>\n",
        dependencies.concat()
    )
}
