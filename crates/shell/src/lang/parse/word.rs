//! Parses words: quoting, variables and command substitution.

use super::*;

impl Parser {
    /// Parses a word. The next character must be part of one.
    pub(super) fn word(&mut self) -> Read<Word> {
        let mut parts = Vec::new();
        let mut text = String::new();
        while let Some(c) = self.peek().filter(|c| !is_meta(*c)) {
            self.at += 1;
            let special = match c {
                '\\' => match self.peek() {
                    None => return Err(Unread::More),
                    Some('\n') => {
                        self.at += 1;
                        continue;
                    }
                    Some(c) => {
                        self.at += 1;
                        vec![Part { quoted: true, piece: Piece::Text(c.to_string()) }]
                    }
                },
                '\'' => vec![Part { quoted: true, piece: Piece::Text(self.until('\'')?) }],
                '"' => self.quoted_until(Some('"'))?.0,
                '`' => vec![self.backticks(false)?],
                '$' => match self.dollar(false)? {
                    Some(part) => vec![part],
                    None => {
                        text.push('$');
                        continue;
                    }
                },
                c => {
                    text.push(c);
                    continue;
                }
            };
            flush(&mut text, false, &mut parts);
            parts.extend(special);
        }
        flush(&mut text, false, &mut parts);
        Ok(Word(parts))
    }

    pub(super) fn until(&mut self, end: char) -> Read<String> {
        let rest = &self.chars[self.at..];
        let length = rest.iter().position(|c| *c == end).ok_or(Unread::More)?;
        let text = rest[..length].iter().collect();
        self.at += length + 1;
        Ok(text)
    }

    /// Parses the inside of double quotes, or a whole here-document if `end` is `None`.
    pub(super) fn quoted_until(&mut self, end: Option<char>) -> Read<Word> {
        let mut parts = Vec::new();
        let mut text = String::new();
        loop {
            let Some(c) = self.peek() else {
                if end.is_some() {
                    return Err(Unread::More);
                }
                break;
            };
            self.at += 1;
            match c {
                c if Some(c) == end => break,
                '\\' => match self.peek() {
                    Some('\n') => self.at += 1,
                    Some(c @ ('\\' | '$' | '`' | '"')) => {
                        self.at += 1;
                        text.push(c);
                    }
                    _ => text.push('\\'),
                },
                '`' => {
                    flush(&mut text, true, &mut parts);
                    parts.push(self.backticks(true)?);
                }
                '$' => match self.dollar(true)? {
                    Some(part) => {
                        flush(&mut text, true, &mut parts);
                        parts.push(part);
                    }
                    None => text.push('$'),
                },
                c => text.push(c),
            }
        }
        if parts.is_empty() || !text.is_empty() {
            parts.push(Part { quoted: true, piece: Piece::Text(text) });
        }
        Ok(Word(parts))
    }

    pub(super) fn backticks(&mut self, quoted: bool) -> Read<Part> {
        let text = self.until('`')?;
        let mut inner = Parser { chars: text.chars().collect(), at: 0, here: None, depth: self.depth + 1 };
        let list = inner.list(&[]).map_err(|why| match why {
            Unread::More => Unread::Wrong("incomplete command between backticks".to_owned()),
            wrong => wrong,
        })?;
        Ok(Part { quoted, piece: Piece::Output(Arc::new(list)) })
    }

    /// Parses a command substitution up to its closing parenthesis.
    pub(super) fn inner(&mut self) -> Read<Piece> {
        self.depth += 1;
        let list = self.list(&[])?;
        self.depth -= 1;
        if self.take(")") { Ok(Piece::Output(Arc::new(list))) } else { Err(Unread::More) }
    }

    /// Parses a parameter expansion after `${`.
    pub(super) fn braced(&mut self) -> Read<Piece> {
        let counts = self.next_is("#") && !self.next_is("#}") && self.take("#");
        let special = self.peek().filter(|c| "?!$#@*".contains(*c));
        let name = self.chars[self.at..].iter().take_while(|c| c.is_ascii_alphanumeric() || **c == '_');
        let mut name: String = special.map_or_else(|| name.collect(), |c| c.to_string());
        self.at += name.len();
        if self.take("[") {
            name = format!("{name}[{}]", self.until(']')?);
        }
        let end = self.next_is("%");
        let shape = match () {
            () if counts => Shape::Length,
            () if [":-", "-"].iter().any(|operator| self.take(operator)) => {
                return Ok(Piece::Variable(name, Shape::Or(self.up_to_brace()?)));
            }
            () if end || self.next_is("#") => {
                let longest = self.take("%%") || self.take("##");
                self.at += usize::from(!longest);
                let pattern = self.up_to_brace()?;
                return Ok(Piece::Variable(name, Shape::Without { end, longest, pattern }));
            }
            () => Shape::Whole,
        };
        match (self.take("}"), self.peek()) {
            (true, _) => Ok(Piece::Variable(name, shape)),
            (false, None) => Err(Unread::More),
            (false, _) => {
                let rest = self.until('}')?;
                Err(Unread::Wrong(format!("${{{name}{rest}}}: this shell does not support this substitution")))
            }
        }
    }

    pub(super) fn up_to_brace(&mut self) -> Read<Word> {
        self.depth += 1;
        if self.depth > DEPTH {
            return Err(Unread::Wrong("commands are nested too deeply".to_owned()));
        }
        let mut word = self.quoted_until(Some('}'))?;
        self.depth -= 1;
        for part in &mut word.0 {
            if let Piece::Text(text) = &mut part.piece {
                text.retain(|c| c != '"');
            }
        }
        Ok(word)
    }

    /// Parses the expansion after a `$`. Returns `None` if the `$` is literal.
    pub(super) fn dollar(&mut self, quoted: bool) -> Read<Option<Part>> {
        let piece = match self.peek() {
            Some('(') if self.next_is("((") => {
                self.at += 2;
                let mut text = String::new();
                while !self.take("))") {
                    text.push(self.peek().ok_or(Unread::More)?);
                    self.at += 1;
                }
                Piece::Sum(text)
            }
            Some('(') => {
                self.at += 1;
                self.inner()?
            }
            Some('{') => {
                self.at += 1;
                self.braced()?
            }
            Some('\'') if !quoted => {
                self.at += 1;
                let text = self.until('\'')?;
                return Ok(Some(Part {
                    quoted: true,
                    piece: Piece::Text(crate::lang::escape::escapes(&text)),
                }));
            }
            Some(c) if c.is_ascii_digit() || "?!$#@*".contains(c) => {
                self.at += 1;
                Piece::Variable(c.to_string(), Shape::Whole)
            }
            Some(c) if c.is_ascii_alphabetic() || c == '_' => {
                let rest = self.chars[self.at..].iter();
                let name: String = rest.take_while(|c| c.is_ascii_alphanumeric() || **c == '_').collect();
                self.at += name.len();
                Piece::Variable(name, Shape::Whole)
            }
            _ => return Ok(None),
        };
        Ok(Some(Part { quoted, piece }))
    }
}

fn flush(text: &mut String, quoted: bool, parts: &mut Vec<Part>) {
    if !text.is_empty() {
        parts.push(Part { quoted, piece: Piece::Text(std::mem::take(text)) });
    }
}
