//! Invitations and credentials. A hub stores only their hashes, with which it also proves its CA to a site.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use reqwest::Url;
use roost_protocol::ErrorBody;
use roost_storage::model::SiteId;
use roost_storage::sites::Secret;
use sha2::{Digest as _, Sha256};

use crate::needs::check_name;
use crate::needs::errors::bad_request;

/// The most addresses of a hub, and the longest one in bytes.
const MAX_URLS: usize = 16;
const MAX_URL_BYTES: usize = 256;

pub(crate) fn hash(secret: &Secret) -> Secret {
    Sha256::digest(secret).into()
}

pub(crate) fn to_text(secret: &Secret) -> String {
    URL_SAFE_NO_PAD.encode(secret)
}

pub(crate) fn from_text(text: &str) -> Option<Secret> {
    URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok()
}

/// Shows that whoever knows this hash vouches for these certificates now.
pub(crate) fn proof(hash: &Secret, nonce: u64, pem: &str) -> String {
    let mac = Hmac::<Sha256>::new_from_slice(hash).expect("HMAC takes a key of any length");
    to_text(&mac.chain_update(nonce.to_be_bytes()).chain_update(pem).finalize().into_bytes().into())
}

pub(crate) fn site_id(name: &str) -> Result<SiteId, ErrorBody> {
    check_name(name)?;
    SiteId::new(name).map_err(|why| bad_request(why.to_string()))
}

/// A hub's addresses, as a link stores them: separated by commas.
pub(crate) fn join_urls<'a>(urls: impl IntoIterator<Item = &'a str>) -> Result<String, ErrorBody> {
    let is_valid = |text: &str| {
        let Ok(url) = Url::parse(text) else { return false };
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        (url.scheme() == "https" || url.scheme() == "http" && is_local)
            && text.len() <= MAX_URL_BYTES
            && !text.contains([',', '#', '?', '@', ' '])
    };
    let urls: Vec<_> = urls.into_iter().map(|url| url.trim().trim_end_matches('/')).collect();
    if (1..=MAX_URLS).contains(&urls.len()) && urls.iter().copied().all(is_valid) {
        return Ok(urls.join(","));
    }
    Err(bad_request(format!(
        "a hub has 1 to {MAX_URLS} addresses such as https://chat.example.com; http:// is only for loopback"
    )))
}

/// What `roost site invite` prints.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Invitation {
    pub(crate) urls: String,
    pub(crate) site: SiteId,
    pub(crate) secret: Secret,
}

impl fmt::Display for Invitation {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}#{}.{}", self.urls, self.site, to_text(&self.secret))
    }
}

impl FromStr for Invitation {
    type Err = ErrorBody;

    fn from_str(text: &str) -> Result<Self, ErrorBody> {
        let invalid =
            || bad_request("invalid invitation; `roost site invite` at the hub prints one");
        // A mail or a terminal may have wrapped it.
        let text: String = text.split_whitespace().collect();
        let (urls, rest) =
            text.trim_start_matches('\u{feff}').split_once('#').ok_or_else(invalid)?;
        let (site, secret) = rest.split_once('.').ok_or_else(invalid)?;
        Ok(Self {
            urls: join_urls(urls.split(','))?,
            site: site_id(site).map_err(|_| invalid())?,
            secret: from_text(secret).ok_or_else(invalid)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invitation_reads_back_also_when_it_was_wrapped() {
        let urls = join_urls(["https://a.example/", "https://[::1]:7070/chat"]).unwrap();
        let invitation = Invitation { urls, site: site_id("ship").unwrap(), secret: [7; 32] };
        let text = invitation.to_string();
        let wrapped = format!("{}\r\n{}\n", &text[..50], &text[50..]);
        assert_eq!(wrapped.parse::<Invitation>().unwrap(), invitation);
        assert!(text[..text.len() - 1].parse::<Invitation>().is_err());
    }

    #[test]
    fn only_loopback_goes_without_tls() {
        let is_valid = |url| join_urls([url]).is_ok();
        assert!(is_valid("http://127.0.0.1:1") && is_valid("http://[::1]:1"));
        assert!(!is_valid("http://10.0.0.1") && !is_valid("a.example") && !is_valid("https://u@a"));
    }
}
