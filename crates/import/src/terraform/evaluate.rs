//! Evaluates expressions as far as the files allow. The rest is unknown, which matters only where it is needed.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use hcl_edit::expr::{
    BinaryOp, BinaryOperator, Expression, ForExpr, ObjectKey, ObjectValue, Traversal, TraversalOperator,
    UnaryOperator,
};
use hcl_edit::structure::{Attribute, Block};
use hcl_edit::template::Element;

use super::functions;
use super::module::{File, In, Module};
use super::value::{Kind, Value};
use crate::{Files, Location, MAX_FILE_SIZE};

/// Maximum nesting of expressions and references. Locals can refer to each other in a circle.
const MAX_DEPTH: usize = 48;
/// Maximum number of expressions and items that are evaluated in all.
const MAX_STEPS: usize = 1_000_000;
/// Maximum length of a list that an expression builds.
pub const MAX_ITEMS: usize = 2_000;

/// A value, or the reason why it is unknown.
pub type Outcome = Result<Kind, Rc<str>>;

pub struct Evaluator<'a> {
    pub module: &'a Module,
    pub files: &'a dyn Files,
    steps: Cell<usize>,
    /// The values of variables and locals, by their place and name.
    definitions: RefCell<BTreeMap<(Location, String), Value>>,
}

/// The place of an expression, and the variables that `for`, `for_each` and `templatefile` have bound there.
#[derive(Clone, Copy)]
pub struct Scope<'a> {
    pub file: &'a File,
    pub bound: &'a [(String, Value)],
    depth: usize,
}

impl<'a> Scope<'a> {
    /// Replaces the bound variables.
    pub fn with(self, bound: &'a [(String, Value)]) -> Scope<'a> {
        Scope { bound, ..self }
    }
}

impl<'a> Evaluator<'a> {
    pub fn new(module: &'a Module, files: &'a dyn Files) -> Evaluator<'a> {
        Evaluator { module, files, steps: Cell::new(0), definitions: RefCell::default() }
    }

    pub fn argument(&self, argument: In<'_, Attribute>, bound: &[(String, Value)]) -> Value {
        self.value(&argument.item.value, Scope { file: argument.file, bound, depth: 0 })
    }

    /// Evaluates the argument at a path such as `configuration_info.arn`, whose block may be dynamic.
    pub fn at_path(&self, block: In<'_, Block>, path: &str) -> Option<Value> {
        let Some((outer, name)) = path.split_once('.') else {
            return Some(self.argument(block.argument(path)?, &[]));
        };
        if let Some(inner) = block.block(outer, &[]) {
            return self.at_path(inner, name);
        }
        let dynamic = block.block("dynamic", &[outer])?;
        let each = self.argument(dynamic.argument("for_each")?, &[]);
        let item = match each.items() {
            Ok(items) => items.into_iter().next()?,
            Err(reason) => return Some(Value { kind: Kind::Unknown(reason), ..each }),
        };
        let iterator = Value { kind: Kind::Map([("value".to_owned(), item)].into()), ..each };
        Some(self.argument(dynamic.block("content", &[])?.argument(name)?, &[(outer.to_owned(), iterator)]))
    }

    pub fn value(&self, expression: &Expression, outer: Scope<'_>) -> Value {
        let scope = Scope { depth: outer.depth + 1, ..outer };
        let here = |kind: Kind| Value::new(kind, scope.file.at(expression));
        if scope.depth > MAX_DEPTH || self.charge(1).is_err() {
            return here(Kind::unknown("expressions that are circular or too large"));
        }
        // A reference keeps the place of its definition, since that is the line to change.
        let found = match expression {
            Expression::Parenthesis(inner) => Ok(self.value(inner.inner(), scope)),
            Expression::Traversal(traversal) => self.traverse(traversal, scope),
            Expression::Variable(name) => bound(name.as_str(), scope).ok_or_else(|| name.as_str().into()),
            Expression::Conditional(choice) => self
                .value(&choice.cond_expr, scope)
                .flag()
                .map(|holds| self.value(if holds { &choice.true_expr } else { &choice.false_expr }, scope)),
            Expression::FuncCall(call) => {
                let arguments: Vec<Value> =
                    call.args.iter().map(|argument| self.value(argument, scope)).collect();
                functions::call(self, call.name.name.as_str(), &arguments, here(Kind::Null), scope)
            }
            _ => self.build(expression, scope).map(here),
        };
        // Making or passing on a long list costs as much as many expressions.
        let size = |value: &Value| match &value.kind {
            Kind::List(items) => items.len(),
            Kind::Map(entries) => entries.len(),
            Kind::Text(text) => text.len() / 64,
            _ => 0,
        };
        let found = found.and_then(|value| self.charge(size(&value)).map(|()| value));
        found.unwrap_or_else(|reason| here(Kind::Unknown(reason)))
    }

