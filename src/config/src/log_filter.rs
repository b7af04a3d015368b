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
    fn a_misspelt_level_is_refused_and_a_misspelt_part_is_noted() {
        for invalid in ["inof", "wrn", "warning", "info,debgu", "roost=debgu", "verbose"] {
            assert!(filter(invalid).is_err(), "{invalid}");
        }
        for (input, expected) in [
            ("Info", "Info"),
            ("info, roost=debug", "info,roost=debug"),
            ("roost", "roost"),
            ("off", "off"),
            ("warn,roost_edge=trace,openraft=error", "warn,roost_edge=trace,openraft=error"),
            (" 'debug' ", "debug"),
        ] {
            assert_eq!(filter(input).as_deref(), Ok(expected));
        }
        assert_eq!(unknown_parts("info,rost=debug,roost=warn").collect::<Vec<_>>(), ["rost"]);
        assert_eq!(unknown_parts(super::super::DEFAULT_LOG).count(), 0);
    }
}
