//! When and for which names a certificate is valid, and whether it may replace another one.

use std::net::IpAddr;
use std::time::{Duration, UNIX_EPOCH};

use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

/// What clients check in a certificate chain, apart from trusting its root.
#[derive(Debug, Clone)]
pub(crate) struct Validity {
    /// Its start, in milliseconds since the Unix epoch.
    pub(crate) from_ms: u64,
    /// Its end, in milliseconds since the Unix epoch.
    pub(crate) until_ms: u64,
    /// Whether it names IP addresses, for which clients do not ask by name.
    pub(super) names_addresses: bool,
    /// Its DNS names in lower case, and its addresses.
    names: Vec<String>,
    chain: Chain,
}

/// What follows the first certificate.
#[derive(Debug, Clone, Copy)]
enum Chain {
    /// Nothing, or it needs nothing.
    Absent,
    /// Its issuer, which is valid until then.
    Issuer { until_ms: u64 },
    /// Only certificates that did not issue it.
    Foreign,
}

impl Validity {
    /// Reads a chain that begins with the server's certificate.
    pub(crate) fn of(chain: &[CertificateDer<'_>]) -> Result<Self, String> {
        let (leaf, rest) = chain.split_first().ok_or("the chain is empty")?;
        let (_, leaf) = parse_x509_certificate(leaf)
            .map_err(|why| format!("the certificate cannot be parsed: {why}"))?;
        let alternatives = leaf.subject_alternative_name().ok().flatten();
        let alternatives = alternatives.iter().flat_map(|names| &names.value.general_names);
        let names: Vec<_> = alternatives.filter_map(name).collect();
        Ok(Self {
            from_ms: unix_ms(leaf.validity().not_before),
            until_ms: unix_ms(leaf.validity().not_after),
            names_addresses: names.iter().any(|name| name.parse::<IpAddr>().is_ok()),
            names,
            chain: Chain::of(&leaf, rest),
        })
    }

    /// Why clients would reject it at this time, if they would.
    pub(crate) fn check(&self, now_ms: u64) -> Result<(), String> {
        if now_ms > self.until_ms {
            return Err(format!("it expired on {}", date(self.until_ms)));
        }
        if now_ms < self.from_ms {
            return Err(format!("it is not valid before {}", date(self.from_ms)));
        }
        match self.chain {
            Chain::Issuer { until_ms } if now_ms > until_ms => {
                Err(format!("its issuer's certificate expired on {}", date(until_ms)))
            }
            _ => Ok(()),
        }
    }

    /// Whether it is valid for all of these names.
    pub(crate) fn covers(&self, names: &[String]) -> bool {
        names.iter().all(|name| self.names.iter().any(|own| matches(own, name)))
    }

    /// Why it must not replace `old`, if so. `wanted` are the names to serve; where the settings give none, any
    /// name of the old certificate will do.
    pub(super) fn may_replace(
        &self,
        old: &Self,
        wanted: &[String],
        now_ms: u64,
    ) -> Result<(), String> {
        self.check(now_ms)?;
        if old.check(now_ms).is_err() {
            return Ok(());
        }
        if matches!(self.chain, Chain::Foreign) && !matches!(old.chain, Chain::Foreign) {
            return Err("its chain does not contain its issuer".to_owned());
        }
        let (own, theirs) = (self.listed(), old.listed());
        if wanted.is_empty() {
            let is_shared = |name: &String| {
                self.names.iter().any(|own| matches(own, name) || matches(name, own))
            };
            if !old.names.is_empty() && !old.names.iter().any(is_shared) {
                return Err(format!(
                    "it is for {own}, and the one in use for {theirs}; restart the node to change the name"
                ));
            }
        } else if old.covers(wanted) && !self.covers(wanted) {
            return Err(format!("it is for {own}, and this node serves {}", wanted.join(", ")));
        }
        Ok(())
    }

    fn listed(&self) -> String {
        if self.names.is_empty() { "no name".to_owned() } else { self.names.join(", ") }
    }
}

impl Chain {
    fn of(leaf: &X509Certificate<'_>, rest: &[CertificateDer<'_>]) -> Self {
        if rest.is_empty() || leaf.issuer().as_raw() == leaf.subject().as_raw() {
            return Self::Absent;
        }
        let rest = rest.iter().filter_map(|der| Some(parse_x509_certificate(der).ok()?.1));
        let issuers = rest.filter(|other| other.subject().as_raw() == leaf.issuer().as_raw());
        let until_ms = issuers.map(|issuer| unix_ms(issuer.validity().not_after)).max();
        until_ms.map_or(Self::Foreign, |until_ms| Self::Issuer { until_ms })
    }
}

fn name(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            Some(v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?.to_string())
        }
        _ => None,
    }
}

/// Whether a name of a certificate, which may be a wildcard, is valid for a host.
fn matches(pattern: &str, host: &str) -> bool {
    let parent = host.split_once('.').map(|(_, parent)| parent);
    pattern == host || parent.is_some() && pattern.strip_prefix("*.") == parent
}

fn unix_ms(time: ASN1Time) -> u64 {
    u64::try_from(time.timestamp()).unwrap_or(0).saturating_mul(1_000)
}

/// A time for messages, in UTC.
pub(crate) fn date(unix_ms: u64) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(unix_ms)).to_string()
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, CertifiedIssuer, DnType, KeyPair, date_time_ymd};

    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;

    fn authority(name: &str, until: i32) -> CertifiedIssuer<'static, KeyPair> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = date_time_ymd(until, 1, 1);
        CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
    }

    #[test]
    fn a_replacement_needs_the_name_and_a_valid_chain_of_its_own() {
        let [ours, expired, other] =
            [("a", 3000), ("a", 2001), ("b", 3000)].map(|(name, until)| authority(name, until));
        let issued = |name: &str, chain: &CertifiedIssuer<'_, KeyPair>| {
            let params = CertificateParams::new([name.to_owned()]).unwrap();
            let leaf = params.signed_by(&KeyPair::generate().unwrap(), &ours).unwrap();
            Validity::of(&[leaf.der().clone(), chain.der().clone()]).unwrap()
        };
        let old = issued("chat.a.org", &ours);
        for wanted in [vec![], vec!["chat.a.org".to_owned()]] {
            let verdict = |new: Validity| new.may_replace(&old, &wanted, NOW_MS);
            assert_eq!(verdict(issued("Chat.A.org", &ours)), Ok(()));
            assert_eq!(verdict(issued("*.a.org", &ours)), Ok(()));
            assert!(verdict(issued("*.org", &ours)).unwrap_err().contains("is for *.org"));
            assert!(verdict(issued("chat.a.org", &expired)).unwrap_err().contains("expired"));
            assert!(verdict(issued("chat.a.org", &other)).unwrap_err().contains("its issuer"));
        }
        assert_eq!(issued("b.org", &ours).may_replace(&old, &["b.org".to_owned()], NOW_MS), Ok(()));
    }
}
