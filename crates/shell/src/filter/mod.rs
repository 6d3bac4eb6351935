//! Text filters such as `grep` and `sort`. They process input incrementally, so `… | grep` works on a command
//! that is still running.

mod columns;

use regex::Regex;

use crate::files::{Files, absolute};
use columns::{Awk, Tr};

pub const NAMES: [&str; 15] = [
    "cat", "grep", "egrep", "head", "tail", "wc", "sort", "uniq", "tee", "sed", "cut", "more", "less", "awk",
    "tr",
];

/// A running filter.
#[derive(Clone, Debug)]
pub struct Filter {
    kind: Kind,
    /// An incomplete line, or all input for filters that need it before they can print.
    buffer: String,
    /// Number of lines processed so far.
    lines: usize,
    hits: usize,
    /// Remaining lines of trailing context (`grep -A`).
    context_left: usize,
}

#[derive(Clone, Debug)]
enum Kind {
    Cat,
    Grep {
        pattern: Regex,
        inverted: bool,
        count: bool,
        quiet: bool,
        only: bool,
        numbers: bool,
        after: usize,
    },
    Head(usize),
    Tail(usize, bool),
    /// `tail -n +3`
    From(usize),
    Count {
        lines: bool,
        words: bool,
        bytes: bool,
    },
    Sort {
        reversed: bool,
        numeric: bool,
        unique: bool,
        column: usize,
        separator: Option<char>,
    },
    Uniq,
    /// `uniq -c`
    UniqCount,
    Tee(Vec<String>),
    Sed {
        pattern: Regex,
        replacement: String,
        all: bool,
    },
    /// Selects fields, or characters if there is no delimiter.
    Cut {
        delimiter: Option<char>,
        fields: Vec<(usize, usize)>,
    },
    Awk(Awk),
    Tr(Tr),
}

/// Parses the options of `cut`, which selects either characters or delimited fields.
fn parse_cut(
    characters: Option<&str>,
    fields: Option<&str>,
    delimiter: Option<&str>,
) -> Result<Kind, String> {
    let (list, delimiter) = match characters {
        Some(list) => (Some(list), None),
        None => (fields, Some(delimiter.and_then(|d| d.chars().next()).unwrap_or('\t'))),
    };
    let fields = list.and_then(ranges).ok_or("cut: expected columns: -d : -f 1,3")?;
    Ok(Kind::Cut { delimiter, fields })
}

impl Filter {
    /// Returns the files to which `tee` copies its output; none for other filters.
    pub fn tee_paths(&self) -> &[String] {
        match &self.kind {
            Kind::Tee(paths) => paths,
            _ => &[],
        }
    }

    /// Parses a filter's arguments. Also returns the files to read instead of standard input.
    pub fn new(words: &[String]) -> Result<(Filter, Vec<String>), String> {
        let name = words[0].as_str();
        let (options, mut rest): (Vec<&String>, Vec<String>) = split_options(name, &words[1..]);
        if let Some(option) = options.iter().find(|option| !is_supported(name, option)) {
            return Err(format!("{name}: {option}: this shell does not support this option"));
        }
        let value_of = |letter: &str| {
            let index = options.iter().position(|option| option.starts_with(letter))?;
            match options[index].strip_prefix(letter) {
                Some("") => options.get(index + 1).map(|next| next.as_str()),
                attached => attached,
            }
        };
        let has = |letter: char| options.iter().any(|o| !o.starts_with("--") && o.contains(letter));
        let number = |default: usize| {
            let digits = |o: &&String| o.trim_start_matches(|c: char| !c.is_ascii_digit()).parse().ok();
            options.iter().find_map(digits).unwrap_or(default)
        };
        let mut first = |expected: &str| match rest.is_empty() {
            true => Err(format!("{name}: expected {expected}")),
            false => Ok(rest.remove(0)),
        };
        let kind = match name {
            "cat" | "more" | "less" => Kind::Cat,
            "grep" | "egrep" => {
                let text = first("a pattern")?;
                let text = if has('F') { regex::escape(&text) } else { text };
                let text = if has('w') { format!(r"\b(?:{text})\b") } else { text };
                let pattern = pattern(name, &text, has('i'))?;
                let after = value_of("-A").and_then(|lines| lines.parse().ok()).unwrap_or(0);
                let (inverted, count, quiet) = (has('v'), has('c'), has('q'));
                Kind::Grep { pattern, inverted, count, quiet, only: has('o'), numbers: has('n'), after }
            }
            "head" => Kind::Head(number(10)),
            "tail" if options.iter().any(|option| option.contains('+')) => Kind::From(number(1)),
            "tail" => Kind::Tail(number(10), has('f')),
            "wc" => match (has('l'), has('w'), has('c')) {
                (false, false, false) => Kind::Count { lines: true, words: true, bytes: true },
                (lines, words, bytes) => Kind::Count { lines, words, bytes },
            },
            "sort" => {
                let key = value_of("-k")
                    .map(|key| key.chars().take_while(char::is_ascii_digit).collect::<String>());
                let column = key.and_then(|key| key.parse().ok()).unwrap_or(0);
                let separator = value_of("-t").and_then(|separator| separator.chars().next());
                Kind::Sort { reversed: has('r'), numeric: has('n'), unique: has('u'), column, separator }
            }
            "uniq" if has('c') => Kind::UniqCount,
            "uniq" => Kind::Uniq,
            "tee" => Kind::Tee(std::mem::take(&mut rest)),
            "awk" => {
                let separator = value_of("-F").and_then(|separator| separator.chars().next());
                Kind::Awk(Awk::new(&first("a program such as '{print $1}'")?, separator)?)
            }
            "tr" => {
                let from = first("the characters to translate")?;
                let to = if has('d') || rest.is_empty() { None } else { Some(rest.remove(0)) };
                Kind::Tr(Tr::new(&from, to.as_deref(), has('s')))
            }
            "sed" => parse_sed(&first("s/…/…/")?)?,
            _ => parse_cut(value_of("-c"), value_of("-f"), value_of("-d"))?,
        };
        Ok((Filter { kind, buffer: String::new(), lines: 0, hits: 0, context_left: 0 }, rest))
    }

