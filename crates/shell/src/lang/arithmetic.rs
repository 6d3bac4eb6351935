//! Integer arithmetic for `$(( … ))`, `(( … ))` and `let`.

use wire::sorted::SortedMap;

/// Maximum nesting depth of an expression.
const MAX_DEPTH: u32 = 60;

/// Binary operators by increasing precedence. Within a level, an operator precedes any that is its prefix.
const BINARY_OPERATORS: [&[&str]; 7] =
    [&["||"], &["&&"], &["==", "!="], &["<=", ">=", "<", ">"], &["+", "-"], &["*", "/", "%"], &["**"]];

/// Evaluates an expression such as `i+1` and adds its assignments to `assigned`. As in bash, anything that is
/// not a number counts as 0.
pub fn evaluate(
    text: &str,
    variable: &dyn Fn(&str) -> String,
    assigned: &mut SortedMap<String, String>,
) -> i64 {
    let chars: Vec<char> = text.chars().filter(|c| !"$\"'".contains(*c)).collect();
    let mut evaluator = Evaluator { chars, pos: 0, depth: 0, variable, assigned };
    let mut value = evaluator.conditional();
    while evaluator.eat(",") {
        value = evaluator.conditional();
    }
    value
}

struct Evaluator<'a> {
    chars: Vec<char>,
    pos: usize,
    depth: u32,
    variable: &'a dyn Fn(&str) -> String,
    assigned: &'a mut SortedMap<String, String>,
}

impl Evaluator<'_> {
    /// Returns the position of the next token. Whitespace matters only within a token: `a - -1` is not
    /// `a--1`.
    fn next(&self) -> usize {
        self.pos + self.chars[self.pos..].iter().take_while(|c| c.is_whitespace()).count()
    }

    fn next_is(&self, text: &str) -> bool {
        let at = self.next();
        text.chars().enumerate().all(|(i, c)| self.chars.get(at + i) == Some(&c))
    }

    fn eat(&mut self, text: &str) -> bool {
        let found = self.next_is(text);
        if found {
            self.pos = self.next() + text.len();
        }
        found
    }

    /// Consumes `operator` only if a variable name follows; `--5` is 5.
    fn eat_prefix_operator(&mut self, operator: &str) -> bool {
        let from = self.pos;
        let found = self.eat(operator)
            && self.chars.get(self.next()).is_some_and(|c| c.is_ascii_alphabetic() || *c == '_');
        if !found {
            self.pos = from;
        }
        found
    }

    fn get(&self, name: &str) -> i64 {
        let text = self.assigned.get(name).cloned().unwrap_or_else(|| (self.variable)(name));
        text.trim().parse().unwrap_or(0)
    }

    fn assign(&mut self, name: &str, value: i64) -> i64 {
        self.assigned.insert(name.to_owned(), value.to_string());
        value
    }

    /// `TEST ? A : B`
    fn conditional(&mut self) -> i64 {
        self.depth += 1;
        let test = if self.depth > MAX_DEPTH { 0 } else { self.level(0) };
        let value = if self.eat("?") {
            let (yes, _, no) = (self.conditional(), self.eat(":"), self.conditional());
            if test != 0 { yes } else { no }
        } else {
            test
        };
        self.depth -= 1;
        value
    }

    fn level(&mut self, level: usize) -> i64 {
        let Some(operators) = BINARY_OPERATORS.get(level) else { return self.factor() };
        let mut value = self.level(level + 1);
        while let Some(operator) = operators.iter().find(|operator| self.next_is(operator)) {
            if *operator == "*" && self.next_is("**") {
                break;
            }
            self.eat(operator);
            let next = self.level(level + 1);
            value = apply_operator(operator, value, next);
        }
        value
    }

    fn factor(&mut self) -> i64 {
        self.depth += 1;
        let value = match () {
            () if self.depth > MAX_DEPTH => 0,
            () if self.eat_prefix_operator("++") => self.increment(1).1,
            () if self.eat_prefix_operator("--") => self.increment(-1).1,
            () if self.eat("-") => self.factor().wrapping_neg(),
            () if self.eat("+") => self.factor(),
            () if self.eat("!") => i64::from(self.factor() == 0),
            () if self.eat("(") => {
                let value = self.conditional();
                self.eat(")");
                value
            }
            () => self.name_or_number(),
        };
        self.depth -= 1;
        value
    }

    fn word(&mut self) -> String {
        self.pos = self.next();
        let rest = self.chars[self.pos..].iter();
        let word: String = rest.take_while(|c| c.is_ascii_alphanumeric() || "_{}".contains(**c)).collect();
        self.pos += word.len();
        word.trim_matches(['{', '}']).to_owned()
    }

    /// Increments or decrements the next variable. Returns its old and new value.
    fn increment(&mut self, by: i64) -> (i64, i64) {
        let name = self.word();
        let before = self.get(&name);
        (before, self.assign(&name, before.wrapping_add(by)))
    }

    fn name_or_number(&mut self) -> i64 {
        let from = self.pos;
        let word = self.word();
        if let Ok(number) = word.parse() {
            return number;
        }
        for (operator, by) in [("++", 1), ("--", -1)] {
            if self.eat(operator) {
                let to = self.pos;
                self.pos = from;
                let (before, _) = self.increment(by);
                self.pos = to;
                return before;
            }
        }
        let operator = ["+=", "-=", "*=", "/=", "%="].into_iter().find(|operator| self.next_is(operator));
        if let Some(operator) = operator {
            self.eat(operator);
            let value = apply_operator(&operator[..1], self.get(&word), self.conditional());
            return self.assign(&word, value);
        }
        if !self.next_is("==") && self.eat("=") {
            let value = self.conditional();
            return self.assign(&word, value);
        }
        self.get(&word)
    }
}

