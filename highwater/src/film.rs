//! Turns a filmed run into JSON or an HTML page. The library API and the command line share this.

use history::film::document::FilmMetadata;
use scenario::Scenario;
use sim::runner::Outcome;

use crate::version;

/// Size above which a page omits its frames. Pages are attached to mails and issues, and CI systems keep them
/// for months.
const MAX_PAGE_BYTES: usize = 1_000_000;

/// Serializes the film of a run as JSON.
pub fn text(scenario: &Scenario, text: &str, set: &[String], outcome: &Outcome) -> Result<String, String> {
    let film = outcome.film.as_ref().ok_or("error: the run was not filmed")?;
    let drawn = scenario.drawn(outcome.report.seed).map_err(|problem| format!("error: {problem}"))?;
    let about = FilmMetadata {
        program: &version::build(),
        scenario: &drawn,
        text,
        set,
        report: &outcome.report,
        report_json: &reports::json::document(&outcome.report),
    };
    Ok(story::film_to_json(film, &about))
}

/// Renders the page of a run. If it is too large, the frames, which make up half of a film, are omitted.
pub fn render_page(
    scenario: &Scenario,
    text: &str,
    set: &[String],
    outcome: &mut Outcome,
) -> Result<String, String> {
    let page = ::page::page(&[&self::text(scenario, text, set, outcome)?], None);
    if page.len() <= MAX_PAGE_BYTES {
        return Ok(page);
    }
    if let Some(film) = &mut outcome.film {
        film.frames.clear();
        film.facts.iter_mut().for_each(|fact| fact.frame = None);
    }
    Ok(::page::page(&[&self::text(scenario, text, set, outcome)?], None))
}
