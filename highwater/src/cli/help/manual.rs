//! The manual page, generated from the same definitions as `--help`.

use clap::Command;
use clap_mangen::Man;

use super::{all_commands, description, examples, path};

/// Renders one `man` page with a section for each subcommand.
pub fn page(mut cli: Command) -> Vec<u8> {
    cli.build();
    let mut page = Vec::new();
    let man = Man::new(cli.clone());
    let write = |page: &mut Vec<u8>| -> std::io::Result<()> {
        man.render_title(page)?;
        man.render_name_section(page)?;
        man.render_synopsis_section(page)?;
        man.render_description_section(page)?;
        for command in all_commands(&cli) {
            let name = escape(&path(command).to_uppercase());
            let about = escape(&description(command));
            page.extend(format!(".SH {name}\n{about}\n").into_bytes());
            let mut options = Vec::new();
            Man::new(command.clone()).render_options_section(&mut options)?;
            // The options of a subcommand get no heading of their own.
            page.extend(String::from_utf8_lossy(&options).replacen(".SH OPTIONS\n", "", 1).into_bytes());
            let examples = escape(&examples::script(path(command)));
            page.extend(format!(".PP\nExamples:\n.RS\n.nf\n{examples}.fi\n.RE\n").into_bytes());
        }
        man.render_version_section(page)
    };
    write(&mut page).expect("writing to a Vec cannot fail");
    page
}

/// Keeps roff from turning hyphens and quotes into characters that a shell does not accept.
fn escape(text: &str) -> String {
    text.replace('-', "\\-").replace('\'', "\\(aq")
}
