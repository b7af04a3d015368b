//! When and for which names a certificate is valid, and whether it may replace another one.

use std::net::IpAddr;
use std::time::{Duration, UNIX_EPOCH};

use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::error::X509Error;
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

/// What clients check in a certificate chain, apart from trusting its root.
#[derive(Debug, Clone)]
pub struct Validity {
    /// Its start, in milliseconds since the Unix epoch.
    pub from_ms: u64,
    /// Its end, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// Whether it names IP addresses, for which clients do not ask by name.
    pub(super) names_addresses: bool,
    /// Its DNS names in lower case, and its addresses.
    names: Vec<String>,
    chain: Chain,
}

/// The certificates after the leaf.
#[derive(Debug, Clone, Copy)]
enum Chain {
    /// The leaf is self-signed, and needs no chain.
    SelfSigned,
    /// No chain: clients must already know the leaf's issuer.
    Absent,
    /// The chain includes the leaf's issuer, which expires at `until_ms`.
    Issuer { until_ms: u64, is_root: bool },
    /// No certificate in the chain issued the leaf.
    Foreign,
}

impl Validity {
    /// Reads a chain that begins with the server's certificate.
    pub fn of(chain: &[CertificateDer<'_>]) -> Result<Self, String> {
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
    pub fn check(&self, now_ms: u64) -> Result<(), String> {
        if now_ms > self.until_ms {
            return Err(format!("it expired on {}", date(self.until_ms)));
        }
        if now_ms < self.from_ms {
            return Err(format!("it is not valid before {}", date(self.from_ms)));
        }
        match self.chain {
            Chain::Issuer { until_ms, .. } if now_ms > until_ms => {
                Err(format!("its issuer's certificate expired on {}", date(until_ms)))
            }
            _ => Ok(()),
        }
    }

    /// Whether it is valid for all of these names.
    pub fn covers(&self, names: &[String]) -> bool {
        names.iter().all(|name| self.names.iter().any(|own| matches(own, name)))
    }

    /// Why it must not replace `old`, if so. `expected` are the names to serve; where the settings give none, any
    /// name of the old certificate will do.
    pub(super) fn may_replace(
        &self,
        old: &Self,
        expected: &[String],
        now_ms: u64,
    ) -> Result<(), String> {
        self.check(now_ms)?;
        if old.check(now_ms).is_err() {
            return Ok(());
        }
        if matches!(self.chain, Chain::Foreign) && !matches!(old.chain, Chain::Foreign) {
            return Err("its chain does not contain its issuer".to_owned());
        }
        if matches!((self.chain, old.chain), (Chain::Absent, Chain::Issuer { is_root: false, .. }))
        {
            return Err("the file lacks its issuer's certificate: use the full chain, or restart the node to \
                        serve it alone"
                .to_owned());
        }
        let (own, theirs) = (self.listed(), old.listed());
        if expected.is_empty() {
            let is_shared = |name: &String| {
                self.names.iter().any(|own| matches(own, name) || matches(name, own))
            };
            if !old.names.is_empty() && !old.names.iter().any(is_shared) {
                return Err(format!(
                    "it is for {own}, and the one in use for {theirs}; restart the node to change the name"
                ));
            }
        } else if old.covers(expected) && !self.covers(expected) {
            return Err(format!("it is for {own}, and this node serves {}", expected.join(", ")));
        }
        Ok(())
    }

    fn listed(&self) -> String {
        if self.names.is_empty() { "no name".to_owned() } else { self.names.join(", ") }
    }
}

impl Chain {
    fn of(leaf: &X509Certificate<'_>, rest: &[CertificateDer<'_>]) -> Self {
        if issued(leaf, leaf) {
            return Self::SelfSigned;
        }
        if rest.is_empty() {
            return Self::Absent;
        }
        let rest = rest.iter().filter_map(|der| Some(parse_x509_certificate(der).ok()?.1));
        let issuers = rest.filter(|other| issued(other, leaf));
        let newest = issuers.map(|it| (unix_ms(it.validity().not_after), issued(&it, &it))).max();
        newest.map_or(Self::Foreign, |(until_ms, is_root)| Self::Issuer { until_ms, is_root })
    }
}

/// Whether `issuer` signed a certificate. For an algorithm that cannot be verified here, the name decides.
fn issued(issuer: &X509Certificate<'_>, certificate: &X509Certificate<'_>) -> bool {
    issuer.subject().as_raw() == certificate.issuer().as_raw()
        && certificate.verify_signature(Some(issuer.public_key()))
            != Err(X509Error::SignatureVerificationError)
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
pub fn date(unix_ms: u64) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(unix_ms)).to_string()
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, CertifiedIssuer, DnType, KeyPair, date_time_ymd};

    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;

    fn authority(name: &str, until: i32) -> CertificateParams {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = date_time_ymd(until, 1, 1);
        params
    }

    #[test]
    fn a_replacement_needs_the_name_and_a_valid_chain_of_its_own() {
        let new_key = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let (key, root) = (new_key().serialize_pem(), authority("root", 3000));
        let root = CertifiedIssuer::self_signed(root, new_key()).unwrap();
        let same_key = || KeyPair::from_pem(&key).unwrap();
        let [ours, expired, same_name_ca, other] = [
            ("a", 3000, same_key()),
            ("a", 2001, same_key()),
            ("a", 3000, new_key()),
            ("b", 3000, new_key()),
        ]
        .map(|(name, until, key)| {
            CertifiedIssuer::signed_by(authority(name, until), key, &root).unwrap()
        });
        let leaf = |name: &str| {
            let params = CertificateParams::new([name.to_owned()]).unwrap();
            params.signed_by(&new_key(), &ours).unwrap().der().clone()
        };
        let issued = |name: &str, chain: &CertifiedIssuer<'_, KeyPair>| {
            Validity::of(&[leaf(name), chain.der().clone()]).unwrap()
        };
        let alone = || Validity::of(&[leaf("chat.a.org")]).unwrap();
        let old = issued("chat.a.org", &ours);
        for expected in [vec![], vec!["chat.a.org".to_owned()]] {
            let verdict = |new: Validity| new.may_replace(&old, &expected, NOW_MS);
            assert_eq!(verdict(issued("Chat.A.org", &ours)), Ok(()));
            assert_eq!(verdict(issued("*.a.org", &ours)), Ok(()));
            assert!(verdict(issued("*.org", &ours)).unwrap_err().contains("is for *.org"));
            assert!(verdict(issued("chat.a.org", &expired)).unwrap_err().contains("expired"));
            for invalid in
                [issued("chat.a.org", &other), issued("chat.a.org", &same_name_ca), alone()]
            {
                assert!(verdict(invalid).unwrap_err().contains("its issuer"));
            }
            assert_eq!(alone().may_replace(&alone(), &expected, NOW_MS), Ok(()));
        }
        assert_eq!(issued("b.org", &ours).may_replace(&old, &["b.org".to_owned()], NOW_MS), Ok(()));
    }
}
