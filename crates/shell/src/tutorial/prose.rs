//! Reads what the English text of a lab sheet asks of the reader.
//!
//! Only plain imperatives count as clear. Whatever else may be an instruction is reported as unclear, because a
//! wrong guess would change the lab without a trace.

use std::time::Duration;

use super::paste;

const END_VERBS: [&str; 12] = [
    "stop",
    "end",
    "exit",
    "quit",
    "kill",
    "close",
    "terminate",
    "cancel",
    "interrupt",
    "abort",
    "shut",
    "shutdown",
];
const PRESS_VERBS: [&str; 6] = ["press", "hit", "type", "use", "enter", "do"];
const START_VERBS: [&str; 8] = ["start", "run", "launch", "open", "consume", "type", "enter", "send"];
/// Verbs and objects of steps that change the cluster.
const STEP_VERBS: [&str; 14] = [
    "create", "delete", "start", "restart", "rerun", "stop", "kill", "shut", "pause", "send", "produce",
    "publish", "increase", "edit",
];
const STEP_OBJECTS: [&str; 10] = [
    "topic",
    "broker",
    "server",
    "container",
    "consumer",
    "producer",
    "message",
    "partition",
    "node",
    "record",
];
/// Words that may precede an imperative in its clause.
const FILLERS: [&str; 20] = [
    "now",
    "first",
    "next",
    "finally",
    "also",
    "please",
    "just",
    "simply",
    "let's",
    "lets",
    "action",
    "make",
    "be",
    "sure",
    "remember",
    "don't",
    "forget",
    "again",
    "afterwards",
    "gracefully",
];
/// Words that make a sentence an option or a description, and the signal of `kill -9`, which ^C does not send.
const HEDGES: [&str; 13] = [
    "can",
    "could",
    "may",
    "might",
    "if",
    "optionally",
    "would",
    "will",
    "whenever",
    "anytime",
    "until",
    "we",
    "9",
];
const NEGATIONS: [&str; 9] = ["not", "no", "never", "without", "neither", "nor", "cannot", "dont", "avoid"];
/// The nouns to which "it" may refer, apart from a consumer or a producer.
const OTHER_REFERENTS: [&str; 16] = [
    "broker",
    "server",
    "zookeeper",
    "controller",
    "container",
    "cluster",
    "node",
    "group",
    "file",
    "editor",
    "browser",
    "page",
    "script",
    "application",
    "app",
    "ui",
];
/// Words that make a duration differ from the numbers that are read.
const UNREAD_AMOUNTS: [&str; 11] =
    ["half", "quarter", "hour", "hours", "h", "twenty", "thirty", "forty", "fifty", "sixty", "hundred"];
const SAVE_VERBS: [&str; 8] = ["save", "create", "write", "put", "paste", "replace", "overwrite", "prepare"];
const EDIT_VERBS: [&str; 9] =
    ["add", "append", "edit", "change", "modify", "update", "set", "extend", "insert"];
/// Words that may come between a verb and its object without narrowing it down.
const DETERMINERS: [&str; 19] = [
    "the", "your", "our", "this", "that", "down", "out", "of", "running", "console", "kafka", "kcat",
    "kafkacat", "current", "old", "all", "both", "two", "three",
];

/// The instruction of a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Instruction {
    End(End),
    /// `None` if it is unclear how long or when.
    Wait(Option<Duration>),
    /// A command that changes something, as inline code.
    Command,
    /// Run a block several times.
    Repeat,
    /// Another step that changes the cluster. A code block that follows usually does it.
    Step,
}

/// An instruction to end running commands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct End {
    /// `C` or `D`, if the sentence names a key.
    pub key: Option<char>,
    /// `None` means the command in the current terminal.
    pub roles: Vec<Role>,
    /// True if every command of these roles is meant.
    pub is_plural: bool,
    /// True if the sentence names a terminal or a number, which matters if several commands run.
    pub is_specific: bool,
    pub is_clear: bool,
    /// True if the paragraph first asks to start something, which may be the next block's command.
    pub follows_start: bool,
    /// True if the object is only "it" or "them".
    pub is_pronoun: bool,
}

