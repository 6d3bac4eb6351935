//! Starts `kcat` (formerly `kafkacat`), which is implemented beside Kafka's tools.
//!
//! Like the real one, it chooses a key's partition with CRC-32, so a key can go elsewhere than with Kafka's tools.

use client::command::kcat::{ArgumentError, Arguments, NAME};

use super::call::{Call, Outcome};
use super::{files, tool};
use crate::failure::Failure;
use crate::lang::state::Source;
use crate::options::Spec;

const OPTIONS: &str =
    "-P -C -G= -L -Q -b= -t= -p= -o= -c= -e -f= -J -K= -D= -k= -H= -l -T -Z -z= -X= -m= -q -u -V";
const MODES: [&str; 5] = ["-P", "-C", "-G", "-L", "-Q"];
const VERSION: &str =
    "kcat - Apache Kafka producer and consumer tool\nVersion 1.7.1, emulated by Highwater's shell\n";

/// Rewrites the command line as the tool expects it: the mode first, and every option and value as a word.
pub fn run(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    let args = Spec::new(call.name, OPTIONS).parse(&call.words[1..])?;
    if args.has("-V") {
        call.host.write(&call.io.out, VERSION);
        return Ok(Outcome::Ended(0));
    }
    let (mut modes, options): (Vec<_>, Vec<_>) =
        args.given().iter().copied().partition(|(name, _)| MODES.contains(name));
    // `-C -G GROUP` means `-G GROUP`.
    if modes.len() == 2 && modes[0].0 == "-C" && modes[1].0 == "-G" {
        modes.remove(0);
    }
    let is_automatic = modes.is_empty();
    let (default, role) =
        if call.io.input == Source::Terminal { ("-C", "Consumer") } else { ("-P", "Producer") };
    modes.extend(is_automatic.then_some((default, None)));
    let mut words = vec![NAME.to_owned()];
    for (name, value) in modes.into_iter().chain(options) {
        let with_port =
            |host: &str| if host.contains(':') { host.to_owned() } else { format!("{host}:9092") };
        words.push(name.to_owned());
        words.extend(value.map(|value| match name {
            "-b" => value.split(',').map(with_port).collect::<Vec<_>>().join(","),
            _ => value.to_owned(),
        }));
    }
    words.extend(args.operands.iter().filter(|operand| **operand != "-").map(ToString::to_string));
    Arguments::parse(&words).map_err(|error| match error {
        ArgumentError::Usage(message) => message.into(),
        ArgumentError::Unsupported(message) => Failure::refused(message),
    })?;
    files::check_readable(call.host, &call.script.env, &words)?;
    if is_automatic && !args.has("-q") {
        call.host.write(&call.io.err, &format!("% Auto-selecting {role} mode (use -P or -C to override)\n"));
    }
    Ok(tool::kafka(call.host, &call.script.env, call.io, words))
}
