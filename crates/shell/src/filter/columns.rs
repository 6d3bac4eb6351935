//! The subset of `awk` and `tr` that lab sheets use: printing columns, sums, and translating characters.

use std::cmp::Ordering;

use regex::Regex;

/// Selects the lines that an `awk` program applies to.
#[derive(Clone, Debug)]
enum LineSelector {
    All,
    Matching(Regex),
    /// Compares `NR` with a number. The comparison holds for the given orderings.
    Numbered(&'static [Ordering], usize),
}

/// Comparison operators, each before its prefixes.
const COMPARISONS: [(&str, &[Ordering]); 6] = [
    (">=", &[Ordering::Greater, Ordering::Equal]),
    ("<=", &[Ordering::Less, Ordering::Equal]),
    ("==", &[Ordering::Equal]),
    ("!=", &[Ordering::Less, Ordering::Greater]),
    (">", &[Ordering::Greater]),
    ("<", &[Ordering::Less]),
];

/// An operand of `print`.
#[derive(Clone, Debug)]
enum Operand {
    Text(String),
    /// One-based; 0 is the whole line.
    Column(usize),
    Last,
    /// The running sum.
    Sum,
}

/// An `awk` program: `/broker/ {print $1, $3}`, or `{sum += $6} END {print sum}`.
#[derive(Clone, Debug)]
pub struct Awk {
    lines: LineSelector,
    separator: Option<char>,
    parts: Vec<Operand>,
    /// The running sum and the operands of the `print` in the `END` block.
    sum: Option<(i64, Vec<Operand>)>,
}

impl Awk {
    /// Parses a program. The error lists the supported forms.
    pub fn new(text: &str, separator: Option<char>) -> Result<Awk, String> {
        let hint = "unsupported program; this shell supports {print $1, $2}, optionally after /TEXT/ or NR>1, and {sum += $6} END {print sum}";
        let parse = || {
            let (before, rest) = text.split_once('{')?;
            let (body, end) = rest.split_once('}')?;
            let lines = match before.trim() {
                "" => LineSelector::All,
                pattern if pattern.starts_with('/') && pattern.ends_with('/') && pattern.len() > 2 => {
                    LineSelector::Matching(Regex::new(&pattern[1..pattern.len() - 1]).ok()?)
                }
                number => {
                    let rest = number.strip_prefix("NR")?.trim_start();
                    let (operator, orderings) =
                        COMPARISONS.iter().find(|(operator, _)| rest.starts_with(operator))?;
                    LineSelector::Numbered(orderings, rest[operator.len()..].trim().parse().ok()?)
                }
            };
            let body = body.trim().trim_end_matches(';');
            let end = end.trim();
            if let Some((name, column)) = body.split_once("+=") {
                let last =
                    end.strip_prefix("END")?.trim().trim_matches(['{', '}', ' ']).strip_prefix("print")?;
                let sum = Some((0, parse_operands(last, name.trim())?));
                return Some(Awk { lines, separator, parts: vec![parse_operand(column.trim(), "")?], sum });
            }
            let printed = body.strip_prefix("print").filter(|_| end.is_empty())?;
            Some(Awk { lines, separator, parts: parse_operands(printed, "")?, sum: None })
        };
        parse().ok_or_else(|| format!("awk: {text}: {hint}"))
    }

    /// Processes one input line and returns its output, if any.
    pub fn line(&mut self, line: &str, number: usize) -> Option<String> {
        let wanted = match &self.lines {
            LineSelector::All => true,
            LineSelector::Matching(pattern) => pattern.is_match(line),
            LineSelector::Numbered(orderings, limit) => orderings.contains(&number.cmp(limit)),
        };
        if !wanted {
            return None;
        }
        let columns: Vec<&str> = match self.separator {
            Some(separator) => line.split(separator).collect(),
            None => line.split_whitespace().collect(),
        };
        let text = |part: &Operand| match part {
            Operand::Text(text) => text.clone(),
            Operand::Column(0) => line.to_owned(),
            Operand::Column(index) => columns.get(index - 1).copied().unwrap_or_default().to_owned(),
            Operand::Last => columns.last().copied().unwrap_or_default().to_owned(),
            Operand::Sum => String::new(),
        };
        let printed: String = self.parts.iter().map(text).collect();
        match &mut self.sum {
            Some((sum, _)) => {
                *sum = sum.saturating_add(printed.parse().unwrap_or(0));
                None
            }
            None => Some(printed),
        }
    }

