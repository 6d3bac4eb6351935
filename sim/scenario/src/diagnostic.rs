//! Diagnostics for invalid scenarios and histories. They show the source line, a caret, what was expected,
//! and a remedy.

use std::fmt;
use std::ops::Range;

use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};

use crate::secrets::Secrets;

/// An error in a source text, with its span and optional help.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// Byte range of the offending text.
    pub span: Range<usize>,
    /// Message that says what was found and what was expected.
    pub text: String,
    /// A remedy, or the most similar valid word.
    pub help: Option<String>,
}

impl Diagnostic {
    /// Creates a diagnostic without help.
    pub fn new(span: Range<usize>, text: impl Into<String>) -> Diagnostic {
        Diagnostic { span, text: text.into(), help: None }
    }

    /// Adds a help text.
    pub fn help(mut self, help: impl Into<String>) -> Diagnostic {
        self.help = Some(help.into());
        self
    }

    /// Hides the passwords in `source` that the message quotes.
    pub(crate) fn without_secrets(mut self, source: &str) -> Diagnostic {
        let is_marked = |secret: &Range<usize>| secret.start < self.span.end && self.span.start < secret.end;
        let secrets = Secrets::of(&[source]);
        for secret in secrets.ranges(source).into_iter().filter(is_marked) {
            for quoted in [format!("\"{}\"", &source[secret.clone()]), quote(&source[secret])] {
                self.text = self.text.replace(&quoted, wire::security::HIDDEN);
            }
        }
        self.text = secrets.hide(&self.text).into_owned();
        self
    }

    /// Returns the line of `source` on which the span starts, counted from 1.
    pub fn line(&self, source: &str) -> usize {
        1 + source.bytes().take(self.span.start).filter(|byte| *byte == b'\n').count()
    }

    /// Renders the diagnostic for a terminal: `file:line:column`, the source line, and a caret under the
    /// offending value.
    pub fn render(&self, file: &str, source: &str, color: bool) -> String {
        let end = self.span.end.min(source.len());
        let start = self.span.start.min(end);
        // One character for each byte keeps the spans valid.
        let mut shown = source.to_owned();
        for secret in Secrets::of(&[source]).ranges(source) {
            shown.replace_range(secret.clone(), &"*".repeat(secret.len()));
        }
        let snippet = Snippet::source(shown.as_str())
            .path(file)
            .annotation(AnnotationKind::Primary.span(start..end.max(start)).label(""));
        let mut group = Level::ERROR.primary_title(self.text.as_str()).element(snippet);
        if let Some(help) = &self.help {
            group = group.element(Level::HELP.message(help.as_str()));
        }
        let renderer = if color { Renderer::styled() } else { Renderer::plain() };
        renderer.render(&[group])
    }
}

/// Quotes a string for a message, shortened if it is long.
pub fn quote(text: &str) -> String {
    match text.char_indices().nth(40) {
        Some((end, _)) => format!("\"{}…\"", &text[..end]),
        None => format!("\"{text}\""),
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