    /// True for `tail -f`, which never exits by itself.
    pub fn runs_forever(&self) -> bool {
        matches!(self.kind, Kind::Tail(_, true))
    }

    /// Processes a chunk of input. Returns the output and, once the filter has finished, its exit status.
    pub fn process(&mut self, text: &str, ended: bool) -> (String, Option<i32>) {
        let mut out = String::new();
        let mut buffer = std::mem::take(&mut self.buffer);
        buffer.push_str(text);
        if let Kind::Tr(tr) = &self.kind {
            // `tr` treats newlines like any other character, and a run to squeeze may span chunks, so all
            // input is buffered.
            if ended {
                return (tr.text(&buffer), Some(0));
            }
            self.buffer = buffer;
            return (String::new(), None);
        }
        if !self.needs_all_input() {
            let complete = if ended { buffer.len() } else { buffer.rfind('\n').map_or(0, |end| end + 1) };
            for line in buffer[..complete].lines() {
                if self.line(line, &mut out) {
                    return (out, Some(0));
                }
            }
            buffer = buffer.split_off(complete);
        }
        if !ended {
            self.buffer = buffer;
            return (out, None);
        }
        out.push_str(&self.final_output(&buffer));
        let is_grep = matches!(self.kind, Kind::Grep { .. });
        (out, Some(i32::from(is_grep && self.hits == 0)))
    }

    fn needs_all_input(&self) -> bool {
        matches!(self.kind, Kind::Tail(..) | Kind::Count { .. } | Kind::Sort { .. } | Kind::UniqCount)
    }

    /// Processes one line. Returns true if the filter needs no more input.
    fn line(&mut self, line: &str, out: &mut String) -> bool {
        self.lines += 1;
        let mut print = |text: &str| {
            out.push_str(text);
            out.push('\n');
        };
        match &mut self.kind {
            Kind::Awk(awk) => {
                if let Some(text) = awk.line(line, self.lines) {
                    print(&text);
                }
            }
            Kind::Grep { pattern, inverted, count, quiet, only, numbers, after } => {
                let number = if *numbers { format!("{}:", self.lines) } else { String::new() };
                if pattern.is_match(line) != *inverted {
                    self.hits += 1;
                    self.context_left = *after;
                    if *count || *quiet {
                        return *quiet;
                    }
                    match *only {
                        true => {
                            pattern.find_iter(line).for_each(|hit| print(&(number.clone() + hit.as_str())))
                        }
                        false => print(&(number + line)),
                    }
                } else if self.context_left > 0 && !*count {
                    self.context_left -= 1;
                    print(line);
                }
            }
            Kind::Head(limit) => {
                if self.lines <= *limit {
                    print(line);
                }
                return self.lines >= *limit;
            }
            Kind::Uniq => {
                // Only a hash of the previous line is kept, since lines may be long.
                let hash =
                    line.bytes().fold(7usize, |hash, b| hash.wrapping_mul(31).wrapping_add(usize::from(b)));
                if self.hits != hash || self.lines == 1 {
                    print(line);
                }
                self.hits = hash;
            }
            Kind::Sed { pattern, replacement, all } => match all {
                true => print(&pattern.replace_all(line, replacement.as_str())),
                false => print(&pattern.replace(line, replacement.as_str())),
            },
            Kind::From(first) if self.lines < *first => {}
            Kind::Cut { delimiter, fields } => print(&cut(line, *delimiter, fields)),
            _ => print(line),
        }
        false
    }

