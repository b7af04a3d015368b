//! Parses the log filter, and catches typos that would silently disable logging.

use tracing_subscriber::EnvFilter;

use super::values::plain;

const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
/// The crates that write log lines; of Roost's own, whatever begins with its name.
const KNOWN_TARGETS: [&str; 14] = [
    "axum",
    "fjall",
    "h2",
    "hyper",
    "hyper_util",
    "lsm_tree",
    "mio",
    "openraft",
    "quinn",
    "quinn_proto",
    "quinn_udp",
    "reqwest",
    "rustls",
    "sled",
];

const EVENTS: &[&str] =
    &["roost_service::webhooks", "roost_service::notifications", "roost_service::bots"];

/// Modules of earlier releases that filters may name, and the log targets that they stand for.
const ALIASES: [(&str, &[&str]); 12] = [
    ("roost::edge::events", EVENTS),
    ("roost_service::events", EVENTS),
    ("roost::edge", &["roost_edge", "roost_service"]),
    ("roost::node", &["roost_node"]),
    ("roost::cli", &["roost_tools"]),
    ("roost::backups", &["roost_backups"]),
    ("roost::config", &["roost_config"]),
    ("roost::auth", &["roost_config::auth"]),
    ("roost::keys", &["roost_config::keys"]),
    ("roost::open_files", &["roost_config::open_files"]),
    ("roost_storage::log", &["roost_storage_base::log"]),
    ("roost_storage::engine", &["roost_storage_base::engine"]),
];

/// The filter, extended so that a directive such as `roost::edge=debug` covers the crates behind that module.
pub fn with_crate_names(filter: &str) -> String {
    let mut directives = Vec::new();
    for directive in filter.split(',') {
        for (module, targets) in ALIASES {
            if let Some(rest) = directive.strip_prefix(module) {
                directives.extend(targets.iter().map(|target| format!("{target}{rest}")));
            }
        }
        directives.push(directive.to_owned());
    }
    directives.join(",")
}

/// Trims and validates a filter.
///
/// # Errors
/// If it is invalid, or a single word that is not a level: that would be read as a target and silence all others.
pub(crate) fn filter(text: &str) -> Result<String, String> {
    let directives: Vec<&str> =
        plain(text).split(',').map(str::trim).filter(|directive| !directive.is_empty()).collect();
    for word in &directives {
        let is_level = word.parse::<u8>().is_ok_and(|level| level <= 5)
            || LEVELS.iter().any(|level| word.eq_ignore_ascii_case(level));
        if !is_level && !word.contains(['=', '[']) && !is_known_target(word) {
            return Err(format!("{word:?} is not a log level; use one of {}", LEVELS.join(", ")));
        }
    }
    let filter = directives.join(",");
    match EnvFilter::try_new(&filter) {
        Ok(_) => Ok(filter),
        Err(_) => Err(format!("{filter:?} is not a log filter; write info, or warn,roost=debug")),
    }
}

/// The filter's unknown targets, for a warning.
pub fn unknown_parts(filter: &str) -> impl Iterator<Item = &str> {
    let named = filter.split(',').filter_map(|directive| directive.split_once('='));
    named
        .map(|(target, _)| target)
        .filter(|target| !target.contains('[') && !is_known_target(target))
}

fn is_known_target(target: &str) -> bool {
    let name = target.split("::").next().unwrap_or_default();
    name == "roost" || name.starts_with("roost_") || KNOWN_TARGETS.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_module_names_select_their_crates() {
        assert_eq!(
            with_crate_names("warn,roost::edge::http=debug,roost::node"),
            "warn,roost_edge::http=debug,roost_service::http=debug,roost::edge::http=debug,roost_node,roost::node"
        );
        assert!(
            with_crate_names("roost::edge::events=debug").contains("roost_service::webhooks=debug")
        );
        assert_eq!(with_crate_names("info,roost::audit=off"), "info,roost::audit=off");
    }

    #[test]
    fn a_misspelt_level_is_refused_and_a_misspelt_part_is_noted() {
        for invalid in ["inof", "wrn", "warning", "info,debgu", "roost=debgu", "verbose"] {
            assert!(filter(invalid).is_err(), "{invalid}");
        }
        for (input, expected) in [
            ("Info", "Info"),
            ("info, roost=debug", "info,roost=debug"),
            ("roost", "roost"),
            ("off", "off"),
            ("warn,roost::edge=trace,openraft=error", "warn,roost::edge=trace,openraft=error"),
            (" 'debug' ", "debug"),
        ] {
            assert_eq!(filter(input).as_deref(), Ok(expected));
        }
        assert_eq!(unknown_parts("info,rost=debug,roost=warn").collect::<Vec<_>>(), ["rost"]);
        assert_eq!(unknown_parts(super::super::DEFAULT_LOG).count(), 0);
    }
}
