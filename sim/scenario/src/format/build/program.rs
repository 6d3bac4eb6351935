//! Builds a client of the kind `program` or `function`.

use wire::sorted::SortedMap;
use world::program::{DIR_VARIABLE, INSTANCE_VARIABLE};

use crate::diagnostic::Diagnostic;
use crate::format::names::Names;
use crate::format::program::{Delivery, Guarantee, InputFilter, Program, Sink};
use crate::syntax::read;
use crate::syntax::read::scalar_to_string;
use crate::syntax::tree::Tree;

/// The value of `delivery.to` for results that the program prints.
const STDOUT: &str = "stdout";

pub(super) fn program(tree: &Tree) -> Result<Program, Diagnostic> {
    let words = tree.required("command")?;
    let command: Vec<String> = words.one_or_many().iter().map(os_string).collect::<Result<_, _>>()?;
    if command.first().is_none_or(String::is_empty) {
        return Err(words
            .error("this command names no executable")
            .help("list the executable and its arguments, such as [\"python3\", \"billing.py\"]"));
    }
    with_command(tree, command)
}

pub(super) fn with_command(tree: &Tree, command: Vec<String>) -> Result<Program, Diagnostic> {
    Ok(Program {
        command,
        dir: tree.optional("dir", os_string)?,
        env: tree.optional("env", environment)?.unwrap_or_default(),
        delivery: tree.optional("delivery", delivery)?,
    })
}

/// Parses a value that is passed to the operating system, whose strings end at a NUL.
fn os_string(tree: &Tree) -> Result<String, Diagnostic> {
    let text = scalar_to_string(tree);
    if text.contains('\0') {
        return Err(tree.error("a program cannot be given the character NUL"));
    }
    Ok(text)
}

fn environment(tree: &Tree) -> Result<SortedMap<String, String>, Diagnostic> {
    let mut variables = SortedMap::new();
    for entry in tree.entries() {
        let name = entry.key.as_str();
        let refuse = |text| Err(entry.key_error(text));
        if name.is_empty() || name.contains(['=', '\0']) {
            return refuse("the name of an environment variable cannot be empty or contain \"=\" or NUL");
        }
        if name == DIR_VARIABLE || name == INSTANCE_VARIABLE {
            return refuse("Highwater sets this variable for each process; choose another name");
        }
        let value = os_string(&entry.value)?;
        // The command that a report gives would otherwise run with other values, without saying so.
        if value == wire::security::HIDDEN {
            let text =
                format!("the value of {name} was hidden in the report or film that this is copied from");
            return Err(entry.value.error(text).help("fill it in again"));
        }
        variables.insert(entry.key.clone(), value);
    }
    Ok(variables)
}

fn delivery(tree: &Tree) -> Result<Delivery, Diagnostic> {
    let (from, to) = (tree.optional("from", read::string)?, tree.required("to")?);
    let sink = match read::text(to)? {
        STDOUT if from.is_none() => {
            return Err(to.error("printed results need an input topic").help("name it in \"from\""));
        }
        STDOUT => Sink::Stdout,
        topic if from.as_deref() == Some(topic) => {
            return Err(to.error("\"from\" and \"to\" are the same topic").help(
                "results could not be told from inputs: write them to another topic, or to \"stdout\"",
            ));
        }
        topic => Sink::Topic(topic.to_owned()),
    };
    let guarantee = Guarantee::of_delivery(tree)?;
    let ordered = tree.field("ordered").and_then(Tree::boolean).unwrap_or(false);
    if let Some(only) = tree.field("only").filter(|_| from.is_none()) {
        return Err(only
            .error("\"only\" selects inputs, and there are none")
            .help("name the input topic in \"from\""));
    }
    Ok(Delivery { from, to: sink, guarantee, ordered, only: tree.optional("only", InputFilter::read)? })
}

impl Guarantee {
    /// Returns the guarantee that a delivery names, or the default.
    pub fn of_delivery(delivery: &Tree) -> Result<Guarantee, Diagnostic> {
        let named =
            delivery.optional("guarantee", |it| read::one_of(it, &Guarantee::ALL, Guarantee::name))?;
        Ok(named.unwrap_or(Guarantee::AtLeastOnce))
    }
}

impl InputFilter {
    pub fn read(tree: &Tree) -> Result<InputFilter, Diagnostic> {
        InputFilter::new(read::text(tree)?)
            .map_err(|error| tree.error("this is not a regular expression").help(error.to_string()))
    }
}

/// Checks the names of the topics in a program's `delivery`.
pub(super) fn check_topic_references(delivery: &Tree, names: &mut Names<'_>) -> Result<(), Diagnostic> {
    let to = delivery.field("to").filter(|to| to.text() != Some(STDOUT));
    for topic in delivery.field("from").into_iter().chain(to) {
        names.check_topic(read::text(topic)?, &topic.span)?;
    }
    Ok(())
}
