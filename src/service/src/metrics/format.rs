//! Converts OpenMetrics output to the older Prometheus text format.

use std::collections::HashMap;

/// Converts OpenMetrics to the older text format, which all tools read. There, a counter's `TYPE` and `HELP` use the
/// name of its samples. An untyped metric is one of our counters without the required suffix. An `info` metric becomes a
/// gauge, since that format has no such type.
pub fn as_prometheus_text(openmetrics: &str) -> String {
    let types =
        openmetrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let types: HashMap<&str, &str> = types.collect();
    let mut text = String::with_capacity(openmetrics.len() + types.len() * 16);
    for line in openmetrics.lines() {
        let descriptor =
            ["# HELP ", "# TYPE "].iter().find_map(|key| Some((key, line.strip_prefix(key)?)));
        match descriptor.and_then(|(key, rest)| Some((key, rest.split_once(' ')?))) {
            Some((key, (name, rest))) => {
                let end = match types.get(name).copied() {
                    Some("counter") => "_total",
                    Some("info") => "_info",
                    _ => "",
                };
                let rest = match rest {
                    "unknown" => "counter",
                    "info" => "gauge",
                    other => other,
                };
                text.extend([key, name, end, " ", rest, "\n"]);
            }
            None => text.extend([line, "\n"]),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn in_the_older_format_types_stand_under_the_names_of_their_lines() {
        let text = as_prometheus_text(
            "# HELP a Sends.\n# TYPE a counter\na_total{x=\"1\"} 5\n# HELP b Terms.\n# TYPE b gauge\nb 1\n\
             # HELP c Bytes.\n# TYPE c unknown\nc 7\n# TYPE d info\nd_info 1\n# EOF\n",
        );
        assert_eq!(
            text,
            "# HELP a_total Sends.\n# TYPE a_total counter\na_total{x=\"1\"} 5\n# HELP b Terms.\n# TYPE b gauge\n\
             b 1\n# HELP c Bytes.\n# TYPE c counter\nc 7\n# TYPE d_info gauge\nd_info 1\n# EOF\n"
        );
    }
}
