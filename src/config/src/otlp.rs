//! Trace export settings.

use url::Url;

/// Default traces per minute and node.
const DEFAULT_RATE: u32 = 1_200;
/// The collector's path for traces.
const TRACES_PATH: &str = "/v1/traces";

/// The trace collector and the sampling rate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Otlp {
    /// The OTLP/HTTP endpoint.
    pub url: Url,
    /// Traces that the node begins in a minute, at most.
    pub rate: u32,
}

impl Otlp {
    /// Reads a collector's address, with the path for traces or without it.
    pub(crate) fn new(endpoint: &str, rate: Option<u32>) -> Result<Self, String> {
        let url = Url::parse(endpoint).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let mut url = url.ok_or("not a valid collector URL; write http://localhost:4318")?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err("put the user name and password in OTEL_EXPORTER_OTLP_HEADERS".to_owned());
        }
        let base = url.path().trim_end_matches('/').trim_end_matches(TRACES_PATH);
        url.set_path(&format!("{base}{TRACES_PATH}"));
        Ok(Self { url, rate: rate.unwrap_or(DEFAULT_RATE) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_collector_is_named_with_its_path_or_without() {
        let url = |text| Otlp::new(text, None).map(|otlp| otlp.url.to_string());
        for text in ["http://c:4318", "HTTP://C:4318/", "http://c:4318/v1/traces/"] {
            assert_eq!(url(text).unwrap(), "http://c:4318/v1/traces");
        }
        assert_eq!(url("https://c/otlp").unwrap(), "https://c/otlp/v1/traces");
        for invalid in ["c:4318", "grpc://c:4317", "http://me:secret@c"] {
            assert!(url(invalid).is_err(), "{invalid}");
        }
    }
}
