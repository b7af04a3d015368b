//! Stores the certificate in the cluster's settings. A chain may span several metadata records.
//!
//! The record `acme-certificate` has the key and as much of the chain as fits, in the form that older versions read. The
//! rest is split over one of two sets of further records. A new certificate goes into the unused set and takes effect
//! with one write of the first record, so an interrupted change leaves the old certificate intact.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use roost_storage::command::{Command, Condition};
use roost_storage::limits::MAX_METADATA_BYTES;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{Failure, metadata_key};
use crate::needs::Core;
use crate::needs::errors::bad_request;
use crate::needs::settings::change::update;
use crate::needs::settings::decode;
use crate::needs::tls::validity::Validity;

const HEAD: &str = "acme-certificate";
const SETS: [char; 2] = ['a', 'b'];
/// Records per set. In base64 they hold 24 KiB of certificates.
const MAX_PARTS: usize = 8;
/// Longest certificate chain, in bytes of DER.
pub const MAX_CHAIN_BYTES: usize = MAX_PARTS * MAX_METADATA_BYTES / 4 * 3;
const VERSION: u32 = 1;

/// The certificate with its chain, and its key, all DER in base64.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Issued {
    pub(super) chain: Vec<String>,
    pub(super) key: String,
    #[serde(flatten)]
    pub(super) origin: Origin,
}

/// Where and when a certificate was obtained. Older versions recorded neither.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Origin {
    pub(super) directory: Option<String>,
    pub(super) obtained_ms: u64,
}

impl Issued {
    pub(super) fn chain(&self) -> Result<Vec<CertificateDer<'static>>, Failure> {
        self.chain.iter().map(|der| Ok(STANDARD.decode(der)?.into())).collect()
    }

    pub(super) fn key(&self) -> Result<PrivateKeyDer<'static>, Failure> {
        Ok(PrivatePkcs8KeyDer::from(STANDARD.decode(&self.key)?).into())
    }

    pub(super) fn validity(&self) -> Result<Validity, Failure> {
        Ok(Validity::of(&self.chain()?)?)
    }
}

/// The first record.
#[derive(Serialize, Deserialize)]
struct Head {
    #[serde(default)]
    version: u32,
    #[serde(flatten)]
    issued: Issued,
    rest: Option<Rest>,
}

/// Where the rest of the chain is: its certificates, joined by commas.
#[derive(Serialize, Deserialize)]
struct Rest {
    set: char,
    parts: usize,
    sha256: String,
}

/// The existing records, by name.
type Records = BTreeMap<String, Bytes>;

fn part_name(set: char, number: usize) -> String {
    format!("acme-chain-{set}{number}")
}

fn names() -> impl Iterator<Item = String> {
    let parts = SETS.into_iter().flat_map(|set| (0..MAX_PARTS).map(move |n| part_name(set, n)));
    parts.chain([HEAD.to_owned()])
}

fn digest(bytes: &[u8]) -> String {
    STANDARD.encode(Sha256::digest(bytes))
}

/// Collects the records through `read`.
fn read_records<E>(read: impl Fn(&str) -> Result<Option<Bytes>, E>) -> Result<Records, E> {
    let mut records = Records::new();
    for name in names() {
        if let Some(value) = read(&name)? {
            records.insert(name, value);
        }
    }
    Ok(records)
}

/// Reassembles the certificate, if all of its records are present.
fn assemble(records: &Records) -> Option<Issued> {
    let Head { mut issued, rest, .. } = decode(records.get(HEAD))?;
    if let Some(Rest { set, parts, sha256 }) = rest {
        let mut joined = Vec::new();
        for number in 0..parts {
            joined.extend_from_slice(records.get(&part_name(set, number))?);
        }
        let joined = String::from_utf8(joined).ok().filter(|it| digest(it.as_bytes()) == sha256)?;
        issued.chain.extend(joined.split(',').map(str::to_owned));
    }
    Some(issued)
}

/// A certificate's records, in write order.
fn split(issued: &Issued, set: char) -> Result<Vec<(String, Bytes)>, String> {
    for chain_len in (0..=issued.chain.len()).rev() {
        let (first, rest) = issued.chain.split_at(chain_len);
        let joined = rest.join(",").into_bytes();
        let parts = joined.len().div_ceil(MAX_METADATA_BYTES);
        let head = Head {
            version: VERSION,
            issued: Issued { chain: first.to_vec(), ..issued.clone() },
            rest: (parts > 0).then(|| Rest { set, parts, sha256: digest(&joined) }),
        };
        let head = serde_json::to_vec(&head).map_err(|why| why.to_string())?;
        if head.len() <= MAX_METADATA_BYTES && parts <= MAX_PARTS {
            let parts = joined.chunks(MAX_METADATA_BYTES).enumerate();
            let parts = parts.map(|(n, bytes)| (part_name(set, n), Bytes::copy_from_slice(bytes)));
            return Ok(parts.chain([(HEAD.to_owned(), head.into())]).collect());
        }
    }
    Err(format!("the chain is longer than the limit of {MAX_CHAIN_BYTES} bytes"))
}