    fn final_output(&self, buffer: &str) -> String {
        let lines = |all: Vec<&str>| all.iter().map(|line| format!("{line}\n")).collect::<String>();
        match &self.kind {
            Kind::Grep { count: true, .. } => format!("{}\n", self.hits),
            Kind::Awk(awk) => awk.end().map_or_else(String::new, |sum| format!("{sum}\n")),
            Kind::Tail(limit, _) => {
                let all: Vec<&str> = buffer.lines().collect();
                lines(all[all.len().saturating_sub(*limit)..].to_vec())
            }
            Kind::Count { lines, words, bytes } => {
                let counts = [
                    lines.then(|| buffer.matches('\n').count()),
                    words.then(|| buffer.split_whitespace().count()),
                    bytes.then_some(buffer.len()),
                ];
                let counts: Vec<String> = counts.into_iter().flatten().map(|n| n.to_string()).collect();
                format!("{}\n", counts.join(" "))
            }
            Kind::UniqCount => {
                let mut all: Vec<(usize, &str)> = Vec::new();
                for line in buffer.lines() {
                    match all.last_mut().filter(|(_, known)| *known == line) {
                        Some((count, _)) => *count += 1,
                        None => all.push((1, line)),
                    }
                }
                all.iter().map(|(count, line)| format!("{count:7} {line}\n")).collect()
            }
            Kind::Sort { reversed, numeric, unique, column, separator } => {
                let key = |line: &'_ str| -> String {
                    let parts: Vec<&str> = match separator {
                        Some(separator) => line.split(*separator).collect(),
                        None => line.split_whitespace().collect(),
                    };
                    match column {
                        0 => line.to_owned(),
                        column => parts[(column - 1).min(parts.len())..].join(" "),
                    }
                };
                let mut all: Vec<&str> = buffer.lines().collect();
                let value = |line: &str| {
                    let digits = line.trim_start();
                    let end = digits.find(|c: char| !c.is_ascii_digit() && c != '-').unwrap_or(digits.len());
                    digits[..end].parse::<i64>().unwrap_or(0)
                };
                all.sort_unstable();
                if *numeric {
                    all.sort_by_key(|line| value(&key(line)));
                } else if *column > 0 {
                    all.sort_by_key(|line| key(line));
                }
                if *unique {
                    all.dedup();
                }
                if *reversed {
                    all.reverse();
                }
                lines(all)
            }
            _ => String::new(),
        }
    }
}

/// Separates options from operands. The values of `-n 5`, `-d :` and `-f 2` stay with the options.
fn split_options<'a>(name: &str, words: &'a [String]) -> (Vec<&'a String>, Vec<String>) {
    let (mut options, mut rest) = (Vec::new(), Vec::new());
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let takes_value = matches!(
            (name, word.as_str()),
            ("head" | "tail", "-n")
                | ("cut", "-d" | "-f" | "-c")
                | ("awk", "-F")
                | ("sort", "-k" | "-t")
                | ("grep" | "egrep", "-A")
        );
        match word.starts_with('-') && word.len() > 1 {
            true if word == "-e" && name != "tr" => rest.extend(words.next().cloned()),
            true => {
                options.push(word);
                if takes_value {
                    options.extend(words.next());
                }
            }
            false => rest.push(word.clone()),
        }
    }
    (options, rest)
}

fn pattern(name: &str, text: &str, ignores_case: bool) -> Result<Regex, String> {
    // Most patterns are typed as basic regular expressions, where alternation is `\|`.
    let text = text.replace(r"\|", "|");
    let built = regex::RegexBuilder::new(&text).case_insensitive(ignores_case).size_limit(1 << 20).build();
    built.map_err(|_| format!("{name}: {text}: invalid regular expression"))
}

/// True if the filter supports `option`, or if it is an option's value. Long options only affect display and
/// are ignored.
fn is_supported(name: &str, option: &str) -> bool {
    let letters = match name {
        "grep" | "egrep" => "ivcqFwEePonAasI",
        "sort" => "rnukthV",
        "uniq" => "c",
        "sed" => "iEr",
        "wc" => "lwcm",
        "tr" => "ds",
        "tee" => "a",
        "awk" => "F",
        "cut" => "dfc",
        _ => return true,
    };
    let attached =
        ["-A", "-k", "-t", "-F", "-d", "-f", "-c", "-i"].iter().any(|start| option.starts_with(start));
    !option.starts_with('-')
        || option.starts_with("--")
        || (attached && letters.contains(&option[1..2]))
        || option[1..].chars().all(|letter| letters.contains(letter))
}

