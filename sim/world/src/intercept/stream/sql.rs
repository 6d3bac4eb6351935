//! Classifies PostgreSQL's statements by their keywords. A change of the schema is no write.

use super::sql_functions::calls_own_function;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Statement {
    Begin,
    /// `chains` is `AND CHAIN`, which begins the next transaction.
    Commit {
        chains: bool,
    },
    Rollback {
        chains: bool,
    },
    RollbackToSavepoint,
    Write,
    /// A query that calls one of the user's functions, which may or may not write.
    FunctionCall,
    Prepare {
        name: Vec<u8>,
        writes: bool,
    },
    Execute(Vec<u8>),
    #[default]
    Other,
}

/// Returns the statements of a text, each with the position at which the previous one has ended.
pub fn statements(text: &[u8]) -> Vec<(usize, Statement)> {
    let text = text.to_ascii_lowercase();
    let mut rest = &text[..];
    let mut tokens = Vec::new();
    let mut starts = vec![0];
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_len(rest).unwrap_or(rest.len()));
        if !matches!(token, [b'-', b'-', ..] | [b'/', b'*', ..]) && !token[0].is_ascii_whitespace() {
            tokens.push(token);
        }
        if token == b";" {
            starts.push(text.len() - after.len());
        }
        rest = after;
    }

    let all = starts.into_iter().zip(tokens.split(|token| *token == b";"));
    all.filter(|(_, tokens)| !tokens.is_empty()).map(|(start, tokens)| (start, classify(tokens))).collect()
}

fn classify(tokens: &[&[u8]]) -> Statement {
    let words: Vec<&[u8]> = tokens.iter().copied().filter(|token| is_word(token)).collect();
    let words = &words[..];
    let writes = || contains_write(words) || calls_own_function(tokens);
    let chains = matches!(words, [.., b"and", b"chain"]);
    match words {
        [b"begin", ..] | [b"start", b"transaction", ..] => Statement::Begin,
        // Two-phase commit: the first phase ends the block without a commit, and the second runs outside one.
        [b"prepare", b"transaction"] => Statement::Rollback { chains },
        [b"commit", b"prepared", ..] => Statement::Write,
        [b"commit" | b"end", ..] => Statement::Commit { chains },
        [b"rollback", b"to", ..] | [b"rollback", _, b"to", ..] => Statement::RollbackToSavepoint,
        [b"rollback" | b"abort", ..] => Statement::Rollback { chains },
        [b"insert" | b"update" | b"delete" | b"merge" | b"truncate", ..] => Statement::Write,
        // Procedures and blocks of code return no rows, so they are run for their effects.
        [b"call" | b"do", ..] => Statement::Write,
        [b"copy", ..] if words.windows(2).any(|pair| matches!(pair, [b"from", b"stdin"])) => Statement::Write,
        [b"with", ..] if contains_write(words) => Statement::Write,
        [b"with" | b"select", ..] if calls_own_function(tokens) => Statement::FunctionCall,
        [b"prepare", name, ..] => Statement::Prepare { name: name.to_vec(), writes: writes() },
        [b"execute", name, ..] => Statement::Execute(name.to_vec()),
        _ => Statement::Other,
    }
}

fn contains_write(words: &[&[u8]]) -> bool {
    words.windows(2).any(|pair| match pair {
        // `FOR UPDATE` and `FOR NO KEY UPDATE` only lock.
        [b"for" | b"key", b"update"] => false,
        [_, b"update"] | [b"insert" | b"merge", b"into"] | [b"delete", b"from"] => true,
        _ => false,
    })
}

/// Returns true for a keyword, a number or a name, which may be quoted.
pub fn is_word(token: &[u8]) -> bool {
    token.first().is_some_and(|first| is_word_byte(first) || *first == b'"')
}

fn is_word_byte(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii()
}

/// Returns the length of the first word, literal, comment or sign, or `None` if it reaches the end of the text.
fn token_len(text: &[u8]) -> Option<usize> {
    let through = |end: &[u8], from: usize| {
        text[from..].windows(end.len()).position(|window| window == end).map(|at| from + at + end.len())
    };
    match text {
        [b'-', b'-', ..] => through(b"\n", 2),
        [b'/', b'*', ..] => comment_len(text),
        [b'e', b'\'', ..] => escape_string_len(text),
        // A doubled quote reads as two literals.
        [b'\'' | b'"', ..] => through(&text[..1], 1),
        [b'$', rest @ ..] => {
            let tag = rest.iter().position(|byte| !is_word_byte(byte))?;
            if rest[tag] == b'$' { through(&text[..tag + 2], tag + 2) } else { Some(1) }
        }
        [first, ..] if is_word_byte(first) => {
            text.iter().position(|byte| !is_word_byte(byte) && *byte != b'$')
        }
        _ => Some(1),
    }
}

fn comment_len(text: &[u8]) -> Option<usize> {
    let (mut at, mut depth) = (2, 1_usize);
    while depth > 0 {
        (at, depth) = match text.get(at..at + 2)? {
            b"/*" => (at + 2, depth + 1),
            b"*/" => (at + 2, depth - 1),
            _ => (at + 1, depth),
        };
    }
    Some(at)
}

fn escape_string_len(text: &[u8]) -> Option<usize> {
    let mut at = 2;
    loop {
        at += match text.get(at..)? {
            [b'\\', ..] | [b'\'', b'\'', ..] => 2,
            [b'\'', ..] => return Some(at + 1),
            _ => 1,
        };
    }
}
