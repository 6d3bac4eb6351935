//! The parsed files of a Terraform module, and of the local modules that it calls. Each folder is one module.

use hcl_edit::Span;
use hcl_edit::structure::{Attribute, Block, Body};

use crate::location::Passage;
use crate::{ImportError, Location, Source, files};

pub struct File {
    pub folder: String,
    whole: Passage,
    body: Body,
    /// The offsets of the line breaks.
    breaks: Vec<usize>,
}

/// A part of a file.
pub struct In<'a, T> {
    pub file: &'a File,
    pub item: &'a T,
}

impl<T> Clone for In<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for In<'_, T> {}

pub struct Module(Vec<File>);

impl File {
    /// Returns the rest of the file from a part of it.
    pub fn at(&self, part: &impl Span) -> Passage {
        let line =
            part.span().map_or(0, |span| 1 + self.breaks.partition_point(|offset| *offset < span.start));
        Passage { start: Location::line(&self.whole.start.file, line), ..self.whole.clone() }
    }

    fn has_values(&self) -> bool {
        self.whole.start.file.ends_with(".tfvars")
    }
}

impl<'a> In<'a, Block> {
    pub fn at(self) -> Passage {
        self.file.at(self.item)
    }

    /// Returns the last label: the name of a resource, a module or a variable.
    pub fn name(self) -> &'a str {
        self.item.labels.last().map_or("", |label| label.as_str())
    }

    pub fn argument(self, name: &str) -> Option<In<'a, Attribute>> {
        self.item.body.get_attribute(name).map(|item| In { file: self.file, item })
    }

    /// Returns the first nested block of a type whose labels begin with `labels`.
    pub fn block(self, kind: &str, labels: &[&str]) -> Option<In<'a, Block>> {
        let item = self.item.body.blocks().find(|block| block.has_ident(kind) && block.has_labels(labels))?;
        Some(In { file: self.file, item })
    }

    /// Returns the folder of the local module that this block calls.
    pub fn called_folder(self) -> Option<String> {
        let source = self.argument("source")?.item.value.as_str().filter(|source| source.starts_with('.'))?;
        Some(files::join(&self.file.folder, source))
    }
}

impl Module {
    pub fn parse(sources: &[Source<'_>]) -> Result<Module, ImportError> {
        let parse = |source: &Source<'_>| {
            if source.name.ends_with("override.tf") {
                let help = "make its changes in a copy of the other files";
                return Err(ImportError::new(
                    Location::file(source.name),
                    "override files are not merged",
                    help,
                ));
            }
            let folder = files::parent(&files::join("", source.name)).to_owned();
            let body = hcl_edit::parser::parse_body(source.text).map_err(|error| {
                let (line, column) = (error.location().line(), error.location().column());
                let location = Location { file: source.name.to_owned(), line, column };
                let message = format!("invalid Terraform: {}", error.message());
                ImportError::new(location, message, "correct the file; `terraform validate` checks it")
            })?;
            let breaks = source.text.match_indices('\n').map(|(offset, _)| offset).collect();
            Ok(File { folder, whole: Passage::whole_file(source.name, source.text), body, breaks })
        };
        sources.iter().map(parse).collect::<Result<_, _>>().map(Module)
    }

    /// Returns the blocks of a type whose labels begin with `labels`.
    pub fn blocks(&self, kind: &str, labels: &[&str]) -> Vec<In<'_, Block>> {
        let all = self.0.iter().flat_map(|file| file.body.blocks().map(move |item| In { file, item }));
        all.filter(|block| block.item.has_ident(kind) && block.item.has_labels(labels)).collect()
    }

    /// Returns such a block in the same folder as `file`.
    pub fn block_beside(&self, file: &File, kind: &str, labels: &[&str]) -> Option<In<'_, Block>> {
        self.blocks(kind, labels).into_iter().find(|block| block.file.folder == file.folder)
    }

    pub fn has_folder(&self, folder: &str) -> bool {
        self.0.iter().any(|file| file.folder == folder)
    }

    /// Returns what gives `var.NAME` its value in a file: the call of its module or else the last `.tfvars` file, or else
    /// its default. The error is the reason why it has none.
    pub fn variable(&self, file: &File, name: &str) -> Result<In<'_, Attribute>, String> {
        let mut calls = self.blocks("module", &[]);
        calls.retain(|call| call.called_folder().as_ref() == Some(&file.folder));
        let mut files = self.0.iter().rev().filter(|file| file.has_values());
        let given = match calls[..] {
            [] => files.find_map(|file| file.body.get_attribute(name).map(|item| In { file, item })),
            [only] => only.argument(name),
            _ => return Err(format!("var.{name} of a module that is called more than once")),
        };
        let default = || self.block_beside(file, "variable", &[name])?.argument("default");
        given.or_else(default).ok_or_else(|| format!("var.{name}, which has no value"))
    }

    pub fn local(&self, file: &File, name: &str) -> Option<In<'_, Attribute>> {
        let all = self.blocks("locals", &[]).into_iter();
        all.filter(|block| block.file.folder == file.folder).find_map(|block| block.argument(name))
    }

    /// Returns the folder in which Terraform runs: the first that no module block calls.
    fn root(&self) -> &str {
        let called: Vec<String> =
            self.blocks("module", &[]).into_iter().filter_map(In::called_folder).collect();
        let is_root = |file: &&File| !file.has_values() && !called.contains(&file.folder);
        &self.0.iter().find(is_root).unwrap_or(&self.0[0]).folder
    }

    /// Returns `path.module`, which begins at the root.
    pub fn path_of(&self, file: &File) -> Option<String> {
        files::between(self.root(), &file.folder)
    }

    /// Turns a path that begins at the root into one that begins at the first file's folder, as [`crate::Files`] needs.
    pub fn locate(&self, path: &str) -> Option<String> {
        match path.starts_with(['/', '~']) {
            true => Some(path.to_owned()),
            false => files::between(&self.0[0].folder, &files::join(self.root(), path)),
        }
    }
}
