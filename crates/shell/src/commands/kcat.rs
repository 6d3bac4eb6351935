//! Translates `kcat` (formerly `kafkacat`) command lines to Kafka's own tools.

/// Short options that take a value.
const VALUES: &str = "btpoKDfcGXFrskHzdlm";

/// A parsed kcat command line.
#[derive(Default)]
struct Asked {
    mode: Option<char>,
    flags: String,
    values: Vec<(char, String)>,
    rest: Vec<String>,
}

fn read(words: &[String]) -> Asked {
    let mut asked = Asked::default();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let Some(letters) = word.strip_prefix('-').filter(|letters| !letters.is_empty()) else {
            asked.rest.push(word.clone());
            continue;
        };
        for (at, letter) in letters.char_indices() {
            if VALUES.contains(letter) {
                let glued = &letters[at + 1..];
                let value = if glued.is_empty() { words.next().cloned() } else { Some(glued.to_owned()) };
                asked.values.push((letter, value.unwrap_or_default()));
                break;
            }
            match letter {
                'C' | 'P' | 'L' | 'Q' => asked.mode = Some(letter),
                _ => asked.flags.push(letter),
            }
        }
    }
    asked
}

impl Asked {
    fn value(&self, letter: char) -> Option<&str> {
        self.values.iter().rev().find(|(known, _)| *known == letter).map(|(_, value)| value.as_str())
    }

    /// Returns the console consumer's options for the start offset.
    fn offset(&self) -> Result<Vec<String>, String> {
        let partition = self.value('p');
        let from = match self.value('o') {
            None | Some("beginning" | "earliest") => "earliest",
            Some("end" | "latest") => "latest",
            Some(number) if number.parse::<u64>().is_ok() => number,
            Some(other) => {
                return Err(format!("kcat: -o {other}: this shell supports beginning, end, or an offset with -p"));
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
    fn printed(&self) -> Vec<String> {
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
        if let Some(between) = self.value('K') {
            all.extend(words(&["--formatter-property", &format!("key.separator={between}")]));
        }
        all
    }
}

fn words(all: &[&str]) -> Vec<String> {
    all.iter().map(|word| (*word).to_owned()).collect()
}

/// Translates a kcat command to a Kafka tool. `piped` is true if standard input is a pipe.
pub fn of_today(line: &[String], piped: bool) -> Result<Vec<String>, String> {
    let asked = read(&line[1..]);
    let server = asked.value('b').unwrap_or("localhost:9092");
    let group = asked.value('G');
    let topic = asked.value('t').or(asked.rest.first().filter(|_| group.is_some()).map(String::as_str));
    let topic = topic.map_or_else(Vec::new, |topic| words(&["--topic", topic]));
    let mode = asked.mode.unwrap_or(if piped && group.is_none() { 'P' } else { 'C' });
    if mode != 'L' && topic.is_empty() {
        return Err("kcat: -t TOPIC is missing".to_owned());
    }
    let mut all = match mode {
        'L' => words(&["kafka-topics", "--bootstrap-server", server, "--describe"]),
        'P' => words(&["kafka-console-producer", "--bootstrap-server", server]),
        'C' => words(&["kafka-console-consumer", "--bootstrap-server", server]),
        _ => return Err("kcat -Q: not supported; use kafka-get-offsets --time to look up offsets by time".to_owned()),
    };
    all.extend(topic);
    match mode {
        'P' => {
            if let Some(between) = asked.value('K') {
                let separator = format!("key.separator={between}");
                all.extend(words(&["--reader-property", "parse.key=true", "--reader-property", &separator]));
            }
        }
        'C' => {
            all.extend(match group {
                Some(group) => words(&["--group", group]),
                None => asked.offset()?,
            });
            all.extend(asked.printed());
            all.extend(asked.value('c').map_or_else(Vec::new, |count| words(&["--max-messages", count])));
            if asked.flags.contains('e') {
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
    fn kafkas_tools_take_its_place() {
        let told = |line: &str, piped: bool| {
            let line: Vec<String> = line.split(' ').map(str::to_owned).collect();
            of_today(&line, piped).map_or_else(|why| why, |words| words.join(" "))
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
            ("kcat -C -t c -o -3", false, "kcat: -o -3: this shell supports beginning, end, or an offset with -p"),
            ("kcat -C", false, "kcat: -t TOPIC is missing"),
        ] {
            assert_eq!(told(line, piped), expected, "{line}");
        }
    }
}
