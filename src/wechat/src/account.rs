//! An official account's settings: validated when they are set, and stored as JSON in a setting of the cluster.
//!
//! They hold secrets, so the type does not implement `Debug`, and no error quotes a value.

use roost_api::wechat::NewWeChatAccount;
use roost_protocol::limits::MAX_ID_BYTES;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::model::{DeviceId, SettingId, UserId};
use roost_storage::store::{MetadataKey, View};
use serde::{Deserialize, Serialize};

use super::envelope;
use crate::WeChat;
use crate::needs::EdgeOptions;
use crate::needs::convert::user_id;
use crate::needs::errors::{bad_request, error, field};
use crate::needs::outbound;
use crate::needs::settings;

/// The name prefix of these settings.
const SETTING_PREFIX: &str = "wechat/";
/// The ID prefix of followers' devices and users.
pub(super) const FOLLOWER_PREFIX: &str = "wx-";

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) name: String,
    /// The user that followers talk to.
    pub(crate) user: UserId,
    pub(crate) app_id: String,
    pub(super) secret: String,
    pub(super) token: String,
    pub(super) aes_key: Option<String>,
    /// The key before the last change, which WeChat may still use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) previous_key: Option<String>,
    pub(crate) allow_plain: bool,
    /// Another base URL than WeChat's.
    pub(super) url: Option<String>,
    /// Why no replies are sent, if that is so.
    pub(crate) paused: Option<String>,
}

impl Account {
    /// Validates the requested settings. The name must already be valid.
    pub(crate) fn new(
        options: &EdgeOptions,
        name: &str,
        request: &NewWeChatAccount,
    ) -> Result<Self, ErrorBody> {
        let word = |name: &str, text: &str, min: usize, max: usize| {
            let text = text.trim();
            let is_word =
                text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
            let invalid =
                || bad_request(format!("`{name}` must be {min} to {max} letters or digits"));
            (is_word && (min..=max).contains(&text.len()))
                .then(|| text.to_owned())
                .ok_or_else(invalid)
        };
        let app_id = word("app_id", &request.app_id, 3, 32)?;
        if !app_id.starts_with("wx") {
            return Err(bad_request("`app_id` must be the AppID, which begins with `wx`"));
        }
        let aes_key = request.aes_key.as_deref().map(str::trim);
        if aes_key.is_some_and(|key| envelope::key(key).is_none()) {
            return Err(bad_request("`aes_key` must be the EncodingAESKey: 43 letters or digits"));
        }
        if aes_key.is_none() && !request.allow_plain {
            return Err(bad_request(
                "`aes_key` is missing: choose the safe mode in WeChat's console, or set `allow_plain`",
            ));
        }
        Ok(Self {
            name: name.to_owned(),
            user: field("user", user_id(&request.user))?,
            app_id,
            secret: word("secret", &request.secret, 1, 64)?,
            token: word("token", &request.token, 3, 32)?,
            aes_key: aes_key.map(str::to_owned),
            previous_key: None,
            allow_plain: request.allow_plain,
            url: request
                .url
                .as_deref()
                .map(|url| outbound::base_url(options, "url", url))
                .transpose()?,
            paused: None,
        })
    }

    /// An account's metadata key.
    pub(crate) fn metadata_key(name: &str) -> Result<MetadataKey, ErrorBody> {
        SettingId::new(format!("{SETTING_PREFIX}{name}"))
            .map(MetadataKey::Setting)
            .map_err(|_| missing())
    }

    /// An account, as this node has it.
    pub(crate) fn read(service: &WeChat, name: &str) -> Result<Self, ErrorBody> {
        settings::stored(service, &Self::metadata_key(name)?)?.ok_or_else(missing)
    }

    pub(crate) fn all(view: &View<'_>) -> Result<Vec<Self>, Fault> {
        let own =
            view.settings()?.into_iter().filter(|(id, _)| id.as_str().starts_with(SETTING_PREFIX));
        Ok(own.filter_map(|(_, record)| settings::decode(Some(&record))).collect())
    }

    /// The ID prefix of its followers. No account's prefix is a prefix of another's.
    pub(crate) fn prefix(&self) -> String {
        format!("{FOLLOWER_PREFIX}{}-", self.name)
    }

    /// A follower's device, and its own user, which has the same ID.
    pub(crate) fn follower(&self, openid: &str) -> Result<(DeviceId, UserId), ErrorBody> {
        let is_plain = !openid.is_empty()
            && openid.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        let id = format!("{}{openid}", self.prefix());
        id.parse().ok().zip(id.parse().ok()).filter(|_| is_plain).ok_or_else(|| {
            let max = MAX_ID_BYTES - self.prefix().len();
            bad_request(format!("an OpenID has 1 to {max} letters, digits, `-` or `_`"))
        })
    }

    /// The OpenID of a device, if it is one of this account's followers.
    pub(crate) fn openid<'a>(&self, device: &'a DeviceId) -> Option<&'a str> {
        device.as_str().strip_prefix(&self.prefix())
    }
}

pub(crate) fn missing() -> ErrorBody {
    error(ErrorCode::NotFound, "WeChat account not found")
}

/// The commands that pause every bridge which is not paused, for this reason.
///
/// # Errors
/// A [`Fault`] of the store.
pub fn pause_all(view: &View<'_>, why: &str) -> Result<Vec<Command>, Fault> {
    let active = Account::all(view)?.into_iter().filter(|account| account.paused.is_none());
    let pause = |account: Account| {
        let key = Account::metadata_key(&account.name).ok()?;
        crate::needs::settings::metadata_command(
            key,
            Some(&Account { paused: Some(why.to_owned()), ..account }),
        )
        .ok()
    };
    Ok(active.filter_map(pause).collect())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// With the credentials of the example in WeChat's documentation.
    const STORED: &str = r#"{"name":"shop","user":"staff","app_id":"wxba5fad812f8e6fb9","secret":"s","token":"AAAAA","aes_key":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA","allow_plain":false,"url":null,"paused":null}"#;

    pub(crate) fn account() -> Account {
        serde_json::from_str(STORED).unwrap()
    }

    #[test]
    fn the_stored_form_does_not_change() {
        assert_eq!(serde_json::to_string(&account()).unwrap(), STORED);
    }
}
