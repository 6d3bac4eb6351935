//! The manual page, generated from the same definitions as `--help`.

use clap::Command;
use clap_mangen::Man;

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
        for command in cli.get_subcommands() {
            let name = command.get_name().to_uppercase().replace('-', "\\-");
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            page.extend(format!(".SH HIGHWATER {name}\n{about}.\n").into_bytes());
            let mut options = Vec::new();
            Man::new(command.clone()).render_options_section(&mut options)?;
            // The options of a subcommand get no heading of their own.
            page.extend(String::from_utf8_lossy(&options).replacen(".SH OPTIONS\n", "", 1).into_bytes());
        }
        man.render_version_section(page)
    };
    write(&mut page).expect("writing to a Vec cannot fail");
    page
}
