//! Parses words: quoting, variables and command substitution.

use super::*;

impl Parser {
    /// Parses a word. The next character must be part of one.
    pub(super) fn word(&mut self) -> ParseResult<Word> {
        let mut parts = Vec::new();
        let mut text = String::new();
        while let Some(c) = self.peek().filter(|c| !is_meta(*c)) {
            self.pos += 1;
            let special = match c {
                '\\' => match self.peek() {
                    None => return Err(ParseError::Incomplete),
                    Some('\n') => {
                        self.pos += 1;
                        continue;
                    }
                    Some(c) => {
                        self.pos += 1;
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

    pub(super) fn until(&mut self, end: char) -> ParseResult<String> {
        let rest = &self.chars[self.pos..];
        let length = rest.iter().position(|c| *c == end).ok_or(ParseError::Incomplete)?;
        let text = rest[..length].iter().collect();
        self.pos += length + 1;
        Ok(text)
    }

    /// Parses the inside of double quotes, or a whole here-document if `end` is `None`.
    pub(super) fn quoted_until(&mut self, end: Option<char>) -> ParseResult<Word> {
        let mut parts = Vec::new();
        let mut text = String::new();
        loop {
            let Some(c) = self.peek() else {
                if end.is_some() {
                    return Err(ParseError::Incomplete);
                }
                break;
            };
            self.pos += 1;
            match c {
                c if Some(c) == end => break,
                '\\' => match self.peek() {
                    Some('\n') => self.pos += 1,
                    Some(c @ ('\\' | '$' | '`' | '"')) => {
                        self.pos += 1;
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

    pub(super) fn backticks(&mut self, quoted: bool) -> ParseResult<Part> {
        let text = self.until('`')?;
        let mut inner =
            Parser { chars: text.chars().collect(), pos: 0, heredoc_end: None, depth: self.depth + 1 };
        let list = inner.list(&[]).map_err(|error| match error {
            ParseError::Incomplete => ParseError::Syntax("incomplete command between backticks".to_owned()),
            other => other,
        })?;
        Ok(Part { quoted, piece: Piece::CommandSubstitution(Arc::new(list)) })
    }

    /// Parses a command substitution up to its closing parenthesis.
    pub(super) fn command_substitution(&mut self) -> ParseResult<Piece> {
        self.depth += 1;
        let list = self.list(&[])?;
        self.depth -= 1;
        if self.eat(")") {
            Ok(Piece::CommandSubstitution(Arc::new(list)))
        } else {
            Err(ParseError::Incomplete)
        }
    }

    /// Parses a parameter expansion after `${`.
    pub(super) fn parameter_expansion(&mut self) -> ParseResult<Piece> {
        let is_length = self.next_is("#") && !self.next_is("#}") && self.eat("#");
        let special = self.peek().filter(|c| "?!$#@*".contains(*c));
        let name = self.chars[self.pos..].iter().take_while(|c| c.is_ascii_alphanumeric() || **c == '_');
        let mut name: String = special.map_or_else(|| name.collect(), |c| c.to_string());
        self.pos += name.len();
        if self.eat("[") {
            name = format!("{name}[{}]", self.until(']')?);
        }
        let end = self.next_is("%");
        let expansion = match () {
            () if is_length => Expansion::Length,
            () if [":-", "-"].iter().any(|operator| self.eat(operator)) => {
                return Ok(Piece::Variable(name, Expansion::OrDefault(self.up_to_brace()?)));
            }
            () if end || self.next_is("#") => {
                let longest = self.eat("%%") || self.eat("##");
                self.pos += usize::from(!longest);
                let pattern = self.up_to_brace()?;
                return Ok(Piece::Variable(name, Expansion::Trim { end, longest, pattern }));
            }
            () => Expansion::Plain,
        };
        match (self.eat("}"), self.peek()) {
            (true, _) => Ok(Piece::Variable(name, expansion)),
            (false, None) => Err(ParseError::Incomplete),
            (false, _) => {
                let rest = self.until('}')?;
                Err(ParseError::Syntax(format!(
                    "${{{name}{rest}}}: this shell does not support this substitution"
                )))
            }
        }
    }

    pub(super) fn up_to_brace(&mut self) -> ParseResult<Word> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(ParseError::Syntax("commands are nested too deeply".to_owned()));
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
    pub(super) fn dollar(&mut self, quoted: bool) -> ParseResult<Option<Part>> {
        let piece = match self.peek() {
            Some('(') if self.next_is("((") => {
                self.pos += 2;
                let mut text = String::new();
                while !self.eat("))") {
                    text.push(self.peek().ok_or(ParseError::Incomplete)?);
                    self.pos += 1;
                }
                Piece::Arithmetic(text)
            }
            Some('(') => {
                self.pos += 1;
                self.command_substitution()?
            }
            Some('{') => {
                self.pos += 1;
                self.parameter_expansion()?
            }
            Some('\'') if !quoted => {
                self.pos += 1;
                let text = self.until('\'')?;
                return Ok(Some(Part {
                    quoted: true,
                    piece: Piece::Text(crate::lang::escape::unescape(&text)),
                }));
            }
            Some(c) if c.is_ascii_digit() || "?!$#@*".contains(c) => {
                self.pos += 1;
                Piece::Variable(c.to_string(), Expansion::Plain)
            }
            Some(c) if c.is_ascii_alphabetic() || c == '_' => {
                let rest = self.chars[self.pos..].iter();
                let name: String = rest.take_while(|c| c.is_ascii_alphanumeric() || **c == '_').collect();
                self.pos += name.len();
                Piece::Variable(name, Expansion::Plain)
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
