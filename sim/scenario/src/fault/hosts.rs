//! The nodes or clients that a generated step acts on.

use serde::{Serialize, Serializer};

/// A selection of processes, in the forms that a scenario file has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Hosts {
    /// The leader of a partition, such as `orders-0`.
    LeaderOf(String),
    FollowerOf(String),
    /// The sender of the request that the intercept with this name has hit.
    SenderOf(String),
    ReceiverOf(String),
    #[serde(rename = "controller", serialize_with = "active")]
    ActiveController,
    /// A process, a client, an alias, or a word such as `brokers` and `rest`.
    #[serde(untagged)]
    Named(String),
    #[serde(untagged)]
    List(Vec<Hosts>),
}

fn active<S: Serializer>(serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str("active")
}

impl Hosts {
    /// Returns a list, also of a single name.
    pub fn list(names: impl IntoIterator<Item = impl Into<Hosts>>) -> Hosts {
        Hosts::List(names.into_iter().map(Into::into).collect())
    }

    /// Like [`Hosts::list`], but a single name stands alone.
    pub fn one_or_list(names: impl IntoIterator<Item = impl Into<Hosts>>) -> Hosts {
        match Hosts::list(names) {
            Hosts::List(mut all) if all.len() == 1 => all.remove(0),
            list => list,
        }
    }
}

impl From<&str> for Hosts {
    fn from(name: &str) -> Hosts {
        Hosts::Named(name.to_owned())
    }
}

impl From<&String> for Hosts {
    fn from(name: &String) -> Hosts {
        Hosts::Named(name.clone())
    }
}

impl From<String> for Hosts {
    fn from(name: String) -> Hosts {
        Hosts::Named(name)
    }
}
