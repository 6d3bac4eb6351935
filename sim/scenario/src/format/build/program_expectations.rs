//! Rejects expectations and options that the verdict on programs cannot honour.

use crate::checker_names::Checker;
use crate::diagnostic::Diagnostic;
use crate::syntax::tree::Tree;
use crate::{Client, ClientKind, ExpectField};

/// The checkers of programs, which run only at the end.
const AT_THE_END: [Checker; 9] = [
    Checker::MissingResult,
    Checker::AbortedInput,
    Checker::DuplicateResult,
    Checker::ReorderedResult,
    Checker::NoProgress,
    Checker::DifferentState,
    Checker::WrongResult,
    Checker::WrongRoute,
    Checker::Crash,
];

pub(super) fn check(root: &Tree, clients: &[Client]) -> Result<(), Diagnostic> {
    let (mut programs, mut has_delivery) = (Vec::new(), false);
    for client in clients {
        let ClientKind::Program(program) = &client.kind else { continue };
        programs.extend(client.processes().into_iter().chain([client.name.clone()]));
        has_delivery |= program.delivery.is_some();
    }
    if !programs.is_empty() {
        super::delivery::check_producer_references(root, clients)?;
    }
    check_steps(root.field("steps"), &programs)?;
    let finally = |key: &str| root.field("finally")?.field(key);
    if let Some(restore) =
        finally("restore").filter(|restore| has_delivery && restore.boolean() == Some(false))
    {
        let text = "a scenario with a \"delivery\" is always restored, so that its program can catch up";
        return Err(restore.error(text).help("remove \"restore\""));
    }
    let expectations = finally("expect").map_or(&[][..], Tree::one_or_many);
    expectations.iter().try_for_each(|expect| check_fields(expect, &programs, true))
}

fn check_steps(steps: Option<&Tree>, programs: &[String]) -> Result<(), Diagnostic> {
    for step in steps.map_or(&[][..], Tree::one_or_many) {
        check_steps(step.field("repeat").and_then(|repeat| repeat.field("steps")), programs)?;
        let Some(expect) = step.field("expect") else { continue };
        check_fields(expect, programs, false)?;
        let violation = expect.field("violation").filter(|_| !programs.is_empty());
        let violation = violation.map(|name| name.field("not").unwrap_or(name));
        if let Some(name) =
            violation.filter(|name| AT_THE_END.iter().any(|late| name.text() == Some(late.name())))
        {
            let text = match name.text() == Some(Checker::Crash.name()) {
                true => "a program's crashes are reported only at the end of the run",
                false => "a program's delivery is checked only at the end of the run",
            };
            return Err(name.error(text).help("list the name in \"finally\": { \"violations\": […] }"));
        }
    }
    Ok(())
}

fn check_fields(expect: &Tree, programs: &[String], is_final: bool) -> Result<(), Diagnostic> {
    use ExpectField::*;
    let Some(name) =
        expect.field("client").and_then(Tree::text).filter(|name| programs.iter().any(|p| p == name))
    else {
        let starts = expect.entries().iter().find(|entry| entry.key == Starts.key());
        let refusal = starts.map(|entry| entry.key_error("only a program has \"starts\""));
        return refusal.map_or(Ok(()), |error| Err(error.help("name a program in \"client\"")));
    };
    for entry in expect.entries() {
        let is_any = |fields: &[ExpectField]| fields.iter().any(|field| field.key() == entry.key);
        let (problem, help) = if is_any(&[Failed, Indefinite, Latency]) {
            ("its frames do not show", "expect \"acked\" or \"last_error\"")
        } else if is_any(&[Lost, Duplicated]) && !is_final {
            ("only the end of the run shows", "move the expectation to \"finally\"")
        } else {
            continue;
        };
        let text = format!("{name} is a program, and {problem} \"{}\"", entry.key);
        return Err(entry.key_error(text).help(help));
    }
    Ok(())
}
