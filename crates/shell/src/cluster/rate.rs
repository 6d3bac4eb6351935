//! The `rate` command: a chart of acknowledged messages per second.

use reports::chart;

use super::lab::Lab;

/// Width of the chart in columns; the shell does not know the terminal's size.
const WIDTH: usize = 80;

/// Renders the chart for `rate [TOPIC] [ALERT]`. The error explains why there is no data.
pub fn rate(lab: &Lab, words: &[String]) -> Result<String, String> {
    let is_number = |word: &&String| word.parse::<u64>().is_ok();
    let alert = words.iter().find(is_number).and_then(|word| word.parse().ok());
    let asked = words.iter().find(|word| !is_number(word));
    let look = lab.look().ok_or("the cluster was lost; use `back` to restore it")?;
    let Some(witness) = &look.player.observer.session_log else {
        return Err("message rates are not being recorded".to_owned());
    };
    let (begin, now) = (look.player.observer.origin, look.world.now());
    let of = |topic: &str| witness.acked(topic, begin, now);
    let busiest = witness.topics().max_by_key(|topic| of(topic).iter().sum::<u64>());
    let topic = match (asked, busiest) {
        (Some(asked), _) if witness.topics().any(|topic| topic == asked) => asked.as_str(),
        (Some(asked), _) => return Err(format!("no message has been acknowledged in topic {asked} yet")),
        (None, Some(topic)) => topic,
        (None, None) => return Err("no message has been acknowledged yet".to_owned()),
    };
    let values = of(topic);
    if values.is_empty() {
        return Err("less than a second has passed; try `wait 10s`".to_owned());
    }
    let mut text = format!("{topic}: acknowledged messages per second\n");
    text.push_str(&chart::chart(&values, 0, WIDTH, alert));
    if let Some(alert) = alert {
        let spans = chart::below(&values, 0, alert);
        let from_to = |(from, to): &(u64, u64)| format!("{from} s to {to} s");
        let all: Vec<String> = spans.iter().map(from_to).collect();
        text.push_str(&match all.is_empty() {
            true => format!("never below {alert}\n"),
            false => format!("below {alert}: {}\n", all.join(", ")),
        });
    }
    Ok(text)
}
