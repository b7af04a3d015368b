//! The command list of `roost --help`, in groups. clap supports only one heading for subcommands.

use clap::Command;

/// Everyday commands come first.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Run", &["serve", "dev", "status", "open", "token", "revoke"]),
    ("Chat", &["send", "tail", "history", "search", "group", "file", "user", "report"]),
    ("Integrate", &["sign-in", "webhook", "push", "filter", "policy", "wechat"]),
    (
        "Manage data",
        &["backup", "restore", "import", "export", "disk", "queue", "retention", "hold", "erasure"],
    ),
    (
        "Manage the cluster",
        &["node", "join", "site", "upgrade", "keys", "health", "wait", "check", "recover"],
    ),
    ("Test", &["prove", "bench", "replay"]),
    ("Get help", &["manual", "completion"]),
];

/// Replaces the list of subcommands in a command's help with the groups.
pub(super) fn with_groups(root: Command) -> Command {
    let heading = root.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        let entries = names.iter().map(|&name| {
            let about = root.find_subcommand(name).and_then(Command::get_about);
            Command::new(name).about(about.cloned().unwrap_or_default())
        });
        let list = Command::new("roost")
            .subcommands(entries)
            .disable_help_subcommand(true)
            .max_term_width(100)
            .help_template("{subcommands}")
            .render_help();
        let list = list.ansi();
        template += &format!("\n{heading}{title}:{heading:#}\n{list}");
    }
    template += &format!("\n{heading}Options:{heading:#}\n{{options}}{{after-help}}");
    root.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn each_command_is_in_one_group() {
        let mut cli = with_groups(Cli::command());
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        let mut all: Vec<_> = cli.get_subcommands().map(Command::get_name).collect();
        grouped.sort_unstable();
        all.sort_unstable();
        assert_eq!(grouped, all);
        assert!(cli.render_help().to_string().contains("\nRun:\n  serve "));
    }
}
