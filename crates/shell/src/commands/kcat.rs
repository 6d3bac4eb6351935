//! Translates `kcat` (formerly `kafkacat`) command lines to Kafka's own tools.

/// Short options that take a value.
const VALUE_OPTIONS: &str = "btpoKDfcGXFrskHzdlm";

/// A parsed kcat command line.
#[derive(Default)]
struct KcatArgs {
    mode: Option<char>,
    flags: String,
    values: Vec<(char, String)>,
    rest: Vec<String>,
}

fn parse_args(words: &[String]) -> KcatArgs {
    let mut args = KcatArgs::default();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let Some(letters) = word.strip_prefix('-').filter(|letters| !letters.is_empty()) else {
            args.rest.push(word.clone());
            continue;
        };
        for (index, letter) in letters.char_indices() {
            if VALUE_OPTIONS.contains(letter) {
                let attached = &letters[index + 1..];
                let value =
                    if attached.is_empty() { words.next().cloned() } else { Some(attached.to_owned()) };
                args.values.push((letter, value.unwrap_or_default()));
                break;
            }
            match letter {
                'C' | 'P' | 'L' | 'Q' => args.mode = Some(letter),
                _ => args.flags.push(letter),
            }
        }
    }
    args
}

impl KcatArgs {
    fn value(&self, letter: char) -> Option<&str> {
        self.values.iter().rev().find(|(known, _)| *known == letter).map(|(_, value)| value.as_str())
    }

    /// Returns the console consumer's options for the start offset.
    fn offset_options(&self) -> Result<Vec<String>, String> {
        let partition = self.value('p');
        let from = match self.value('o') {
            None | Some("beginning" | "earliest") => "earliest",
            Some("end" | "latest") => "latest",
            Some(number) if number.parse::<u64>().is_ok() => number,
            Some(other) => {
                return Err(format!(
                    "kcat: -o {other}: this shell supports beginning, end, or an offset with -p"
                ));
            }
        };
        Ok(match (partition, from) {
            (Some(partition), from) => words(&["--partition", partition, "--offset", from]),
            (None, "earliest") => words(&["--from-beginning"]),
            (None, "latest") => Vec::new(),
            (None, _) => {
                return Err(format!("kcat: -o {from}: an offset requires a partition: -p 0 -o {from}"));
            }
        })
    }

    /// Returns the formatter options for the fields that are printed in addition to the value.
    fn formatter_options(&self) -> Vec<String> {
        let mut all = Vec::new();
        let format = self.value('f').unwrap_or_default();
        for (part, property) in [
            ("%p", "print.partition"),
            ("%o", "print.offset"),
            ("%T", "print.timestamp"),
            ("%h", "print.headers"),
        ] {
            if format.contains(part) {
                all.extend(words(&["--formatter-property", &format!("{property}=true")]));
            }
        }
        if format.contains("%k") || self.value('K').is_some() {
            all.extend(words(&["--formatter-property", "print.key=true"]));
        }
        if let Some(separator) = self.value('K') {
            all.extend(words(&["--formatter-property", &format!("key.separator={separator}")]));
        }
        all
    }
}

fn words(all: &[&str]) -> Vec<String> {
    all.iter().map(|word| (*word).to_owned()).collect()
}

/// Translates a kcat command to a Kafka tool. `piped` is true if standard input is a pipe.
pub fn translate(line: &[String], piped: bool) -> Result<Vec<String>, String> {
    let args = parse_args(&line[1..]);
    let server = args.value('b').unwrap_or("localhost:9092");
    let group = args.value('G');
    let topic = args.value('t').or(args.rest.first().filter(|_| group.is_some()).map(String::as_str));
    let topic = topic.map_or_else(Vec::new, |topic| words(&["--topic", topic]));
    let mode = args.mode.unwrap_or(if piped && group.is_none() { 'P' } else { 'C' });
    if mode != 'L' && topic.is_empty() {
        return Err("kcat: -t TOPIC is missing".to_owned());
    }
    let mut all = match mode {
        'L' => words(&["kafka-topics", "--bootstrap-server", server, "--describe"]),
        'P' => words(&["kafka-console-producer", "--bootstrap-server", server]),
        'C' => words(&["kafka-console-consumer", "--bootstrap-server", server]),
        _ => {
            return Err(
                "kcat -Q: not supported; use kafka-get-offsets --time to look up offsets by time".to_owned()
            );
        }
    };
    all.extend(topic);
    match mode {
        'P' => {
            if let Some(key_separator) = args.value('K') {
                let separator = format!("key.separator={key_separator}");
                all.extend(words(&["--reader-property", "parse.key=true", "--reader-property", &separator]));
            }
        }
        'C' => {
            all.extend(match group {
                Some(group) => words(&["--group", group]),
                None => args.offset_options()?,
            });
            all.extend(args.formatter_options());
            all.extend(args.value('c').map_or_else(Vec::new, |count| words(&["--max-messages", count])));
            if args.flags.contains('e') {
                all.extend(words(&["--timeout-ms", "3000"]));
            }
        }
        _ => {}
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kcat_translates_to_kafka_tools() {
        let translated = |line: &str, piped: bool| {
            let line: Vec<String> = line.split(' ').map(str::to_owned).collect();
            translate(&line, piped).map_or_else(|error| error, |words| words.join(" "))
        };
        for (line, piped, expected) in [
            ("kcat -b a:1 -L", false, "kafka-topics --bootstrap-server a:1 --describe"),
            ("kcat -t c", true, "kafka-console-producer --bootstrap-server localhost:9092 --topic c"),
            (
                "kcat -P -t c -K:",
                true,
                "kafka-console-producer --bootstrap-server localhost:9092 --topic c --reader-property parse.key=true --reader-property key.separator=:",
            ),
            (
                "kcat -Ceq -tc -c 2 -f %k=%s",
                false,
                "kafka-console-consumer --bootstrap-server localhost:9092 --topic c --from-beginning --formatter-property print.key=true --max-messages 2 --timeout-ms 3000",
            ),
            (
                "kcat -C -t c -p 1 -o 5",
                false,
                "kafka-console-consumer --bootstrap-server localhost:9092 --topic c --partition 1 --offset 5",
            ),
            (
                "kcat -b a:1 -G g c",
                false,
                "kafka-console-consumer --bootstrap-server a:1 --topic c --group g",
            ),
            (
                "kcat -C -t c -o -3",
                false,
                "kcat: -o -3: this shell supports beginning, end, or an offset with -p",
            ),
            ("kcat -C", false, "kcat: -t TOPIC is missing"),
        ] {
            assert_eq!(translated(line, piped), expected, "{line}");
        }
    }
}
