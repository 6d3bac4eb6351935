//! The commands that generated steps run.

use serde_json::{Map, Value, json};

/// A run of one of Kafka's tools.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ToolRun {
    pub line: String,
    /// With a name, the step neither waits for the command nor checks its result.
    pub background: Option<String>,
    /// The name and the content of a JSON file that the command reads.
    pub file: Option<(&'static str, Value)>,
    pub stdin: Option<Vec<&'static str>>,
    pub user: Option<&'static str>,
}

impl ToolRun {
    pub fn new(line: String) -> ToolRun {
        ToolRun { line, ..ToolRun::default() }
    }

    pub fn in_background(line: String, name: impl Into<String>) -> ToolRun {
        ToolRun { background: Some(name.into()), ..ToolRun::new(line) }
    }

    pub(super) fn to_json(&self) -> Value {
        let files = self.file.clone().map(|(name, content)| Map::from_iter([(name.to_owned(), content)]));
        json!({
            "command": self.line, "user": self.user, "background": self.background, "files": files,
            "stdin": self.stdin,
        })
    }
}
