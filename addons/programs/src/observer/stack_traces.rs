//! Recognises the parts of stack traces in the output of a program.

/// The part that a line has in a stack trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// The line that names an exception or a panic.
    Exception,
    /// A frame, a line of source code or a heading. It may name errors without being one.
    Frame,
    /// A frame that is too far from the exception to be quoted.
    DistantFrame,
    None,
}

/// The stack trace that a stream is in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Trace {
    #[default]
    None,
    /// Python prints the exception after the frames.
    Python,
    /// Python has announced an exception that it ignores, as in a destructor during its exit.
    IgnoredByPython,
    /// The number of lines of Go's goroutines so far.
    Go(usize),
    /// The frames of Java, .NET or JavaScript.
    Frames,
}

/// The lines of goroutines that are quoted: a heading and three frames.
const GO_LINES: usize = 7;

const EXCEPTION_STARTS: [&str; 6] = [
    "panic: ",
    "fatal error: ",
    "Exception in thread \"",
    "Caused by: ",
    "Unhandled exception",
    "Fatal Python error",
];

impl Trace {
    /// Takes the next line of the stream that is not empty.
    pub(super) fn read(&mut self, line: &str) -> Part {
        let is_indented = line.starts_with([' ', '\t']);
        let starts_traceback = line.starts_with("Traceback (most recent call last)");
        let (next, part) = match *self {
            Trace::IgnoredByPython if is_indented || starts_traceback => (*self, Part::Frame),
            Trace::IgnoredByPython => (Trace::None, Part::Frame),
            Trace::Python if is_indented => (*self, Part::Frame),
            Trace::Python => (Trace::None, Part::Exception),
            Trace::Go(lines) if is_go_frame(line) => {
                (Trace::Go(lines + 1), if lines < GO_LINES { Part::Frame } else { Part::DistantFrame })
            }
            // The first frame says where an exception was thrown.
            Trace::Frames if is_frame(line) => (*self, Part::DistantFrame),
            _ if is_frame(line) => (Trace::Frames, Part::Frame),
            _ if starts_traceback => (Trace::Python, Part::Frame),
            _ if line.starts_with("Exception ignored ") => (Trace::IgnoredByPython, Part::Frame),
            _ if line.starts_with("goroutine ") && line.ends_with("]:") => (Trace::Go(1), Part::Frame),
            _ if is_exception(line) => (Trace::None, Part::Exception),
            _ => (Trace::None, Part::None),
        };
        *self = next;
        part
    }
}

pub(super) fn is_frame(line: &str) -> bool {
    line.starts_with([' ', '\t']) && ["at ", "... "].iter().any(|start| line.trim_start().starts_with(start))
}

fn is_go_frame(line: &str) -> bool {
    let is_call = line.ends_with(')') && line.split_once('(').is_some_and(|(name, _)| !name.contains(' '));
    is_call || ["\t", "goroutine ", "created by ", "..."].iter().any(|start| line.starts_with(start))
}

fn is_exception(line: &str) -> bool {
    let is_class = |name: &str| {
        (name.ends_with("Exception") || name.ends_with("Error"))
            && name.chars().all(|c| c.is_alphanumeric() || "._$".contains(c))
    };
    is_class(line.split_once(": ").map_or(line, |(name, _)| name))
        || EXCEPTION_STARTS.iter().any(|start| line.starts_with(start))
        || line.starts_with("thread '") && line.contains(" panicked at ")
}
