//! Finds the code blocks of a Markdown file.

use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag, TagEnd};

/// The languages of blocks that hold commands.
const SHELLS: [&str; 18] = [
    "bash",
    "sh",
    "shell",
    "zsh",
    "console",
    "terminal",
    "shell-session",
    "shellsession",
    "sh-session",
    "shell-script",
    "shellscript",
    "commandline",
    "cmd",
    "bat",
    "batch",
    "powershell",
    "ps",
    "ps1",
];
/// The languages that authors use for anything.
const PLAIN: [&str; 7] = ["", "text", "txt", "plain", "plaintext", "none", "noformat"];

/// A fenced or indented code block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Block {
    /// The number of its first line of code in the file, from 1.
    pub line: usize,
    /// In lower case; empty if there is none.
    pub language: String,
    pub text: String,
    /// The paragraph or heading before it.
    pub introduction: String,
}

impl Block {
    pub fn is_shell(&self) -> bool {
        SHELLS.contains(&self.language.as_str())
    }

    pub fn is_plain(&self) -> bool {
        PLAIN.contains(&self.language.as_str())
    }

    /// Returns the file that the introduction names, if it names exactly one with this ending.
    pub fn file_name(&self, ending: &str) -> Option<&str> {
        let words = self.introduction.split(|c: char| !c.is_alphanumeric() && !"._-/".contains(c));
        let mut names = words
            .map(|word| word.trim_end_matches('.'))
            .filter(|word| word.ends_with(ending) && *word != ending);
        let first = names.next()?;
        names.all(|other| other == first).then_some(first)
    }
}

/// Returns the code blocks of a text whose lines end with LF, also those in lists and quotations.
pub fn blocks(text: &str) -> Vec<Block> {
    let (mut blocks, mut current, mut prose) = (Vec::new(), None::<Block>, String::new());
    let (mut line, mut counted) = (1, 0);
    for (event, range) in Parser::new(text).into_offset_iter() {
        match (event, &mut current) {
            (Event::Start(Tag::CodeBlock(kind)), _) => {
                line += text[counted..range.start].matches('\n').count();
                counted = range.start;
                let info =
                    if let CodeBlockKind::Fenced(info) = &kind { info.to_lowercase() } else { String::new() };
                let language = info.split([' ', '{', '}', '.', ',', ':']).find(|word| !word.is_empty());
                current = Some(Block {
                    line: line + usize::from(kind.is_fenced()),
                    language: language.unwrap_or_default().to_owned(),
                    text: String::new(),
                    introduction: std::mem::take(&mut prose),
                });
            }
            (Event::End(TagEnd::CodeBlock), _) => blocks.extend(current.take()),
            (Event::Text(text), Some(block)) => block.text.push_str(&text),
            (Event::Start(Tag::Paragraph | Tag::Heading { .. } | Tag::Item), _) => prose.clear(),
            (Event::Text(text) | Event::Code(text), None) => prose.push_str(&text),
            (Event::SoftBreak | Event::HardBreak, _) => prose.push(' '),
            _ => {}
        }
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_found_in_lists_and_quotations() {
        let text = "Don't `ls`.\n\n1. Save as `my_plan.json`:\n   ~~~JSON\n   {}\n   ~~~\n\n> ```sh title\n> a\n> ```\n\n    b\n";
        let blocks = blocks(text);
        let found: Vec<_> = blocks.iter().map(|block| (block.line, &*block.language, &*block.text)).collect();
        assert_eq!(found, [(5, "json", "{}\n"), (9, "sh", "a\n"), (12, "", "b\n")]);
        assert_eq!(blocks[0].file_name(".json"), Some("my_plan.json"));
    }
}