    /// Evaluates an expression that makes a new value.
    fn build(&self, expression: &Expression, scope: Scope<'_>) -> Outcome {
        Ok(match expression {
            Expression::Bool(flag) => Kind::text(flag.value()),
            Expression::Number(number) => Kind::text(number.value()),
            Expression::String(text) => Kind::text(text.value()),
            Expression::Array(items) => {
                Kind::List(items.iter().map(|item| self.value(item, scope)).collect())
            }
            Expression::Object(object) => {
                let mut entries = Vec::new();
                for (key, value) in object.iter() {
                    let key = match key {
                        ObjectKey::Ident(name) => name.as_str().to_owned(),
                        ObjectKey::Expression(key) => self.value(key, scope).text()?.to_owned(),
                    };
                    let value = self.value(value.expr(), scope).defined_as(&key);
                    entries.push((key, value));
                }
                Kind::Map(entries.into())
            }
            Expression::StringTemplate(template) => self.template(template.iter(), scope)?,
            Expression::HeredocTemplate(heredoc) => self.template(heredoc.template.iter(), scope)?,
            Expression::UnaryOp(operation) => {
                match (operation.operator.value(), self.value(&operation.expr, scope)) {
                    (UnaryOperator::Neg, operand) => Kind::text(-operand.number()?),
                    (UnaryOperator::Not, operand) => Kind::text(!operand.flag()?),
                }
            }
            Expression::BinaryOp(operation) => self.binary(operation, scope)?,
            Expression::ForExpr(each) => self.for_each(each, scope)?,
            _ => Kind::Null,
        })
    }

