//! Reading push tokens, badges and preferences.

use bytes::Bytes;

use super::keys;
use super::model::Preferences;
use crate::command::Fingerprint;
use crate::devices::MAX_DEVICES_PER_USER;
use crate::model::{ConversationId, DeviceId, UserId, WebhookId};
use crate::store::dedup::push_fingerprints;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata;
use crate::store::{View, metadata};
use crate::{Fault, store};

/// Reads preferences, for handlers and queries.
pub(crate) trait PreferenceLookup: Metadata {
    /// A member's preferences for a conversation.
    fn preferences(
        &self,
        conversation: &ConversationId,
        user: &UserId,
    ) -> Result<Preferences, Fault> {
        self.decoded_or_default("a member's wishes", &keys::preferences(conversation, user))
    }

    fn mentions_only(&self, conversation: &ConversationId, user: &UserId) -> Result<bool, Fault> {
        self.decoded_or_default("who wants mentions only", &keys::mentions_only(conversation, user))
    }
}

impl<L: Metadata + ?Sized> PreferenceLookup for L {}

impl View<'_> {
    /// Whether another device has registered the push token in this device's record since this one did.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn is_push_token_taken(
        &self,
        user: &UserId,
        device: &DeviceId,
        value: &[u8],
    ) -> Result<bool, Fault> {
        let (token, owner) = push_fingerprints(value, user, device);
        let last: Option<Fingerprint> =
            self.decoded_or_default("a push token's owner", &keys::push_owner(&token))?;
        Ok(last.is_some_and(|last| last != owner))
    }

    /// Which of a user's devices a push token belongs to: the one that registered it last, or the newest if that is unknown.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn push_token_holder(
        &self,
        user: &UserId,
        value: &[u8],
    ) -> Result<Option<DeviceId>, Fault> {
        let mut best = None;
        for (device, _) in self.device_metadata(user)?.into_iter().filter(|(_, it)| it == value) {
            let is_last = !self.is_push_token_taken(user, &device, value)?;
            let at_ms = self.device(user, &device)?.map(|it| it.registered_at_ms);
            best = best.max(Some((is_last, at_ms, device)));
        }
        Ok(best.map(|(.., device)| device))
    }

    /// Whether a member has turned a conversation's notifications off.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn is_quiet(&self, id: &ConversationId, user: &UserId) -> Result<bool, Fault> {
        Ok(self.preferences(id, user)?.is_quiet)
    }

    /// A member's preferences.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn preferences_of(&self, id: &ConversationId, user: &UserId) -> Result<Preferences, Fault> {
        self.preferences(id, user)
    }

    /// Whether a member whose notifications are off is still notified of mentions.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn mentions_only(&self, id: &ConversationId, user: &UserId) -> Result<bool, Fault> {
        PreferenceLookup::mentions_only(self, id, user)
    }

    /// A webhook's [badge records](crate::store::MetadataKey::Badge) on a user's devices.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn badges(&self, user: &UserId, id: &WebhookId) -> Result<Vec<(DeviceId, Bytes)>, Fault> {
        let mut badges = Vec::new();
        for (key, value) in self.metadata_after(keys::badges_of(user), &[], usize::MAX)? {
            let mut parts = store::keys::Parts::of_metadata(&key)?;
            parts.bytes()?;
            let device = parts.id()?;
            if parts.last_id::<WebhookId>()? == *id {
                badges.push((device, value));
            }
        }
        Ok(badges)
    }

    /// The users of the next `limit` badge records after those of `after`; none at the end.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn users_with_badges(
        &self,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<UserId>, Fault> {
        let after =
            after.map(|user| store::keys::after_prefix(keys::badges_of(user))).unwrap_or_default();
        let entries = self.metadata_after(keys::all_badges(), &after, limit)?;
        let users = entries.iter().map(|(key, _)| store::keys::Parts::of_metadata(key)?.id());
        let mut users = users.collect::<Result<Vec<UserId>, _>>()?;
        users.dedup();
        Ok(users)
    }

    /// The records about a user's devices, in the order of their ids.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn device_metadata(&self, user: &UserId) -> Result<Vec<(DeviceId, Bytes)>, Fault> {
        let entries = self.metadata_after(keys::push_tokens_of(user), &[], MAX_DEVICES_PER_USER)?;
        entries.into_iter().map(metadata::with_trailing_id).collect()
    }

    /// A page of members' preferences after `after`, in ID order. Omits members with the defaults.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn preferences_of_members(
        &self,
        conversation: &ConversationId,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, Preferences)>, Fault> {
        let prefix = keys::preferences_in(conversation);
        self.decoded_by_user("a member's wishes", prefix, after, limit)
    }
}
