//! The values of Terraform's expressions.

use std::rc::Rc;

use crate::location::Passage;
use crate::model::Setting;
use crate::{ImportError, Location};

/// A value, with the place where it is written.
#[derive(Clone, Debug)]
pub struct Value {
    pub kind: Kind,
    pub at: Passage,
    /// The variable, local or key that is defined at that place, if any.
    pub name: Option<Rc<str>>,
}

#[derive(Clone, Debug)]
pub enum Kind {
    Null,
    /// A string, a number or a boolean. Terraform converts these into each other where it needs to.
    Text(Rc<str>),
    List(Rc<[Value]>),
    Map(Rc<[(String, Value)]>),
    /// Known only when Terraform runs. The text names the reason, such as `var.brokers, which has no value`.
    Unknown(Rc<str>),
    /// An attribute or an index that does not exist. Unlike an unknown value, it is an error that `try` catches.
    Missing(Rc<str>),
}

impl Kind {
    pub fn text(value: impl ToString) -> Kind {
        Kind::Text(value.to_string().into())
    }

    pub fn unknown(reason: impl ToString) -> Kind {
        Kind::Unknown(reason.to_string().into())
    }
}

impl Value {
    pub fn new(kind: Kind, at: Passage) -> Value {
        Value { kind, at, name: None }
    }

    /// Gives it the name of a definition, unless that only refers to another one.
    pub fn defined_as(self, name: &str) -> Value {
        Value { name: self.name.or_else(|| Some(name.into())), ..self }
    }

    /// Returns it as a setting, which is spelled as on the line to change.
    pub fn setting(&self, name: &str) -> Result<Setting, Rc<str>> {
        let written = self.name.as_deref().unwrap_or(name);
        Ok(Setting::new(name, self.text()?, self.location()).written_as(written))
    }

    pub fn location(&self) -> &Location {
        &self.at.start
    }

    pub fn is_null(&self) -> bool {
        matches!(self.kind, Kind::Null)
    }

    /// Returns the text, or else the reason why there is none.
    pub fn text(&self) -> Result<&str, Rc<str>> {
        if let Kind::Text(text) = &self.kind { Ok(text) } else { Err(self.mismatch("a string or a number")) }
    }

    pub fn number(&self) -> Result<f64, Rc<str>> {
        self.text()?.trim().parse().map_err(|_| self.mismatch("a number"))
    }

    pub fn flag(&self) -> Result<bool, Rc<str>> {
        self.text()?.parse().map_err(|_| self.mismatch("true or false"))
    }

    /// Returns the keys and values of a map, or the indexes and items of a list.
    pub fn entries(&self) -> Result<Vec<(String, Value)>, Rc<str>> {
        match &self.kind {
            Kind::Map(entries) => Ok(entries.to_vec()),
            Kind::List(items) => {
                Ok((0..).map(|index: u32| index.to_string()).zip(items.iter().cloned()).collect())
            }
            _ => Err(self.mismatch("a list or a map")),
        }
    }

    pub fn items(&self) -> Result<Vec<Value>, Rc<str>> {
        Ok(self.entries()?.into_iter().map(|(_, value)| value).collect())
    }

    /// Returns an attribute of a map or an item of a list.
    pub fn get(&self, key: &str) -> Result<Option<Value>, Rc<str>> {
        match &self.kind {
            Kind::Map(entries) => {
                Ok(entries.iter().rfind(|(known, _)| known == key).map(|(_, value)| value.clone()))
            }
            Kind::List(items) => Ok(key.parse().ok().and_then(|index: usize| items.get(index)).cloned()),
            _ => Err(self.mismatch("a list or a map")),
        }
    }

    /// Like [`Value::get`], but what is absent is [`Kind::Missing`].
    pub fn attribute(&self, key: &str) -> Result<Value, Rc<str>> {
        Ok(self.get(key)?.unwrap_or_else(|| Value { kind: Kind::Missing(key.into()), ..self.clone() }))
    }

    fn mismatch(&self, expected: &str) -> Rc<str> {
        match &self.kind {
            Kind::Unknown(reason) => reason.clone(),
            Kind::Missing(key) => format!("the missing key {key}").into(),
            _ => format!("a value that is not {expected}").into(),
        }
    }

    /// Returns the error for an argument whose value is needed, but unknown for this reason.
    pub fn unresolved(&self, argument: &str, reason: &str) -> ImportError {
        let help = "pass all .tf files of the module and a .tfvars file with its variables, \
                    or read the running cluster with --bootstrap-server";
        ImportError::new(
            self.location().clone(),
            format!("{argument} cannot be resolved: it depends on {reason}"),
            help,
        )
    }
}