/// The instruction of a text for a block and its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Unspecified,
    /// "Add this key to a.json"
    Add,
    /// "Replace the contents of a.json"
    ReplaceFile,
    /// "Replace the second line of a.json"
    ReplacePart,
    /// "Remove these lines from a.json"
    Remove,
    /// "Do not put this into a.json"
    Forbidden,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Consumer,
    Producer,
}

/// Returns the instructions in a paragraph, each with the index of the line on which its sentence starts.
pub fn instructions(text: &str) -> Vec<(usize, Instruction)> {
    let (mut found, mut line, mut has_start) = (Vec::new(), 0, false);
    let mut previous = None;
    for sentence in sentences(text) {
        let first = line + usize::from(sentence.starts_with('\n'));
        let words = Words::new(sentence);
        let end = words.end(has_start, sentence, previous.as_ref());
        // An unclear "stop it" may be about a broker.
        let may_be_step = end.as_ref().is_some_and(|end| end.is_pronoun && !end.is_clear);
        let is_step = words.is_step(end.is_some()) || (may_be_step && words.is_step(false));
        found.extend(end.map(|end| (first, Instruction::End(end))));
        found.extend(words.wait().map(|time| (first, Instruction::Wait(time))));
        if sentence.split('`').skip(1).step_by(2).any(paste::changes_cluster) {
            found.push((first, Instruction::Command));
        } else if words.imperative(&["run", "execute", "repeat"]).is_some() && words.has(&["times", "twice"])
        {
            found.push((first, Instruction::Repeat));
        } else if is_step {
            found.push((first, Instruction::Step));
        }
        has_start |= words.imperative(&START_VERBS).is_some();
        line += sentence.matches('\n').count();
        previous = Some(words);
    }
    found
}

/// True if a text names Ctrl+C.
pub fn mentions_interrupt(text: &str) -> bool {
    Words::new(text).has(&["^c"])
}

/// True if an introduction says that its block shows what a command prints.
pub fn announces_output(introduction: &str) -> bool {
    let words = Words::new(sentences(introduction).last().unwrap_or(&""));
    let nouns =
        ["output", "outputs", "result", "response", "expected", "prints", "displays", "display", "returns"];
    let is_seen = words.0.windows(2).any(|pair| {
        pair[1] == "see" && ["should", "will", "you'll", "now", "then", "you"].contains(&pair[0].as_str())
    });
    (is_seen || words.has(&nouns))
        && words.imperative(&START_VERBS).is_none()
        && !words.has(&["execute", "use"])
}

/// True if an introduction asks to run something once more.
pub fn asks_to_repeat(introduction: &str) -> bool {
    Words::new(introduction).has(&["again", "repeat", "rerun", "second", "now", "after"])
}

/// True if an introduction asks to type its block into a program.
pub fn asks_to_type(introduction: &str) -> bool {
    let words = Words::new(sentences(introduction).last().unwrap_or(&""));
    words.imperative(&["type", "enter", "send", "produce", "publish", "input"]).is_some()
}

/// True for "type some messages", which is a placeholder for messages, but not for "send me some money".
pub fn asks_for_messages(line: &str) -> bool {
    let words = Words::new(line);
    asks_to_type(line)
        && words.has(&["your", "some", "few", "here"])
        && words.has(&["message", "messages", "line", "lines", "text", "records", "events", "something"])
        && !words.has(&["me", "us"])
}

/// True if a line has the words or the final punctuation of a sentence, outside quotes and comments.
pub fn is_sentence(line: &str) -> bool {
    let code = line.split(['"', '\'', '#']).next().unwrap_or_default();
    let has_word =
        code.split_whitespace().any(|word| ["the", "is", "are", "you", "we", "to"].contains(&word));
    let before_mark = code.trim_end().strip_suffix(['.', '!', '?', '…', ':']).filter(|_| code == line);
    has_word || before_mark.is_some_and(|text| text.ends_with(char::is_alphanumeric))
}

/// True if the name of a command is the subject of a sentence: "docker stop sends SIGTERM first."
pub fn describes_command(line: &str) -> bool {
    let verbs = [
        "is", "has", "does", "can", "will", "shows", "lists", "prints", "sends", "starts", "stops",
        "creates", "deletes", "removes", "reads", "writes", "runs", "takes", "needs", "uses",
    ];
    let is_name = |word: &&str| word.starts_with('-') || paste::DOCKER_VERBS.contains(word);
    let mut rest = line.split_whitespace().skip(1).skip_while(is_name);
    is_sentence(line) && rest.next().is_some_and(|word| verbs.contains(&word))
}

