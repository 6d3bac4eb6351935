//! The subject `mirror` of an expectation.

use std::fmt;

use crate::diagnostic::Diagnostic;
use crate::format::names::Names;
use crate::syntax::nearest::suggestion;
use crate::syntax::read;
use crate::syntax::tree::Tree;

/// The topics that mirrors copy from one cluster to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorSubject {
    pub source: String,
    pub target: String,
    /// One topic, by its name on the source.
    pub topic: Option<String>,
    /// One of the groups that have moved.
    pub group: Option<String>,
}

impl fmt::Display for MirrorSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "mirror {}->{}", self.source, self.target)?;
        self.topic.iter().try_for_each(|topic| write!(f, " of {topic}"))?;
        self.group.iter().try_for_each(|group| write!(f, ", group {group}"))
    }
}

pub(super) fn subject(expect: &Tree, names: &Names<'_>) -> Result<MirrorSubject, Diagnostic> {
    let flow = expect.required("mirror")?;
    let error = |text: String| flow.error(text);
    let clusters: Vec<&str> = names.clusters.iter().map(|cluster| cluster.name.as_str()).collect();
    if clusters.len() < 2 {
        return Err(error("a mirror needs two clusters".to_owned()).help("declare them in \"clusters\""));
    }
    let ends = read::text(flow)?.split_once("->").map(|(source, target)| (source.trim(), target.trim()));
    let Some((source, target)) = ends.filter(|(source, target)| source != target) else {
        let example = format!("{}->{}", clusters[0], clusters[1]);
        return Err(error(format!("found {}, expected two clusters such as \"{example}\"", flow.describe())));
    };
    if let Some(unknown) = [source, target].into_iter().find(|name| !clusters.contains(name)) {
        let help = suggestion(unknown, &clusters).unwrap_or_else(|| clusters.join(", "));
        return Err(error(format!("there is no cluster \"{unknown}\"")).help(help));
    }
    let filter = |key: &str| {
        let name = expect.optional(key, read::string)?;
        let prefix = format!("{source}/");
        Ok::<_, Diagnostic>(name.map(|name| name.strip_prefix(&prefix).unwrap_or(&name).to_owned()))
    };
    let (topic, group) = (filter("topic")?, filter("group")?);
    Ok(MirrorSubject { source: source.to_owned(), target: target.to_owned(), topic, group })
}
