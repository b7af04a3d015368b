//! Parses the `peer_latency` setting from a flag, an environment variable or the configuration file.

use std::fmt;
use std::str::FromStr;

use roost_cluster::Timing;
use serde::{Deserialize, Deserializer};

use crate::duration;
use crate::values::plain;

/// The Raft timers derived from the expected round-trip plus sync time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerLatency(pub Timing);

impl fmt::Display for PeerLatency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        humantime::format_duration(self.0.latency()).fmt(f)
    }
}

impl FromStr for PeerLatency {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = plain(text);
        duration::parse(text).ok().and_then(Timing::new).map(Self).ok_or_else(|| {
            let (min, max) = Timing::LATENCIES.into_inner();
            format!(
                "{text:?} is not in the allowed range, {min:?} to {max:?}; write the round trip between nodes \
                 plus the sync time with its unit, such as 200ms"
            )
        })
    }
}

impl<'de> Deserialize<'de> for PeerLatency {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // A bare number gets the same explanation as any other wrong value.
        let text = match toml::Value::deserialize(deserializer)? {
            toml::Value::String(text) => text,
            other => other.to_string(),
        };
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Settings;

    #[test]
    fn a_value_that_makes_no_sense_is_refused_with_the_range() {
        for text in ["0", "0ms", "-5ms", "200", "500us", "2001ms", "1h", "1M", "fast", ""] {
            let why = text.parse::<PeerLatency>().unwrap_err();
            assert!(why.contains("1ms to 2s"), "{text}: {why}");
        }
        for value in ["200", "0.2", "true", "'1h'"] {
            let why = toml::from_str::<Settings>(&format!("peer_latency = {value}")).unwrap_err();
            assert!(why.to_string().contains("1ms to 2s"), "{value}: {why}");
        }
    }

    #[test]
    fn it_is_read_as_people_write_it_and_as_it_is_printed() {
        for (text, ms) in [("1ms", 1), (" '200 MS' ", 200), ("0.2s", 200), ("1s 500ms", 1_500)] {
            let latency: PeerLatency = text.parse().unwrap();
            assert_eq!(latency.0.latency().as_millis(), ms);
            assert_eq!(latency.to_string().parse(), Ok(latency));
        }
    }
}