/// True if an introduction asks to write a whole file.
pub fn asks_to_save(introduction: &str) -> bool {
    Words::new(introduction).has(&SAVE_VERBS)
}

/// True if an introduction asks to change a file.
pub fn asks_to_edit(introduction: &str) -> bool {
    Words::new(introduction).imperative(&EDIT_VERBS).is_some()
}

/// Returns the last instruction that a text has for a block. `name` is the file's name in the text.
pub fn change(introduction: &str, name: Option<&str>) -> Change {
    let text = name.map_or(introduction.to_owned(), |name| introduction.replace(name, "file"));
    let found = sentences(&text).into_iter().rev().find_map(|sentence| Words::new(sentence).change());
    found.unwrap_or(Change::Unspecified)
}

/// Splits at full stops, but not at those in names, numbers and "e.g.".
fn sentences(text: &str) -> Vec<&str> {
    let (mut all, mut start) = (Vec::new(), 0);
    for (at, _) in text.match_indices(['.', '!', '?']) {
        let after = text[at + 1..].trim_start_matches(['*', '_', ')']);
        let is_abbreviation = ["e.g", "i.e"].iter().any(|short| text[..at].ends_with(short));
        if after.starts_with(char::is_whitespace) && !is_abbreviation {
            let end = text.len() - after.len();
            all.push(&text[start..end]);
            start = end;
        }
    }
    all.extend(Some(&text[start..]).filter(|rest| !rest.trim().is_empty()));
    all
}

/// A sentence in lower case. A comma replaces any punctuation between clauses, and `^c` or `^d` a key.
struct Words(Vec<String>);

impl Words {
    fn new(sentence: &str) -> Words {
        let text = sentence.to_lowercase().replace('’', "'").replace("re-", "re");
        let mut spaced = String::new();
        for (at, c) in text.char_indices() {
            let is_digit = |c: char| c.is_ascii_digit();
            let starts_number = c == '.' && text[..at].ends_with(' ');
            // 1.5, 1,000 and 1/2 stay one word, so that their last digits are not taken for the number.
            let is_in_number = ".,:/".contains(c)
                && (text[..at].ends_with(is_digit) || starts_number)
                && text[at + 1..].starts_with(is_digit);
            match c {
                _ if is_in_number || c.is_ascii_alphanumeric() || "'^".contains(c) => spaced.push(c),
                ',' | ';' | ':' | '(' | ')' | '—' | '.' => spaced.push_str(" , "),
                _ => spaced.push(' '),
            }
        }
        let mut words: Vec<String> = Vec::new();
        for word in spaced.split(' ').map(|word| word.trim_matches('\'')).filter(|word| !word.is_empty()) {
            match words.last_mut() {
                Some(last)
                    if ["c", "d"].contains(&word) && ["ctrl", "control", "strg"].contains(&last.as_str()) =>
                {
                    *last = format!("^{word}");
                }
                _ => words.push(word.to_owned()),
            }
        }
        Words(words)
    }

    fn word(&self, index: usize) -> &str {
        self.0.get(index).map_or(",", String::as_str)
    }

    fn find(&self, wanted: &[&str]) -> Option<usize> {
        self.0.iter().position(|word| wanted.contains(&word.as_str()))
    }

    fn has(&self, wanted: &[&str]) -> bool {
        self.find(wanted).is_some()
    }

    /// Returns the words between the start of the clause and this index, the last one first.
    fn clause_before(&self, index: usize) -> impl Iterator<Item = &str> {
        let before = self.0[..index].iter().rev().map(String::as_str);
        before.take_while(|word| ![",", "and", "then"].contains(word))
    }

    fn is_imperative(&self, index: usize) -> bool {
        let before: Vec<&str> = self.clause_before(index).take(8).collect();
        let before = match before[..] {
            ["to" | "you", "sure" | "remember" | "forget", ..] => &before[1..],
            _ => &before[..],
        };
        before.first() != Some(&"don't") && before.iter().all(|word| FILLERS.contains(word))
    }

