//! Signed URLs, for `<img>` and `<video>`, which cannot send a token.
//!
//! A URL's grant says who reads what, with which token and until when, under an HMAC-SHA-256 with a key of the cluster. It
//! only stands in for the token: whether the reader sees the file, and is still signed in, is checked at each request.

use roost_api::files::{FileUrls, FileWaiting, WantedUrls};
use roost_config::auth::{self, Identity, Issuer, KeyHash, Rights};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_storage::model::{DeviceId, SettingId, UserId};
use roost_storage::store::{MetadataKey, View};
use roost_storage::{Fault, version};
use serde::{Deserialize, Serialize};

use super::download::{Download, DownloadRequest};
use super::file_id;
use crate::errors::error;
use crate::limits::{FILE_URL_MS, MAX_FILE_URLS, check_count};
use crate::signing::SigningKey;
use crate::{Authenticated, Lease, Service, settings};

/// The signing key's metadata key. The first request for a URL creates the record.
pub fn about_key() -> MetadataKey {
    MetadataKey::Setting(SettingId::new("file-url-key").expect("a short name"))
}

#[derive(Serialize, Deserialize)]
struct Grant {
    download_request: DownloadRequest,
    /// The requesting token's user, device and issue time, and whether it was a user token.
    token: (UserId, Option<DeviceId>, Option<u64>, bool),
    until_ms: u64,
}

/// Follows the [`Grant`] since state machine version 21. Earlier nodes refuse a URL that has it.
#[derive(Default, Serialize, Deserialize)]
struct Provenance {
    is_admin: bool,
    issuers: Vec<Issuer>,
    /// If a backend has named the reader: a time of issue after that user's last sign-out.
    reader_from_ms: Option<u64>,
}

/// The earliest time of issue that none of a user's sign-outs and deletions has revoked.
fn valid_from_ms(view: &View<'_>, user: &UserId) -> Result<u64, Fault> {
    let access = view.access(user)?;
    let to_ms =
        access.signed_out_ms.max(access.device_signed_out_ms).max(view.deleted_to_ms(user)?);
    Ok(to_ms.map_or(0, |to_ms| to_ms.saturating_add(1)))
}

impl Service {
    /// URLs for those of these files that the caller can read now.
    pub async fn file_urls(
        &self,
        by: &Authenticated,
        request: WantedUrls,
    ) -> Result<FileUrls, ErrorBody> {
        check_count("files", request.files.len(), MAX_FILE_URLS)?;
        let readings = request
            .files
            .iter()
            .map(|file| DownloadRequest::of(by, file_id("id", &file.id)?, &file.place));
        let readings = readings.collect::<Result<Vec<_>, _>>()?;
        self.read_barrier().await?;
        by.check_not_revoked(self)?;
        let now_ms = self.unix_ms();
        let is_backend = by.rights >= Rights::Backend;
        let readable = self.reads.view(move |view| {
            let find = |request: DownloadRequest| {
                let named = request.reader.as_ref().filter(|_| is_backend);
                let reader_from_ms = named.map(|user| valid_from_ms(view, user)).transpose()?;
                let Some(record) = request.find(view, now_ms)? else { return Ok((None, None)) };
                let waiting = view.awaited_from(&record)?.map(|(_, is_due)| match is_due {
                    true => FileWaiting::Coming,
                    false => FileWaiting::OnRequest,
                });
                Ok((Some((request, reader_from_ms)), waiting))
            };
            readings.into_iter().map(find).collect::<Result<(Vec<_>, Vec<_>), _>>()
        });
        let ((readable, waiting), key) =
            (readable.await?, SigningKey::get_or_create(self, about_key()).await?);
        // A retirement replaces the key afterwards, so a token that is still valid has not got the new one.
        by.check_not_revoked(self)?;
        let token = (
            by.user.clone(),
            by.device.clone(),
            self.earliest_issue(by),
            by.rights == Rights::User,
        );
        let revocations = &self.settings.get().revocations;
        let issuers: Vec<_> =
            by.issuers().iter().map(|issuer| revocations.earliest(issuer)).collect();
        // Retiring one of the cluster's keys replaces the key of all URLs. Earlier nodes refuse a URL that names others.
        let mut keys = self.auth.verifier.foreign_keys_of(by);
        keys.retain(|_| self.version() >= version::SAFE_DEFAULTS);
        let until_ms = now_ms.next_multiple_of(FILE_URL_MS) + FILE_URL_MS;
        let sign = |(download_request, reader_from_ms): (DownloadRequest, Option<u64>)| {
            let id = download_request.id;
            let grant = Grant { download_request, token: token.clone(), until_ms };
            let is_admin = by.rights == Rights::Admin;
            let provenance = Provenance { is_admin, issuers: issuers.clone(), reader_from_ms };
            let grant = (grant, provenance);
            let grant = if keys.is_empty() { key.sign(&grant) } else { key.sign(&(grant, &keys)) };
            format!("/v1/files/{id}/signed?grant={grant}")
        };
        let urls = FileUrls {
            urls: readable.into_iter().map(|download_request| download_request.map(sign)).collect(),
            valid_ms: FILE_URL_MS,
            waiting: if waiting.iter().any(Option::is_some) { waiting } else { Vec::new() },
        };
        Ok(urls)
    }