/// `1,3-5`
fn ranges(text: &str) -> Option<Vec<(usize, usize)>> {
    let range = |part: &str| match part.split_once('-') {
        Some((from, to)) => {
            let from = if from.is_empty() { 1 } else { from.parse().ok()? };
            Some((from, if to.is_empty() { usize::MAX } else { to.parse().ok()? }))
        }
        None => part.parse().ok().map(|one| (one, one)),
    };
    text.split(',').map(range).collect()
}

fn cut(line: &str, delimiter: Option<char>, fields: &[(usize, usize)]) -> String {
    let is_wanted = |position: usize| fields.iter().any(|(from, to)| (*from..=*to).contains(&position));
    let Some(delimiter) = delimiter else {
        return line.chars().zip(1..).filter(|(_, position)| is_wanted(*position)).map(|(c, _)| c).collect();
    };
    // A line without the delimiter is printed unchanged.
    if !line.contains(delimiter) {
        return line.to_owned();
    }
    let parts =
        line.split(delimiter).zip(1..).filter(|(_, position)| is_wanted(*position)).map(|(part, _)| part);
    parts.collect::<Vec<_>>().join(&delimiter.to_string())
}

/// Parses `s/FROM/TO/g`, with any delimiter in place of the slash.
fn parse_sed(text: &str) -> Result<Kind, String> {
    let invalid = || format!("sed: {text}: expected s/FROM/TO/ or s/FROM/TO/g");
    let rest = text.strip_prefix('s').ok_or_else(invalid)?;
    let separator = rest.chars().next().ok_or_else(invalid)?;
    let parts: Vec<&str> = rest.split(separator).collect();
    let [_, from, to, flags] = parts[..] else { return Err(invalid()) };
    let replacement =
        to.replace('$', "$$").replace("\\1", "${1}").replace("\\2", "${2}").replace('&', "${0}");
    let from = from.replace(r"\(", "(").replace(r"\)", ")");
    Ok(Kind::Sed {
        pattern: pattern("sed", &from, flags.contains('i'))?,
        replacement,
        all: flags.contains('g'),
    })
}

/// Concatenates files, or returns the error for the first one that cannot be read.
pub fn read_files(files: &Files, cwd: &str, paths: &[String]) -> Result<String, String> {
    let mut all = String::new();
    for path in paths {
        let absolute = absolute(cwd, path);
        match files.text(&absolute) {
            Some(text) => all.push_str(text),
            None if files.is_dir(&absolute) => return Err(format!("{path}: Is a directory")),
            None => return Err(format!("{path}: No such file or directory")),
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filtered(line: &str, text: &str) -> (String, Option<i32>) {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        Filter::new(&words).unwrap().0.process(text, true)
    }

    #[test]
    fn filters_print_the_expected_output() {
        let text = "b 1\na 2\na 2\nc";
        for (line, out, status) in [
            ("cat", "b 1\na 2\na 2\nc\n", 0),
            ("grep -i A", "a 2\na 2\n", 0),
            ("grep -c a", "2\n", 0),
            ("grep -v a", "b 1\nc\n", 0),
            ("grep nothing", "", 1),
            ("head -n 1", "b 1\n", 0),
            ("head -2", "b 1\na 2\n", 0),
            ("tail -1", "c\n", 0),
            ("wc -l", "3\n", 0),
            ("sort -u", "a 2\nb 1\nc\n", 0),
            ("uniq", "b 1\na 2\nc\n", 0),
            ("sed s/a/x$/", "b 1\nx$ 2\nx$ 2\nc\n", 0),
            ("cut -d1 -f1", "b \na 2\na 2\nc\n", 0),
            ("cut -c 1-2", "b \na \na \nc\n", 0),
            ("grep -o [ab]", "b\na\na\n", 0),
            ("grep -n -A 1 b", "1:b 1\na 2\n", 0),
            ("tail -n +3", "a 2\nc\n", 0),
            ("uniq -c", "      1 b 1\n      2 a 2\n      1 c\n", 0),
            ("sort -k2 -r", "a 2\na 2\nb 1\nc\n", 0),
            ("sort -t x -k 1 -n -u", "a 2\nb 1\nc\n", 0),
        ] {
            assert_eq!(filtered(line, text), (out.to_owned(), Some(status)), "{line}");
        }
        assert!(Filter::new(&["grep".into(), "(".into()]).is_err());
        assert!(Filter::new(&["sort".into(), "-R".into()]).is_err());
        assert_eq!(cut("a:b:c:d", Some(':'), &ranges("1,3-").unwrap()), "a:c:d");
    }

    #[test]
    fn output_does_not_depend_on_chunk_boundaries() {
        let (mut filter, _) = Filter::new(&["grep".into(), "ab".into()]).unwrap();
        assert_eq!(filter.process("xa", false), (String::new(), None));
        assert_eq!(filter.process("b\ny", false), ("xab\n".to_owned(), None));
        assert_eq!(filter.process("", true), (String::new(), Some(0)));
    }
}
