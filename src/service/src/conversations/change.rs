//! Creating and changing conversations.

use std::collections::BTreeSet;

use roost_protocol::limits::{
    MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_USERS_PER_REQUEST,
};
use roost_protocol::{ChangeConversation, CreateConversation, ErrorBody, Pin};
use roost_storage::command::Command;
use roost_storage::conversations::{ConversationUpdate, Creation, Details};
use roost_storage::governance::Governance;
use serde_json::{Value, json};

use super::{conversation_kind, governance, terms};
use crate::convert::{client_id, conversation_id, user_ids};
use crate::filter::question::Content;
use crate::limits::{check_count, check_data, check_text};
use crate::requests::write::{Encoder, Write};
use crate::retention::retention;

/// A new conversation's fields other than its name and members.
pub(crate) fn details(request: &CreateConversation) -> Details {
    Details {
        key: request.key.clone(),
        picture: request.picture.clone().filter(|it| !it.is_empty()),
        data: request.data.clone().unwrap_or_default(),
        terms: terms(request.terms),
    }
}

impl Write for CreateConversation {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let (owner, attempt, details) = (by.user.clone(), by.attempt, details(self));
        check_text("key", self.key.as_deref(), MAX_CONVERSATION_KEY_BYTES)?;
        check_text("picture", self.picture.as_deref(), MAX_PICTURE_BYTES)?;
        check_data(&details.data)?;
        check_text("name", self.name.as_deref(), MAX_NAME_BYTES)?;
        let others = self.members.iter().filter(|member| *member != owner.as_str());
        check_count("members", others.collect::<BTreeSet<_>>().len(), MAX_USERS_PER_REQUEST)?;
        let (kind, members) = (conversation_kind(self.kind), user_ids(&self.members)?);
        let retention = retention(self.retention.unwrap_or_default())?;
        let (name, client_id) = (self.name.clone().map(String::from), client_id(&self.client_id)?);
        let governance = governance(self.terms, self.label.as_deref(), &self.labels)?;
        if details == Details::default() && governance == Governance::default() {
            return Ok(Command::CreateConversation {
                owner,
                kind,
                members,
                name,
                retention,
                client_id,
                attempt,
            });
        }
        let creation = Box::new(Creation {
            owner,
            kind,
            members,
            name,
            retention,
            client_id,
            attempt,
            by_back_end: by.is_privileged,
            details,
        });
        Ok(Command::CreateGoverned { creation, governance: Box::new(governance) })
    }
}

impl Content for CreateConversation {
    fn is_visible(&self) -> bool {
        let Details { picture, data, .. } = details(self);
        self.name.is_some() || picture.is_some() || !data.is_empty()
    }

    fn filter_payload(&self) -> Value {
        let Details { picture, data, .. } = details(self);
        json!({
            "client_id": self.client_id, "members": self.members, "name": self.name, "picture": picture,
            "data": (!data.is_empty()).then_some(data),
        })
    }
}

impl Write for ChangeConversation {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let Self { version, name, picture, data, .. } = self.clone();
        check_text("name", name.as_deref(), MAX_NAME_BYTES)?;
        check_text("picture", picture.as_deref(), MAX_PICTURE_BYTES)?;
        data.as_ref().map_or(Ok(()), check_data)?;
        let (actor, conversation) = (by.actor(), conversation_id(&self.conversation)?);
        let update = ConversationUpdate { name, picture, data, terms: terms(self.terms) };
        let governance = governance(self.terms, self.label.as_deref(), &self.labels)?;
        let (update, governance) = (Box::new(update), Box::new(governance));
        Ok(Command::Govern { actor, conversation, version, update, governance })
    }
}

impl Content for ChangeConversation {
    fn is_visible(&self) -> bool {
        self.name.is_some() || self.picture.is_some() || self.data.is_some()
    }

    fn filter_payload(&self) -> Value {
        let Self { conversation, name, picture, data, .. } = self;
        json!({ "conversation": conversation, "name": name, "picture": picture, "data": data })
    }
}

impl Write for Pin {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::Pin {
            actor: by.actor(),
            conversation: conversation_id(&self.conversation)?,
            seq: self.seq,
            on: self.on,
        })
    }
}