    pub fn template<'e>(&self, elements: impl Iterator<Item = &'e Element>, scope: Scope<'_>) -> Outcome {
        let mut text = String::new();
        for element in elements {
            match element {
                Element::Literal(literal) => text += literal.value(),
                Element::Interpolation(part) => text += self.value(&part.expr, scope).text()?,
                Element::Directive(_) => return Err("a template with %{ … }, which is not evaluated".into()),
            }
            if text.len() > MAX_FILE_SIZE / 16 {
                return Err("a template that is too large".into());
            }
        }
        Ok(Kind::text(text))
    }

    fn binary(&self, operation: &BinaryOp, scope: Scope<'_>) -> Outcome {
        use BinaryOperator::*;
        let (left, right) = (self.value(&operation.lhs_expr, scope), self.value(&operation.rhs_expr, scope));
        let is_equal = || match (&left.kind, &right.kind) {
            (Kind::Unknown(reason), _) | (_, Kind::Unknown(reason)) => Err(reason.clone()),
            (Kind::Null, _) | (_, Kind::Null) => Ok(left.is_null() && right.is_null()),
            _ => Ok(left.text()? == right.text()?),
        };
        Ok(match operation.operator.value() {
            Eq => Kind::text(is_equal()?),
            NotEq => Kind::text(!is_equal()?),
            And => Kind::text(left.flag()? && right.flag()?),
            Or => Kind::text(left.flag()? || right.flag()?),
            Less => Kind::text(left.number()? < right.number()?),
            LessEq => Kind::text(left.number()? <= right.number()?),
            Greater => Kind::text(left.number()? > right.number()?),
            GreaterEq => Kind::text(left.number()? >= right.number()?),
            Plus => Kind::text(left.number()? + right.number()?),
            Minus => Kind::text(left.number()? - right.number()?),
            Mul => Kind::text(left.number()? * right.number()?),
            Div => Kind::text(left.number()? / right.number()?),
            Mod => Kind::text(left.number()? % right.number()?),
        })
    }

    fn for_each(&self, each: &ForExpr, outer: Scope<'_>) -> Outcome {
        let mut results = Vec::new();
        for (key, value) in self.value(&each.intro.collection_expr, outer).entries()? {
            let mut bound = outer.bound.to_vec();
            let key = Value { kind: Kind::text(key), ..value.clone() };
            bound.extend(each.intro.key_var.iter().map(|name| (name.as_str().to_owned(), key.clone())));
            bound.push((each.intro.value_var.as_str().to_owned(), value));
            let scope = outer.with(&bound);
            if each.cond.as_ref().map_or(Ok(true), |condition| self.value(&condition.expr, scope).flag())? {
                let key = each.key_expr.as_ref().map_or(key, |key| self.value(key, scope));
                results.push((key.text()?.to_owned(), self.value(&each.value_expr, scope)));
            }
        }
        Ok(match each.key_expr {
            Some(_) => Kind::Map(results.into()),
            None => Kind::List(results.into_iter().map(|(_, value)| value).collect()),
        })
    }

    fn traverse(&self, traversal: &Traversal, scope: Scope<'_>) -> Result<Value, Rc<str>> {
        let operators: Vec<&TraversalOperator> =
            traversal.operators.iter().map(|operator| operator.value()).collect();
        let names: Vec<&str> = operators.iter().map_while(|operator| attribute_name(operator)).collect();
        let (start, used) = match (&traversal.expr, &names[..]) {
            (Expression::Variable(root), [name, output, ..]) if root.as_str() == "module" => {
                (self.output(name, output, scope)?, 2)
            }
            (Expression::Variable(root), [name, ..]) if bound(root, scope).is_none() => {
                (self.reference(root, name, scope)?, 1)
            }
            (start, _) => (self.value(start, scope), 0),
        };
        self.apply(start, &operators[used..], scope)
    }

    fn apply(
        &self,
        mut value: Value,
        operators: &[&TraversalOperator],
        scope: Scope<'_>,
    ) -> Result<Value, Rc<str>> {
        for (index, operator) in operators.iter().enumerate() {
            let key = match operator {
                _ if matches!(value.kind, Kind::Missing(_)) => break,
                TraversalOperator::GetAttr(name) => name.as_str().to_owned(),
                TraversalOperator::Index(index) => self.value(index, scope).text()?.to_owned(),
                TraversalOperator::LegacyIndex(index) => index.value().to_string(),
                TraversalOperator::AttrSplat(_) | TraversalOperator::FullSplat(_) => {
                    let of_item = |item: Value| {
                        let rest = self.apply(item.clone(), &operators[index + 1..], scope);
                        rest.unwrap_or_else(|reason| Value { kind: Kind::Unknown(reason), ..item })
                    };
                    return Ok(Value {
                        kind: Kind::List(self.items_of(&value)?.into_iter().map(of_item).collect()),
                        ..value
                    });
                }
            };
            value = value.attribute(&key)?;
        }
        Ok(value)
    }

    /// Gives a variable's value the defaults of the `optional` attributes in its type.
    fn with_defaults(&self, value: Value, of_type: &Expression, scope: Scope<'_>) -> Value {
        let Some((call, inner)) = of_type.as_func_call().and_then(|call| Some((call, call.args.get(0)?)))
        else {
            return value;
        };
        let each = |item: &Value| self.with_defaults(item.clone(), inner, scope);
        let kind = match (call.name.name.as_str(), &value.kind, inner.as_object()) {
            _ if self.charge(1).is_err() => Kind::unknown("expressions that are too large"),
            ("optional", Kind::Null, _) => {
                return call.args.get(1).map_or(value, |default| each(&self.value(default, scope)));
            }
            ("optional", ..) => return each(&value),
            ("object", Kind::Map(_), Some(attributes)) => {
                let complete = |(name, of_type): (&ObjectKey, &ObjectValue)| {
                    let name = name.as_ident()?.as_str();
                    let given = value.get(name).ok()?.unwrap_or(Value { kind: Kind::Null, ..value.clone() });
                    Some((name.to_owned(), self.with_defaults(given, of_type.expr(), scope)))
                };
                Kind::Map(attributes.iter().filter_map(complete).collect())
            }
            ("map", Kind::Map(entries), _) => {
                Kind::Map(entries.iter().map(|(key, item)| (key.clone(), each(item))).collect())
            }
            ("list" | "set", Kind::List(items), _) => Kind::List(items.iter().map(each).collect()),
            _ => return value,
        };
        Value { kind, ..value }
    }

    /// Returns the items of a list, and counts them as steps.
    fn items_of(&self, list: &Value) -> Result<Vec<Value>, Rc<str>> {
        let items = list.items()?;
        self.charge(items.len())?;
        Ok(items)
    }

    fn charge(&self, steps: usize) -> Result<(), Rc<str>> {
        self.steps.set(self.steps.get().saturating_add(steps));
        if self.steps.get() > MAX_STEPS { Err("expressions that are too large".into()) } else { Ok(()) }
    }

    /// Evaluates an argument elsewhere.
    fn definition(&self, argument: In<'_, Attribute>, scope: Scope<'_>) -> Value {
        self.once(argument, || {
            self.value(&argument.item.value, Scope { file: argument.file, bound: &[], ..scope })
        })
    }

    /// Returns the value that belongs to an argument, which is computed only the first time.
    fn once(&self, argument: In<'_, Attribute>, compute: impl FnOnce() -> Value) -> Value {
        let key = (argument.file.at(argument.item).start, argument.item.key.as_str().to_owned());
        let known = self.definitions.borrow().get(&key).cloned();
        let value = known.unwrap_or_else(compute);
        self.definitions.borrow_mut().insert(key, value.clone());
        value
    }

    /// Evaluates `module.NAME.OUTPUT`. The usual module for a VPC makes a subnet for each range in the input of that name.
    fn output(&self, name: &str, output: &str, scope: Scope<'_>) -> Result<Value, Rc<str>> {
        let call =
            self.module.block_beside(scope.file, "module", &[name]).filter(|_| output.ends_with("_subnets"));
        let input =
            call.and_then(|call| call.argument(output)).ok_or_else(|| format!("module.{name}.{output}"))?;
        Ok(self.definition(input, scope))
    }

    /// Evaluates `ROOT.NAME`.
    fn reference(&self, root: &str, name: &str, scope: Scope<'_>) -> Result<Value, Rc<str>> {
        let found = match root {
            "var" => {
                let source = self.module.variable(scope.file, name)?;
                let is_default = source.item.key.as_str() != name;
                let written = if is_default { format!("the default of var.{name}") } else { name.to_owned() };
                let value = self.definition(source, scope).defined_as(&written);
                let of_type = self
                    .module
                    .block_beside(scope.file, "variable", &[name])
                    .and_then(|it| it.argument("type"));
                Some(match of_type {
                    Some(of_type @ In { file, item }) => {
                        self.once(of_type, || self.with_defaults(value, &item.value, Scope { file, ..scope }))
                    }
                    None => value,
                })
            }
            "local" => self
                .module
                .local(scope.file, name)
                .map(|local| self.definition(local, scope).defined_as(name)),
            "path" => {
                let folder =
                    if name == "module" { self.module.path_of(scope.file) } else { Some(String::new()) };
                folder.map(|folder| Value::new(Kind::text(format!("./{folder}")), Default::default()))
            }
            _ => self
                .module
                .block_beside(scope.file, "resource", &[root, name])
                .map(|it| self.resource(it, scope))
                .transpose()?,
        };
        found.ok_or_else(|| format!("{root}.{name}").into())
    }

    /// Of a resource, only the number of instances is known. Its `arn` is its address, by which it can be found again.
    fn resource(&self, block: In<'_, Block>, scope: Scope<'_>) -> Result<Value, Rc<str>> {
        let value = |kind: Kind| Value::new(kind, block.at());
        let address = block.item.labels.iter().map(|label| label.as_str()).collect::<Vec<_>>().join(".");
        let attributes = [
            ("arn", Kind::text(&address)),
            ("id", Kind::unknown(&address)),
            ("latest_revision", Kind::unknown(&address)),
        ];
        let instance = value(Kind::Map(attributes.map(|(name, kind)| (name.to_owned(), value(kind))).into()));
        let argument = |name: &str| block.argument(name).map(|argument| self.definition(argument, scope));
        Ok(match (argument("count"), argument("for_each")) {
            (Some(count), _) => {
                value(Kind::List(vec![instance; (count.number()? as usize).min(MAX_ITEMS)].into()))
            }
            (_, Some(each)) => value(Kind::Map(
                each.entries()?.into_iter().map(|(key, _)| (key, instance.clone())).collect(),
            )),
            _ => instance,
        })
    }
}

fn bound(name: &str, scope: Scope<'_>) -> Option<Value> {
    scope.bound.iter().rfind(|(known, _)| known == name).map(|(_, value)| value.clone())
}

fn attribute_name(operator: &TraversalOperator) -> Option<&str> {
    if let TraversalOperator::GetAttr(name) = operator { Some(name.as_str()) } else { None }
}

pub fn unknown_items(count: usize, source: Value) -> Value {
    let item = Value::new(Kind::unknown("a resource"), source.at.clone());
    Value { kind: Kind::List(vec![item; count.min(MAX_ITEMS)].into()), ..source }
}
