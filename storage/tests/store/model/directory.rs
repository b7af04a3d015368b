//! Reference model: user and conversation lists, computed by full scans.

use std::collections::BTreeMap;

use compact_str::CompactString;
use roost_storage::command::{Outcome, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::MetadataKey;

use super::governance::is_keyed_direct;
use super::{Model, too_large};

#[derive(Debug, Default)]
pub(super) struct Directory {
    /// The conversation of each key.
    pub(super) keys: BTreeMap<CompactString, ConversationId>,
    pub(super) seen_ms: BTreeMap<UserId, u64>,
}

/// The name in a profile: a member of a JSON object, or the first text of the packed form.
fn name_in(profile: &[u8]) -> Option<String> {
    if let Some(packed) = std::str::from_utf8(profile).ok()?.strip_prefix('\u{1}') {
        let length = packed.chars().next().filter(|length| *length != '\0')?;
        return Some(packed[length.len_utf8()..][..length as usize - 1].to_owned());
    }
    let json: serde_json::Value = serde_json::from_slice(profile).ok()?;
    json.get("name")?.as_str().map(str::to_owned)
}

impl Model {
    pub(super) fn record_seen(&mut self, users: Vec<UserId>) -> Outcome {
        if users.len() > MAX_MEMBERS_PER_COMMAND {
            return Err(too_large());
        }
        for user in users {
            if self.users.contains_key(&user) && self.check_exist([&user]).is_ok() {
                self.directory.seen_ms.insert(user, self.now_ms);
            }
        }
        Ok(Reply::Done)
    }

    pub(crate) fn last_seen_ms(&self, user: &UserId) -> Option<u64> {
        let known = &self.users[user];
        let used = known.devices.keys().map(|device| &known.used_ms[device]);
        used.chain(self.directory.seen_ms.get(user)).copied().max()
    }

    pub(crate) fn keys(&self) -> &BTreeMap<CompactString, ConversationId> {
        &self.directory.keys
    }

    /// The users that are not deleted, each with its name if it has one.
    pub(crate) fn listed_users(&self) -> BTreeMap<UserId, Option<String>> {
        let name = |user: &UserId| name_in(self.metadata().get(&MetadataKey::User(user.clone()))?);
        let existing = self.users.keys().filter(|user| self.check_exist([*user]).is_ok());
        existing.map(|user| (user.clone(), name(user))).collect()
    }

    /// The conversations that are not deleted, each with its name if it is listed by one.
    pub(crate) fn listed_conversations(&self) -> BTreeMap<ConversationId, Option<String>> {
        let mut all = BTreeMap::new();
        for (id, known) in self.conversations.iter().filter(|(_, known)| !known.deleted) {
            all.insert(
                id.clone(),
                known
                    .name
                    .clone()
                    .filter(|_| known.kind != ConversationKind::Direct || is_keyed_direct(id)),
            );
        }
        all
    }
}
