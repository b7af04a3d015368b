//! Reference model: devices that are linked to an account on another service, such as WeChat.

use std::collections::BTreeMap;

use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::devices::DeviceKind;
use roost_storage::files::{FileId, FileRef, Files};
use roost_storage::messages::Target;
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::wechat::{Link, Linking, MAX_LINK_BYTES, Relayed};

use super::messages::Outgoing;
use super::{Model, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Links {
    /// Whether version 11 is active.
    pub(super) is_supported: bool,
    all: BTreeMap<DeviceId, Link>,
    /// Whether version 13 is active.
    pub(super) supports_media: bool,
    awaited: BTreeMap<(ConversationId, u64), String>,
}

impl Links {
    pub(super) fn device_removed(&mut self, user: &UserId, device: &DeviceId) {
        self.all.retain(|id, link| id != device || link.user.as_ref() != Some(user));
    }

    pub(super) fn user_deleted(&mut self, user: &UserId) {
        for link in self.all.values_mut().filter(|link| link.user.as_ref() == Some(user)) {
            *link = Link::default();
        }
    }
}

impl Model {
    pub(super) fn link(&mut self, linking: Linking) -> Outcome {
        let Linking { device, expected, link, cursor, message } = linking;
        if !self.links.is_supported {
            return Err(unsupported_version());
        }
        if link.iter().any(|link| link.state.len() > MAX_LINK_BYTES) {
            return Err(too_large());
        }
        if self.links.all.get(&device) != expected.as_ref() {
            return Err(Rejection::Changed);
        }
        let [old, new] = [&expected, &link].map(|it| it.as_ref().and_then(|it| it.user.clone()));
        self.check_exist(&new)?;
        let mut reply = Reply::Done;
        if let Some(Relayed { sender, recipient, client_id, attempt, body, content_type, extras }) =
            message
        {
            let target = Target::User(recipient);
            let request = Outgoing { target, body, content_type, ttl_ms: None, extras };
            reply = self.send(sender, client_id, attempt, request, Some([0; 16]))?;
        }
        if let Reply::Sent { duplicate: true, .. } = reply {
            return Ok(reply);
        }
        if let Some(old) = old.filter(|old| Some(old) != new.as_ref()) {
            self.remove_device(&old, &device).unwrap();
        }
        if let Some(new) = new {
            self.register(&new, &device, DeviceKind::OfficialAccount).unwrap();
            let tail = self.users[&new].queue.len() as u64;
            self.acknowledge(&new, &device, cursor.min(tail)).unwrap();
        }
        self.links.all.remove(&device);
        self.links.all.extend(link.map(|link| (device, link)));
        Ok(reply)
    }

    pub(super) fn link_with_media(&mut self, linking: Linking, source: String) -> Outcome {
        if !self.links.supports_media {
            return Err(unsupported_version());
        }
        if source.len() > MAX_LINK_BYTES {
            return Err(too_large());
        }
        let reply = self.link(linking)?;
        if let Reply::Sent { conversation, seq, duplicate: false, .. } = reply.clone() {
            self.links.awaited.insert((conversation, seq), source);
        }
        Ok(reply)
    }

    pub(super) fn attach(&mut self, id: ConversationId, seq: u64, file: Option<FileId>) -> Outcome {
        if !self.links.supports_media {
            return Err(unsupported_version());
        }
        self.links.awaited.get(&(id.clone(), seq)).ok_or(Rejection::Changed)?;
        if let Some(file) = file {
            self.live(&id)?;
            let message = self.visible_message(None, &id, seq)?;
            if !message.files().is_empty() {
                return Err(Rejection::Changed);
            }
            let files = self.resolve_attachments(
                &message.sender,
                &Files::Asked(vec![FileRef { id: file, from: None }]),
            )?;
            let index = seq as usize - 1;
            let known = self.live(&id)?;
            known.changes.entry(index).or_insert(0);
            known.messages[index].more.get_or_insert_default().extras.files = files;
            self.governed.versions.entry((id.clone(), seq)).or_insert(1);
            self.uploads.messages.extend([(id.clone(), index)]);
            self.notify_of_revision(&id, index, false);
        }
        self.links.awaited.remove(&(id, seq));
        Ok(Reply::Done)
    }

    pub(crate) fn awaited_media(&self) -> Vec<(ConversationId, u64, String)> {
        self.links
            .awaited
            .iter()
            .map(|((id, seq), source)| (id.clone(), *seq, source.clone()))
            .collect()
    }

    pub(crate) fn links(&self) -> &BTreeMap<DeviceId, Link> {
        &self.links.all
    }
}