    /// Returns the index of the first of these verbs that is an imperative.
    fn imperative(&self, verbs: &[&str]) -> Option<usize> {
        (0..self.0.len()).find(|index| verbs.contains(&self.word(*index)) && self.is_imperative(*index))
    }

    /// Returns the index of the first negation. "Don't forget to" negates nothing.
    fn negation(&self) -> Option<usize> {
        (0..self.0.len()).find(|index| {
            let word = self.word(*index);
            (NEGATIONS.contains(&word) || word.ends_with("n't")) && self.word(index + 1) != "forget"
        })
    }

    /// Returns the index of the word after "do not", "never" or "must not". "If you don't" forbids nothing.
    fn prohibition(&self) -> Option<usize> {
        let at = self.negation()?;
        let before = if at > 0 { self.word(at - 1) } else { "," };
        let is_forbidden = match (before, self.word(at)) {
            ("do", "not") => self.is_imperative(at - 1),
            ("must" | "should", "not" | "never") | (_, "mustn't" | "shouldn't") => true,
            (_, "don't" | "dont" | "never" | "avoid") => self.is_imperative(at),
            _ => false,
        };
        is_forbidden.then_some(at + 1)
    }

    /// True if the sentence is about a later time.
    fn is_deferred(&self) -> bool {
        self.has(&["later", "eventually"])
            || self.0.windows(2).any(|pair| ["the", "very"].contains(&pair[0].as_str()) && pair[1] == "end")
    }

    fn end(&self, has_start: bool, sentence: &str, previous: Option<&Words>) -> Option<End> {
        let key = self.find(&["^c", "^d"]).filter(|_| !self.has(&["copy", "paste"]));
        let is_verb = |index: &usize| {
            END_VERBS.contains(&self.word(*index)) && (*index == 0 || self.word(index - 1) != "the")
        };
        let verb = self.imperative(&END_VERBS).or_else(|| (0..self.0.len()).find(is_verb));
        let (mut end, has_other_object) = verb.map(|verb| self.objects(verb + 1)).unwrap_or_default();
        let first = key.into_iter().chain(verb).min()?;
        let is_unnamed = key.is_none() && end.roles.is_empty();
        end.is_pronoun =
            is_unnamed && self.is_imperative(first) && ["it", "them"].contains(&self.word(first + 1));
        // "Do not stop the consumer." is obeyed by doing nothing, unless it goes on.
        let goes_on = self.has(&["until", "before", "unless", "and", "but", "then"])
            || self.0.windows(2).any(|pair| pair[0] == "," && pair[1] != ",");
        if (is_unnamed && !end.is_pronoun) || (self.prohibition().is_some_and(|at| at <= first) && !goes_on) {
            return None;
        }
        let mut is_ambiguous = has_other_object || self.negation().is_some() || self.is_deferred();
        if end.is_pronoun {
            end.is_plural = self.word(first + 1) == "them";
            let roles = self.referents(first, previous);
            // After a colon, the next block says how.
            is_ambiguous |= roles.is_none() || sentence.trim_end().ends_with(':');
            end.roles = roles.unwrap_or_default();
        } else if end.roles.is_empty() {
            // "In the producer's terminal, press Ctrl+C and start a consumer."
            let stop =
                (first..self.0.len()).find(|index| ["and", "then", "before"].contains(&self.word(*index)));
            end.roles = self.0[..stop.unwrap_or(self.0.len())].iter().filter_map(|word| role(word)).collect();
            end.roles.dedup();
            end.is_plural = self.has(&["both", "all", "each", "consumers", "producers"]);
            is_ambiguous |= end.roles.len() > 1 || self.has(&["broker", "server", "zookeeper"]);
        }
        let is_order =
            verb.is_some_and(|verb| self.is_imperative(verb)) || key.is_some_and(|key| self.is_pressed(key));
        let is_foreign = sentence.contains(|c: char| c.is_alphabetic() && !c.is_ascii());
        end.key = key.map(|key| if self.word(key) == "^c" { 'C' } else { 'D' });
        end.is_clear =
            is_order && !is_ambiguous && !is_foreign && !self.has(&HEDGES) && !sentence.contains('?');
        end.is_specific =
            end.is_pronoun || self.has(&["terminal", "window", "tab", "1", "2", "3", "a", "b", "other"]);
        let start = self.imperative(&START_VERBS).filter(|start| *start < first && Some(start + 1) != key);
        end.follows_start = has_start || start.is_some();
        Some(end)
    }

