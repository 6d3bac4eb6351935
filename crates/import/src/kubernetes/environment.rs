//! The variables, the command and the mounted files of a container in a pod.

use std::cell::RefCell;
use std::rc::Rc;

use super::{at, key, kind, list, text};
use crate::image::Variable;
use crate::location::Passage;
use crate::model::Setting;
use crate::yaml::Node;
use crate::{ImportError, Location, files};

/// A container, with the objects that it can refer to.
pub struct Environment<'a> {
    pub resources: &'a [Rc<Node>],
    /// The `spec` of the pod.
    pub pod: &'a Rc<Node>,
    pub container: &'a Rc<Node>,
    pub pod_name: &'a str,
    /// The first ConfigMap that was mounted where a file was looked for, but that is not among the resources.
    pub missing: RefCell<Option<ImportError>>,
}

impl Environment<'_> {
    /// Returns the variables. A value that cannot be known is `$(…)`, with its source.
    pub fn variables(&self) -> Result<Vec<Variable>, ImportError> {
        let mut all: Vec<Variable> = Vec::new();
        for source in list(self.container, "envFrom") {
            let Some(reference) = at(&source, "configMapRef") else { continue };
            let prefix = text(&source, "prefix")?.unwrap_or_default();
            let map = match self.config_map(reference) {
                Err(_) if key(reference, "optional").value == "true" => continue,
                found => found?,
            };
            for entry in at(map, "data").map_or(&[][..], |data| data.entries()) {
                let (name, value) =
                    (format!("{prefix}{}", entry.key), entry.node.text().unwrap_or_default().to_owned());
                all.retain(|known| known.name != name);
                all.push(Variable { name, value, location: Location::line(&map.origin.file, entry.line) });
            }
        }
        for item in list(self.container, "env") {
            let (value, location) = self.value(&item, &all)?;
            let name = text(&item, "name")?.unwrap_or_default().to_owned();
            all.retain(|known| known.name != name);
            all.push(Variable { name, value, location });
        }
        Ok(all)
    }

    fn value(&self, item: &Rc<Node>, earlier: &[Variable]) -> Result<(String, Location), ImportError> {
        let Some(source) = at(item, "valueFrom") else {
            return Ok((
                expand(text(item, "value")?.unwrap_or_default(), earlier),
                key(item, "value").location,
            ));
        };
        if let Some(reference) = at(source, "configMapKeyRef") {
            let (map, name) = (key(reference, "name").value, key(reference, "key").value);
            let found = self.config_map(reference).ok().and_then(|map| at(map, "data")?.field(&name));
            return Ok(match found {
                Some(node) => (node.text().unwrap_or_default().to_owned(), node.location()),
                None => (
                    format!("$(key {name} of the ConfigMap {map}, which is not in the files)"),
                    item.location(),
                ),
            });
        }
        let value = match text(source, "fieldRef.fieldPath")? {
            Some("metadata.name") => self.pod_name.to_owned(),
            Some(path) if path.contains("pod-index") => {
                self.pod_name.rsplit('-').next().unwrap_or_default().to_owned()
            }
            Some(path) => format!("$({path})"),
            None => "$(a secret or a resource)".to_owned(),
        };
        Ok((value, item.location()))
    }

    /// Returns the words of `command` and `args`, and their place.
    pub fn command(&self, variables: &[Variable]) -> (Vec<String>, Passage) {
        let items = [list(self.container, "command"), list(self.container, "args")].concat();
        let words = items.iter().map(|item| expand(item.text().unwrap_or_default(), variables)).collect();
        (words, items.first().unwrap_or(self.container).passage())
    }

    /// Returns the volume that is mounted at or above a path, with the rest of the path within it.
    pub fn volume_at(&self, path: &str) -> Option<(String, String)> {
        let within = |mount: Rc<Node>| {
            let target = files::join("/", &key(&mount, "mountPath").value);
            let rest = files::join(&key(&mount, "subPath").value, files::relative_to(path, &target)?);
            Some((target.len(), key(&mount, "name").value, rest))
        };
        let (_, volume, rest) = list(self.container, "volumeMounts").into_iter().filter_map(within).max()?;
        Some((volume, rest))
    }

    /// Returns the paths at which this container sees a file of a volume.
    pub fn paths_of(&self, volume: &str, file: &str) -> Vec<String> {
        let path = |mount: Rc<Node>| {
            let sub_path = key(&mount, "subPath").value;
            let rest = if sub_path.is_empty() { file } else { files::relative_to(file, &sub_path)? };
            (key(&mount, "name").value == volume)
                .then(|| files::join(&files::join("/", &key(&mount, "mountPath").value), rest))
        };
        list(self.container, "volumeMounts").into_iter().filter_map(path).collect()
    }

    /// Returns the Secrets that supply variables, each with true if those may be settings that decide a verdict.
    pub fn secrets(&self) -> Vec<(Setting, bool)> {
        let has_bearing = |name: &str| {
            ["REPLICA", "ISR", "UNCLEAN", "ROLES", "VOTERS", "RACK"].iter().any(|word| name.contains(word))
        };
        let secret = |source: Rc<Node>| {
            let name = at(&source, "secretRef").map(|reference| key(reference, "name"))?;
            let is_it = |it: &&Rc<Node>| kind(it) == "Secret" && key(it, "metadata.name").value == name.value;
            let may_decide = self.resources.iter().find(is_it).is_none_or(|secret| {
                let maps = ["data", "stringData"].into_iter().filter_map(|map| secret.field(map));
                maps.flat_map(|map| map.entries()).any(|entry| has_bearing(&entry.key))
            });
            Some((name, may_decide))
        };
        list(self.container, "envFrom").into_iter().filter_map(secret).collect()
    }

    /// Returns the pod's definition of a volume. One from a `volumeClaimTemplate` has none.
    pub fn volume(&self, name: &str) -> Option<Rc<Node>> {
        list(self.pod, "volumes").into_iter().find(|volume| key(volume, "name").value == name)
    }

    /// Returns the file that a ConfigMap puts at a path.
    pub fn read_mounted(&self, path: &str) -> Option<(Passage, Result<String, String>)> {
        let (volume, rest) = self.volume_at(path)?;
        let volume = self.volume(&volume)?;
        if ["secret", "projected"].iter().any(|kind| volume.field(kind).is_some()) {
            let place = Passage::whole_file(path, "");
            return Some((place, Err("it comes from a Secret or a projected volume".to_owned())));
        }
        let reference = at(&volume, "configMap")?;
        let renamed = list(reference, "items").into_iter().find(|item| key(item, "path").value == rest);
        let name = renamed.map_or(rest, |item| key(&item, "key").value);
        let map = self
            .config_map(reference)
            .map_err(|error| _ = self.missing.borrow_mut().get_or_insert(error))
            .ok()?;
        let file = at(map, "data")?.field(&name)?;
        Some((file.passage(), Ok(file.text()?.to_owned())))
    }

    fn config_map(&self, reference: &Rc<Node>) -> Result<&Rc<Node>, ImportError> {
        let name = key(reference, "name").value;
        let is_it = |resource: &&Rc<Node>| {
            kind(resource) == "ConfigMap" && key(resource, "metadata.name").value == name
        };
        self.resources.iter().rfind(is_it).ok_or_else(|| {
            let help = format!("pass its file too; kubectl get configmap {name} -o yaml prints it");
            ImportError::new(reference.location(), format!("the ConfigMap {name} is not in the files"), help)
        })
    }
}

/// Returns true if a value has a part that [`Environment::variables`] could not know, rather than a shell's syntax.
pub fn has_placeholder(value: &str) -> bool {
    let is_source =
        |it: &str| !it.contains([' ', '(']) || it.starts_with("key ") || it.starts_with("a secret");
    let mut parts = value.split("$(").skip(1);
    value.contains("$(") && parts.all(|part| part.split_once(')').is_some_and(|(inner, _)| is_source(inner)))
}

/// Replaces `$(NAME)` as Kubernetes does, which leaves an unknown name as it is.
fn expand(text: &str, variables: &[Variable]) -> String {
    /// A variable that repeats the previous one twice would otherwise grow without bound.
    const MAX_VALUE: usize = 1 << 12;
    let mut parts = text.split("$(");
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once(')').unwrap_or_default();
        match variables.iter().find(|known| known.name == name && known.value.len() <= MAX_VALUE) {
            Some(known) => expanded.extend([&known.value, rest]),
            None => expanded.extend(["$(", part]),
        }
    }
    expanded
}
