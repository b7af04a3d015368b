//! Validates and normalizes the settings for external services: ACME domain names and the outbound proxy.

use url::{Host, Url};

/// Domain names as a certificate authority writes them: lower case, Punycode, no final dot, each once.
pub(crate) fn domains(input: &[String]) -> Result<Vec<String>, String> {
    let mut domains = Vec::new();
    for text in input {
        let domain = match Host::parse(text.trim_end_matches('.')) {
            Ok(Host::Domain(domain)) if domain.contains('*') => {
                return Err(format!(
                    "{text:?} is a wildcard, which cannot be validated over TLS; list each name"
                ));
            }
            Ok(Host::Domain(domain)) => domain,
            _ => {
                return Err(format!(
                    "{text:?} is not a domain name such as chat.example.org, without scheme or port"
                ));
            }
        };
        if !domains.contains(&domain) {
            domains.push(domain);
        }
    }
    Ok(domains)
}

/// A proxy's URL; `host:port` means HTTP. The error does not repeat the text, which may contain a password.
pub(crate) fn proxy(text: &str) -> Result<Url, String> {
    let scheme = if text.contains("://") { "" } else { "http://" };
    let url = Url::parse(&format!("{scheme}{text}")).ok();
    url.filter(|url| matches!(url.scheme(), "http" | "https"))
        .ok_or_else(|| "expected an http:// or https:// URL, such as http://proxy:3128".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domains_are_normalized_or_refused() {
        let input = ["Chat.Example.org", "chat.example.org.", "bücher.example"].map(str::to_owned);
        assert_eq!(domains(&input).unwrap(), ["chat.example.org", "xn--bcher-kva.example"]);
        for invalid in ["*.a.org", "https://a.org", "a.org:443", "a.org b.org", "10.0.0.1", "."] {
            assert!(domains(&[invalid.to_owned()]).unwrap_err().contains(invalid), "{invalid}");
        }
    }
}