    /// Returns the output of the `END` block.
    pub fn end(&self) -> Option<String> {
        let (sum, parts) = self.sum.as_ref()?;
        let text = |part: &Operand| match part {
            Operand::Text(text) => text.clone(),
            Operand::Sum => sum.to_string(),
            Operand::Column(_) | Operand::Last => String::new(),
        };
        Some(parts.iter().map(text).collect())
    }
}

fn parse_operand(text: &str, sum: &str) -> Option<Operand> {
    if !sum.is_empty() && text == sum {
        return Some(Operand::Sum);
    }
    match text.strip_prefix('$')? {
        "NF" => Some(Operand::Last),
        number => number.parse().ok().map(Operand::Column),
    }
}

/// Parses the operands of `print`: `$1, $2` are separated by a space, `$1 ":" $2` are not.
fn parse_operands(text: &str, sum: &str) -> Option<Vec<Operand>> {
    let mut all = Vec::new();
    let mut rest = text.trim();
    while let Some(first) = rest.chars().next() {
        match first {
            ',' => {
                all.push(Operand::Text(" ".to_owned()));
                rest = &rest[1..];
            }
            '"' => {
                let (text, after) = rest[1..].split_once('"')?;
                all.push(Operand::Text(crate::lang::escape::unescape(text)));
                rest = after;
            }
            _ => {
                let from = first.len_utf8();
                let end = rest[from..].find([',', ' ', '"', '$']).map_or(rest.len(), |end| end + from);
                all.push(parse_operand(&rest[..end], sum)?);
                rest = &rest[end..];
            }
        }
        rest = rest.trim_start();
    }
    Some(if all.is_empty() { vec![Operand::Column(0)] } else { all })
}

/// `tr FROM TO`, `tr -d CHARACTERS` and `tr -s CHARACTERS`.
#[derive(Clone, Debug)]
pub struct Tr {
    from: Vec<char>,
    to: Vec<char>,
    squeezes: bool,
}

impl Tr {
    /// Without `to`, the characters of `from` are deleted. With `squeezes`, repeated characters collapse into
    /// one.
    pub fn new(from: &str, to: Option<&str>, squeezes: bool) -> Tr {
        let from = expand_set(from);
        let to = to.map_or_else(|| if squeezes { from.clone() } else { Vec::new() }, expand_set);
        Tr { from, to, squeezes }
    }

    /// Returns `text` with its characters translated.
    pub fn text(&self, text: &str) -> String {
        let changed = |c: char| match self.from.iter().position(|known| *known == c) {
            Some(index) => self.to.get(index).or(self.to.last()).copied(),
            None => Some(c),
        };
        let mut all: Vec<char> = text.chars().filter_map(changed).collect();
        if self.squeezes {
            all.dedup_by(|next, before| next == before && self.to.contains(next));
        }
        all.into_iter().collect()
    }
}

fn expand_set(text: &str) -> Vec<char> {
    let text = text.replace("[:lower:]", "a-z").replace("[:upper:]", "A-Z").replace("[:digit:]", "0-9");
    let text = crate::lang::escape::unescape(&text.replace("[:space:]", " \t\n"));
    let chars: Vec<char> = text.chars().collect();
    let mut all = Vec::new();
    let mut index = 0;
    while let Some(first) = chars.get(index) {
        match (chars.get(index + 1), chars.get(index + 2)) {
            (Some('-'), Some(last)) if first <= last && last.is_ascii() => {
                all.extend(*first..=*last);
                index += 3;
            }
            _ => {
                all.push(*first);
                index += 1;
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn awk_prints_and_sums_columns() {
        let text = "GROUP TOPIC LAG\ng a 3\ng b 4";
        let output = |program: &str| {
            let mut awk = Awk::new(program, None).unwrap_or_else(|error| panic!("{error}"));
            let lines = text.lines().zip(1..).filter_map(|(line, number)| awk.line(line, number));
            let lines: Vec<String> = lines.collect();
            awk.end().unwrap_or_else(|| lines.join("|"))
        };
        for (program, expected) in [
            ("{print $2}", "TOPIC|a|b"),
            ("NR>1 {print $2, $NF}", "a 3|b 4"),
            ("NR>=2 {print $2}", "a|b"),
            ("NR <= 2 {print $2}", "TOPIC|a"),
            ("NR!=2 {print $2}", "TOPIC|b"),
            ("/b/{ print $2\":\"$3 }", "b:4"),
            ("{print}", "GROUP TOPIC LAG|g a 3|g b 4"),
            ("{sum += $3} END {print sum}", "7"),
            ("NR>1 {s+=$3} END {print \"lag:\", s}", "lag: 7"),
        ] {
            assert_eq!(output(program), expected, "{program}");
        }
        assert!(Awk::new("BEGIN { while (1) {} }", None).is_err());
        assert_eq!(Awk::new("{print $2}", Some(':')).unwrap().line("a:b c:d", 1).unwrap(), "b c");
    }

    #[test]
    fn tr_translates_and_deletes_characters() {
        assert_eq!(Tr::new("a-z", Some("A-Z"), false).text("abc x1"), "ABC X1");
        assert_eq!(Tr::new("[:upper:]", Some("[:lower:]"), false).text("ABc"), "abc");
        assert_eq!(Tr::new("\"\\n", None, false).text("a\"b\"\n"), "ab");
        assert_eq!(Tr::new(",:", Some("\\n"), false).text("a,b:c"), "a\nb\nc");
        assert_eq!(Tr::new(" ", None, true).text("a   b  cc"), "a b cc");
    }
}