    /// A time of issue that later tokens of this device share, so that they get the same URLs. It is not later than the token's
    /// own, so whatever revokes the token revokes the URLs.
    fn earliest_issue(&self, token: &Identity) -> Option<u64> {
        let at_ms = token.issued_at_ms?;
        let is_valid = |at_ms: &u64| {
            self.reads
                .check_name(&Identity { issued_at_ms: Some(*at_ms), ..token.clone() }, None)
                .is_ok()
        };
        [at_ms.min(1), at_ms - at_ms % FILE_URL_MS].into_iter().find(is_valid).or(Some(at_ms))
    }

    /// The file of a signed URL, if its reader still sees it, and the lease for its transfer.
    pub async fn find_signed_download(
        &self,
        id: &str,
        grant: &str,
    ) -> Result<(Download, Lease), ErrorBody> {
        let forbidden = |why: &str| error(ErrorCode::Forbidden, why);
        let invalid =
            || forbidden("this URL's signature is invalid").because(Reason::WrongSignature);
        self.check_fit()?;
        // First, since another node may have created the key a moment ago.
        self.read_barrier().await?;
        let key: SigningKey = settings::read(self, about_key()).await?.ok_or_else(invalid)?;
        let signed =
            key.verify(grant).or_else(|| Some((key.verify(grant)?, Vec::<KeyHash>::new())));
        let ((grant, Provenance { is_admin, issuers, reader_from_ms }), keys) =
            signed.ok_or_else(invalid)?;
        let Grant {
            download_request,
            token: (user, device, issued_at_ms, is_user_token),
            until_ms,
        } = grant;
        if download_request.id.to_string() != id {
            return Err(invalid());
        }
        if until_ms <= self.unix_ms() {
            return Err(forbidden("this URL has expired"));
        }
        let rights = match (is_user_token, is_admin) {
            (true, _) => Rights::User,
            (false, false) => Rights::Backend,
            (false, true) => Rights::Admin,
        };
        let token = Identity { user, device, rights, expires_at_ms: until_ms, issued_at_ms };
        let named = download_request.reader.clone().filter(|_| reader_from_ms.is_some());
        let reader = named.map(|user| Identity {
            user,
            device: None,
            rights: Rights::User,
            expires_at_ms: until_ms,
            issued_at_ms: reader_from_ms,
        });
        settings::active::load(self)?;
        let credential = self.auth.verifier.vouch_for(token, auth::Provenance { keys, issuers });
        let lease = Lease::of_url(credential, key, reader);
        lease.check_as(self, None).map_err(|why| match why.code {
            ErrorCode::Unauthorized => forbidden(&why.message),
            _ => why,
        })?;
        let slot = self.transfers.take(download_request.reader.as_ref());
        Ok((self.open(download_request, slot).await?, lease))
    }
}