fn apply_operator(operator: &str, a: i64, b: i64) -> i64 {
    match operator {
        "||" => i64::from(a != 0 || b != 0),
        "&&" => i64::from(a != 0 && b != 0),
        "==" => i64::from(a == b),
        "!=" => i64::from(a != b),
        "<=" => i64::from(a <= b),
        ">=" => i64::from(a >= b),
        "<" => i64::from(a < b),
        ">" => i64::from(a > b),
        "+" => a.wrapping_add(b),
        "-" => a.wrapping_sub(b),
        "*" => a.wrapping_mul(b),
        "/" => a.checked_div(b).unwrap_or(0),
        "%" => a.checked_rem(b).unwrap_or(0),
        _ => a.wrapping_pow(u32::try_from(b).unwrap_or(0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn eval(text: &str) -> (i64, String) {
        let variable = |name: &str| if name == "i" { "4".to_owned() } else { String::new() };
        let mut assigned = SortedMap::new();
        let value = evaluate(text, &variable, &mut assigned);
        (value, assigned.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn arithmetic_matches_bash() {
        for (text, value, assigned) in [
            ("i+1", 5, ""),
            ("(2 + $i) * 3", 18, ""),
            ("1/0", 0, ""),
            ("2 ** 3 * 2", 16, ""),
            ("i < 10 && i != 3", 1, ""),
            ("i % 2 == 0 ? 7 : 8", 7, ""),
            ("10 - 3 - 2", 5, ""),
            ("i++", 4, "i=5"),
            ("++i * 2", 10, "i=5"),
            ("n = i + 1, n * 2", 10, "n=5"),
            ("i += 2", 6, "i=6"),
            ("-i - -1", -3, ""),
            ("!none", 1, ""),
            ("--5 + --i", 8, "i=3"),
            ("", 0, ""),
        ] {
            assert_eq!(eval(text), (value, assigned.to_owned()), "{text}");
        }
        assert_eq!(eval(&"(".repeat(100_000)).0, 0);
        assert_eq!(eval(&"-".repeat(100_000)).0, 0);
    }
}
