//! The functions of Terraform that clusters are usually described with.

use std::rc::Rc;

use super::evaluate::{Evaluator, MAX_ITEMS, Outcome, Scope, unknown_items};
use super::value::{Kind, Value};
use crate::MAX_FILE_SIZE;
use crate::location::Passage;

/// Calls a function. `here` has the place of the call.
pub fn call(
    evaluator: &Evaluator<'_>,
    name: &str,
    arguments: &[Value],
    here: Value,
    scope: Scope<'_>,
) -> Result<Value, Rc<str>> {
    match (name, arguments) {
        // A map of settings is read in the same way before and after its encoding.
        (
            "tostring" | "tonumber" | "tobool" | "tolist" | "toset" | "tomap" | "jsonencode" | "trimspace"
            | "chomp",
            [only],
        ) => Ok(only.clone()),
        ("lookup", [map, key, default @ ..]) => {
            let found = map.attribute(key.text()?)?;
            Ok(default.first().filter(|_| matches!(found.kind, Kind::Missing(_))).cloned().unwrap_or(found))
        }
        ("one", [list]) => Ok(list.get("0")?.unwrap_or(Value { kind: Kind::Null, ..here })),
        ("element", [list, index]) => list.attribute(index.text()?),
        ("coalesce", _) => {
            let is_set = |value: &&Value| !value.is_null() && value.text() != Ok("");
            arguments.iter().find(is_set).cloned().ok_or_else(|| "coalesce() without a value".into())
        }
        ("try", _) => {
            let found = arguments.iter().find(|value| !matches!(value.kind, Kind::Missing(_)));
            found.cloned().ok_or_else(|| "try() without a value".into())
        }
        ("slice", [list, from, to]) => {
            let (from, to) = (from.number()? as usize, to.number()? as usize);
            Ok(match list.items().ok().as_ref().and_then(|items| items.get(from..to)) {
                Some(items) => Value { kind: Kind::List(items.into()), ..here },
                None => unknown_items(to.saturating_sub(from), here),
            })
        }
        ("file" | "templatefile", [path, variables @ ..]) => read(evaluator, path, variables.first(), scope),
        _ => Ok(Value { kind: compute(name, arguments, &here)?, ..here }),
    }
}

fn compute(name: &str, arguments: &[Value], here: &Value) -> Outcome {
    let numbers = || arguments.iter().map(Value::number).collect::<Result<Vec<f64>, _>>();
    let entries = || -> Result<Vec<(String, Value)>, Rc<str>> {
        let all = arguments
            .iter()
            .filter(|it| !it.is_null())
            .map(Value::entries)
            .collect::<Result<Vec<_>, _>>()?
            .concat();
        if all.len() > MAX_ITEMS { Err("a list that is too large".into()) } else { Ok(all) }
    };
    Ok(match (name, arguments) {
        ("length", [only]) => Kind::text(
            only.text().map(|text| text.chars().count()).or_else(|_| only.items().map(|it| it.len()))?,
        ),
        ("min", [_, ..]) => Kind::text(numbers()?.into_iter().fold(f64::MAX, f64::min)),
        ("max", [_, ..]) => Kind::text(numbers()?.into_iter().fold(f64::MIN, f64::max)),
        ("ceil", [only]) => Kind::text(only.number()?.ceil()),
        ("floor", [only]) => Kind::text(only.number()?.floor()),
        ("range", [count]) => {
            let numbers = (0..count.number()? as usize).take(MAX_ITEMS);
            Kind::List(numbers.map(|number| Value { kind: Kind::text(number), ..here.clone() }).collect())
        }
        ("concat" | "values", _) => Kind::List(entries()?.into_iter().map(|(_, value)| value).collect()),
        ("merge", _) => {
            let mut merged: Vec<(String, Value)> = Vec::new();
            for (key, value) in entries()? {
                merged.retain(|(known, _)| *known != key);
                merged.push((key, value));
            }
            Kind::Map(merged.into())
        }
        ("join", [separator, list]) => {
            let items = list.items()?;
            let texts = items.iter().map(Value::text).collect::<Result<Vec<_>, _>>()?;
            let separator = separator.text()?;
            if texts.iter().map(|text| text.len() + separator.len()).sum::<usize>() > MAX_FILE_SIZE / 16 {
                return Err("a text that is too large".into());
            }
            Kind::text(texts.join(separator))
        }
        _ => return Err(format!("the function {name}(), which is not evaluated").into()),
    })
}

/// Reads a file, as a template if there are `variables`.
fn read(
    evaluator: &Evaluator<'_>,
    path: &Value,
    variables: Option<&Value>,
    scope: Scope<'_>,
) -> Result<Value, Rc<str>> {
    let path = path.text()?;
    let path = evaluator.module.locate(path).ok_or_else(|| format!("{path}, whose folder is not known"))?;
    let text =
        evaluator.files.read(&path).map_err(|reason| format!("{path}, which was not read: {reason}"))?;
    let at = Passage::whole_file(&evaluator.files.display_name(&path), &text);
    let Some(variables) = variables else { return Ok(Value::new(Kind::text(text), at)) };
    let template =
        hcl_edit::parser::parse_template(&text).map_err(|error| format!("{path}: {}", error.message()))?;
    let bound = variables.entries()?;
    let kind = evaluator.template(template.iter(), scope.with(&bound))?;
    Ok(Value::new(kind, at))
}