    /// Resolves the pronoun after a verb to the subject of the words before it, or nothing if the
    /// paragraph starts with the verb. Returns `None` if it may refer to something else.
    fn referents(&self, verb: usize, previous: Option<&Words>) -> Option<Vec<Role>> {
        let own = &self.0[..verb];
        let is_first =
            own.iter().all(|word| word == "," || word == "then" || FILLERS.contains(&word.as_str()));
        let words = match previous {
            _ if !is_first => own,
            Some(previous) => &previous.0[..],
            None => return Some(Vec::new()),
        };
        let subject = words.iter().find(|word| !DETERMINERS.contains(&word.as_str()))?;
        let found = role(subject).filter(|_| !subject.ends_with("'s"))?;
        let is_other = |word: &String| {
            OTHER_REFERENTS.contains(&word.trim_end_matches('s'))
                || role(word).is_some_and(|role| role != found)
        };
        let is_same_number = subject.ends_with('s') == (self.word(verb + 1) == "them");
        (is_same_number && !words.iter().any(is_other)).then(|| vec![found])
    }

    /// Reads the objects of a verb of ending. Also returns whether one is neither a consumer nor a producer.
    fn objects(&self, from: usize) -> (End, bool) {
        let mut end = End::default();
        let mut words = self.0[from..].iter().map(String::as_str);
        let other = words.find(|word| {
            end.roles.extend(role(word));
            end.is_plural |= ["all", "both", "consumers", "producers"].contains(word);
            role(word).is_none() && !DETERMINERS.contains(word) && (*word != "and" || end.roles.is_empty())
        });
        let generic = [
            ",", "it", "them", "and", "with", "by", "using", "via", "when", "once", "after", "process",
            "command", "tool", "client", "^c", "^d",
        ];
        match other {
            // "the consumer group"
            Some("group" | "groups") => (End::default(), true),
            Some(word) if end.roles.is_empty() && !generic.contains(&word) => {
                // "the third consumer", "one of the consumers", "your Java consumer"
                end.roles.extend(words.take(3).find_map(role));
                (end, true)
            }
            _ => (end, false),
        }
    }

    /// True for "press Ctrl+C", "Ctrl+C to exit", and the key alone.
    fn is_pressed(&self, key: usize) -> bool {
        let is_alone = self.0.iter().all(|word| word == "," || word.starts_with('^'));
        let is_object = key > 0 && PRESS_VERBS.contains(&self.word(key - 1)) && self.is_imperative(key - 1);
        is_alone || is_object || (self.is_imperative(key) && self.word(key + 1) == "to")
    }

    fn wait(&self) -> Option<Option<Duration>> {
        let at = self.imperative(&["wait"])?;
        // In "stop a broker and wait 10 s", the next block does the first half.
        let is_first = self.0[..at].iter().all(|word| word == "," || FILLERS.contains(&word.as_str()));
        let Some(unit) = (at + 1..at + 8).find(|index| time_unit(self.word(*index)).is_some()) else {
            // "acks=all (wait for all replicas)" is no instruction.
            return is_first.then_some(None);
        };
        let Some(time) = self.duration(unit) else { return is_first.then_some(None) };
        let is_joined = ["and", ",", "or", "to"].contains(&self.word(unit + 1));
        let from = unit + 1 + usize::from(is_joined);
        let total = match (from..from + 2).find(|index| time_unit(self.word(*index)).is_some()) {
            None => Some(time),
            // "1 minute 30 seconds" is a sum, but "1 minute (60 s)" and "1 minute or 30 s" are not.
            Some(second) if !is_joined || self.word(unit + 1) == "and" => {
                self.duration(second).map(|rest| time + rest)
            }
            Some(second) => self.duration(second).filter(|other| *other == time),
        };
        let has_bare_number = self.word(unit + 1).parse::<u32>().is_ok() && total == Some(time);
        Some(total.filter(|_| is_first && !has_bare_number && !self.has(&UNREAD_AMOUNTS)))
    }