/// The next write needed to store `issued` and remove stale records; `None` when done.
fn next_write(
    records: &Records,
    issued: &Issued,
) -> Result<Option<(String, Option<Bytes>)>, String> {
    let rest = decode::<Head>(records.get(HEAD)).and_then(|head| head.rest);
    if assemble(records).as_ref() == Some(issued) {
        let used = rest.iter().flat_map(|rest| (0..rest.parts).map(|n| part_name(rest.set, n)));
        let used: Vec<_> = used.chain([HEAD.to_owned()]).collect();
        return Ok(records
            .keys()
            .find(|name| !used.contains(name))
            .map(|name| (name.clone(), None)));
    }
    let unused_set = if rest.is_some_and(|rest| rest.set == SETS[0]) { SETS[1] } else { SETS[0] };
    let mut writes = split(issued, unused_set)?.into_iter();
    let missing = writes.find(|(name, value)| records.get(name) != Some(value));
    Ok(missing.map(|(name, value)| (name, Some(value))))
}

/// The certificate, as this node has it.
pub(super) async fn load(service: &Core) -> Result<Option<Issued>, Failure> {
    let records =
        service.reads.view(|view| read_records(|name| view.metadata(&metadata_key(name)))).await;
    Ok(assemble(&records.map_err(|why| why.message)?))
}

/// Stores a certificate for all nodes. A call after a failure continues where that one stopped.
pub(super) async fn save(service: &Core, issued: &Issued) -> Result<(), Failure> {
    while super::is_leader(service) {
        let wrote = update(service, || {
            // Each write is planned from all records, so it depends on all of them.
            let version = service.cluster().store().settings_version().unwrap_or(0);
            let records = read_records(|name| service.reads.metadata(&metadata_key(name)))?;
            let write = next_write(&records, issued).map_err(bad_request)?.map(|(name, value)| {
                (
                    Command::SetMetadata { about: metadata_key(&name), value },
                    Condition::Settings(version),
                )
            });
            let wrote = write.is_some();
            Ok::<_, roost_protocol::ErrorBody>((write, wrote))
        });
        if !wrote.await.map_err(|why| why.message)? {
            return Ok(());
        }
    }
    Err("this node is no longer the leader".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Certificates of these sizes in DER.
    fn issued(fill: u8, sizes: &[usize]) -> Issued {
        Issued {
            chain: sizes.iter().map(|size| STANDARD.encode(vec![fill; *size])).collect(),
            key: STANDARD.encode([fill; 138]),
            origin: Origin { directory: Some("https://ca.test/dir".to_owned()), obtained_ms: 7 },
        }
    }

    #[test]
    fn after_every_write_either_the_old_or_the_new_certificate_is_whole() {
        let lets_encrypt = [869, 655, 682, 1_140];
        let chains: [&[usize]; 6] =
            [&lets_encrypt, &lets_encrypt, &[24_000], &[4_096; 5], &[500, 500], &lets_encrypt];
        let (mut records, mut old) = (Records::new(), None);
        for (fill, sizes) in (0..).zip(chains) {
            // An earlier leader stopped after the first write of another certificate.
            let (name, value) = next_write(&records, &issued(99, &[9_000])).unwrap().unwrap();
            records.insert(name, value.unwrap());
            let new = issued(fill, sizes);
            while let Some((name, value)) = next_write(&records, &new).unwrap() {
                assert!(value.as_ref().is_none_or(|value| value.len() <= MAX_METADATA_BYTES));
                assert!(names().any(|known| known == name));
                match value {
                    Some(value) => records.insert(name, value),
                    None => records.remove(&name),
                };
                let found = assemble(&records);
                assert!(found == old || found.as_ref() == Some(&new));
            }
            assert_eq!(records.len(), split(&new, 'a').unwrap().len(), "nothing is left over");
            old = Some(new);
            assert_eq!(assemble(&records), old);
        }
        assert!(next_write(&records, &issued(1, &[25_000])).unwrap_err().contains("24576 bytes"));
    }

    #[test]
    fn the_stored_forms_are_pinned() {
        let records = |all: &[(&str, &'static str)]| -> Records {
            all.iter().map(|(name, value)| ((*name).to_owned(), Bytes::from(*value))).collect()
        };
        let older = assemble(&records(&[(HEAD, r#"{"chain":["AA=="],"key":"AQ=="}"#)])).unwrap();
        assert_eq!((older.chain.len(), &older.origin), (1, &Origin::default()));
        let head = r#"{"version":1,"chain":["AA=="],"key":"AQ==","directory":null,"obtained_ms":0,"rest":null}"#;
        assert_eq!(split(&older, 'a').unwrap(), [(HEAD.to_owned(), Bytes::from(head))]);

        let head = r#"{"version":1,"chain":["AA=="],"key":"AQ==","directory":"d","obtained_ms":7,
            "rest":{"set":"b","parts":2,"sha256":"GHSMJ/vFRV7WilnNoyr/sWV9TDP+/Rk1JW24LBlht0I="}}"#;
        let mut long =
            records(&[(HEAD, head), ("acme-chain-b0", "Ag==,A"), ("acme-chain-b1", "w==")]);
        assert_eq!(assemble(&long).unwrap().chain, ["AA==", "Ag==", "Aw=="]);
        long.insert(part_name('b', 1), Bytes::from("A=="));
        assert_eq!(assemble(&long), None);
    }
}