    /// Returns the duration whose unit is in the word at this index.
    fn duration(&self, index: usize) -> Option<Duration> {
        let (number, unit) = time_unit(self.word(index))?;
        let hundredths = match if number.is_empty() { self.word(index - 1) } else { number } {
            "a" | "one" => 100,
            "two" => 200,
            "five" => 500,
            "ten" => 1_000,
            "few" | "several" | "some" | "of" if unit.as_secs() == 1 => 1_000,
            "few" | "several" | "some" | "of" => 500,
            number => {
                // 1.000 may be a thousand.
                let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
                format!("{whole}{fraction:0<2}").parse::<u32>().ok().filter(|_| fraction.len() <= 2)?
            }
        };
        Some(unit * hundredths / 100)
    }

    fn change(&self) -> Option<Change> {
        let is_verb = |word: &str| {
            SAVE_VERBS.contains(&word) || EDIT_VERBS.contains(&word) || ["use", "copy", "do"].contains(&word)
        };
        let is_about_block = self.has(&["file", "this", "these", "following"]);
        // "Create the file, and do not change the order" forbids something else.
        let is_asked = |at: usize| self.0[..at].iter().any(|word| word != "do" && is_verb(word));
        let is_forbidden = |at: usize| {
            !is_asked(at)
                && (self.word(at - 1) == "avoid" || self.0[at..].iter().take(6).any(|word| is_verb(word)))
        };
        if is_about_block && self.prohibition().is_some_and(is_forbidden) {
            return Some(Change::Forbidden);
        }
        let is_shown =
            |at: usize| (1..3).any(|next| ["this", "these", "following"].contains(&self.word(at + next)));
        if self.imperative(&["remove", "delete", "comment"]).is_some_and(is_shown) {
            return Some(Change::Remove);
        }
        let words = self.0.iter().map(String::as_str);
        if let Some(at) = self.find(&["replace", "overwrite", "replacing", "overwriting"]) {
            let is_determiner = |word: &&str| {
                DETERMINERS.contains(word) || ["its", "whole", "entire", "existing", "file's"].contains(word)
            };
            let mut rest = words.clone().skip(at + 1).skip_while(is_determiner);
            let is_whole =
                rest.next().is_some_and(|word| ["file", "content", "contents", "everything"].contains(&word))
                    && !rest
                        .next()
                        .is_some_and(|word| ["after", "below", "above", "before", "from"].contains(&word));
            // "Replace HOST with your own" is about the block.
            if is_whole || (self.has(&["file"]) && !is_asked(at)) {
                return Some(if is_whole { Change::ReplaceFile } else { Change::ReplacePart });
            }
        }
        let is_part = |(first, second): (&str, &str)| {
            ["this", "these"].contains(&first)
                && ["key", "keys", "field", "fields", "entry", "entries"].contains(&second)
        };
        let adds = self.has(&["add", "adding", "append", "appending", "insert", "inserting", "extend"]);
        (adds || words.clone().zip(words.skip(1)).any(is_part)).then_some(Change::Add)
    }

    /// True for an imperative such as "create a topic". `has_end` leaves out a verb of ending, which is already read.
    fn is_step(&self, has_end: bool) -> bool {
        let verbs: Vec<&str> =
            STEP_VERBS.into_iter().filter(|verb| !has_end || !END_VERBS.contains(verb)).collect();
        let is_restart = has_end || self.has(&["restart", "rerun"]);
        let is_object = |word: &String| {
            STEP_OBJECTS.contains(&word.trim_end_matches('s'))
                || (is_restart && ["it", "them"].contains(&word.as_str()))
        };
        let verb = self.imperative(&verbs).filter(|_| !self.has(&HEDGES));
        verb.is_some_and(|verb| self.0[verb..].iter().take(6).any(is_object))
    }
}

/// Splits a word such as `30s` or `minutes` into its number, which may be empty, and its unit.
fn time_unit(word: &str) -> Option<(&str, Duration)> {
    let (number, unit) = word.split_at(word.find(char::is_alphabetic)?);
    match unit {
        "s" | "sec" | "secs" | "second" | "seconds" => Some((number, Duration::from_secs(1))),
        "m" | "min" | "mins" | "minute" | "minutes" => Some((number, Duration::from_secs(60))),
        _ => None,
    }
}

fn role(word: &str) -> Option<Role> {
    match word.trim_end_matches("'s") {
        "consumer" | "consumers" | "consuming" => Some(Role::Consumer),
        "producer" | "producers" | "producing" => Some(Role::Producer),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> String {
        let describe = |(_, instruction)| match instruction {
            Instruction::End(end) if !end.is_clear => "unclear".to_owned(),
            Instruction::End(end) => format!("{:?}{}", end.roles, if end.is_plural { " all" } else { "" }),
            other => format!("{other:?}"),
        };
        instructions(text).into_iter().map(describe).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn instructions_to_end_a_command_are_read() {
        for (text, expected) in [
            ("End the consumer with `Ctrl+C`.", "[Consumer]"),
            ("**Now stop your console consumer.**", "[Consumer]"),
            ("When you are done, press CTRL-C.", "[]"),
            ("Hit ^C to quit", "[]"),
            ("Control + C to exit", "[]"),
            ("<Ctrl-C>", "[]"),
            ("To stop the producer, use Ctrl-D.", "[Producer]"),
            ("In the consumer's window, press Ctrl+C and look at the producer.", "[Consumer]"),
            ("Don't forget to close both consumers.", "[Consumer] all"),
            ("Stop the producers and the consumers, but leave Kafka running.", "[Producer, Consumer] all"),
            ("Press Ctrl+C in all terminals.", "[] all"),
            ("Stop the consumer and restart it.", "[Consumer] Step"),
            ("You can stop the consumer with Ctrl-C at any time.", "unclear"),
            ("What happens when you stop the consumer?", "unclear"),
            ("Kill the third consumer (Ctrl+C).", "unclear"),
            ("Stop the query with Ctrl+C.", "unclear"),
            ("Kill the consumer with kill -9.", "unclear"),
            ("Beenden Sie ihn (Strg+C).", "unclear"),
            ("The consumer keeps running. Stop it before you start the producer.", "[Consumer]"),
            ("The consumers are idle, so now look. Shut them down.", "[Consumer] all"),
            ("Now stop it.", "[]"),
            ("Open the dashboard. Close it.", "unclear"),
            ("The consumer reads from broker 2. Kill it.", "unclear"),
            ("The consumer prints two lines. Cancel them.", "unclear"),
            ("At the end of the lab, stop the consumer.", "unclear"),
            ("Later, press Ctrl+C.", "unclear"),
            ("Do not, for now, stop the consumer.", "unclear"),
            ("Do not stop the consumer until it is idle.", "unclear"),
            ("When it doesn't exit, press Ctrl+C.", "unclear"),
            ("Do not stop the consumer. Don't press Ctrl+C!", ""),
            ("The consumer stops at the end of the log. Copy it with Ctrl+C.", ""),
        ] {
            assert_eq!(read(text), expected, "{text}");
        }
    }

    #[test]
    fn waits_and_other_steps_are_read() {
        for (text, expected) in [
            ("Wait ~12s, then look.", "Wait(Some(12s))"),
            ("Now wait 10-15 seconds.", "Wait(Some(15s))"),
            ("Wait for a few minutes.", "Wait(Some(300s))"),
            ("Wait 1.5 minutes.", "Wait(Some(90s))"),
            ("Wait 0.5 seconds.", "Wait(Some(500ms))"),
            ("Wait 1 minute 30 seconds.", "Wait(Some(90s))"),
            ("Wait 1min and 5s.", "Wait(Some(65s))"),
            ("Wait a minute (60 s).", "Wait(Some(60s))"),
            ("Wait 30 seconds to 1 minute.", "Wait(None)"),
            ("Wait 1 minute 30.", "Wait(None)"),
            ("Wait 1,5 minutes.", "Wait(None)"),
            ("Wait half a minute.", "Wait(None)"),
            ("Wait twenty-five seconds.", "Wait(None)"),
            ("Wait until the group is stable.", "Wait(None)"),
            ("Look at it and wait a minute.", "Wait(None)"),
            ("The leader will wait 30 seconds.", ""),
            ("Then use `docker stop kafka2`.", "Command"),
            ("`docker ps` and `kafka-topics --describe` show it.", ""),
            ("Create a new topic in the browser.", "Step"),
            ("Run this three times:", "Repeat"),
        ] {
            assert_eq!(read(text), expected, "{text}");
        }
        assert_eq!(instructions("One,\ntwo.\nWait."), [(2, Instruction::Wait(None))]);
    }
}
