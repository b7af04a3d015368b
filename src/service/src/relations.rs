//! Contacts, blocks, and names for other users.

use roost_protocol as protocol;
use roost_protocol::{ErrorBody, Relations, RelationsPage, SetRelation, build};
use roost_storage::command::Command;
use roost_storage::model::{self, UserId};
use roost_storage::relations::RelationUpdate;
use serde_json::{Value, json};

use crate::convert::user_id;
use crate::filter::question::Content;
use crate::reads::paging::fit_to_frame;
use crate::reads::{Reads, page_limit};
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};

impl Write for SetRelation {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let Self { contact, text, remark, blocked, .. } = self.clone();
        Ok(Command::Relate {
            user: by.user.clone(),
            other: user_id(&self.user)?,
            payload: RelationUpdate { contact, text, remark, blocks: blocked },
        })
    }
}

impl Content for SetRelation {
    fn is_visible(&self) -> bool {
        self.contact == Some(true)
    }

    fn filter_payload(&self) -> Value {
        json!({ "to": self.user, "text": self.text })
    }
}

impl Query for Relations {
    async fn answer(self, by: Reader<'_>) -> Result<RelationsPage, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.relations(by.user, self).await
    }
}

impl Reads {
    /// A page of the user's relations.
    pub async fn relations(
        &self,
        user: UserId,
        request: Relations,
    ) -> Result<RelationsPage, ErrorBody> {
        let limit = page_limit(request.limit)?;
        let after = request.after.as_deref().map(user_id).transpose()?;
        let applied = self.cluster.applied();
        let found = self.view(move |view| {
            let (page, more) = view.relations(&user, after.as_ref(), limit)?;
            let page = page.into_iter().map(|(other, relation)| relation_out(other, relation));
            Ok(fit_to_frame(page, protocol::Relation::encoded_bound, more))
        });
        let (relations, more) = found.await?;
        let next = relations.last().filter(|_| more).map(|last| last.user.clone());
        Ok(build!(RelationsPage { relations, more, next, applied }))
    }
}

/// Converts a stored relation to its protocol type.
pub(crate) fn relation_out(
    user: model::UserId,
    relation: roost_storage::relations::Relation,
) -> protocol::Relation {
    let roost_storage::relations::Relation { contact, text, remark, blocks } = relation;
    let contact = match contact {
        roost_storage::relations::Contact::No => None,
        roost_storage::relations::Contact::Asked => Some(protocol::Contact::Asked),
        roost_storage::relations::Contact::Wanted => Some(protocol::Contact::Asks),
        roost_storage::relations::Contact::Yes => Some(protocol::Contact::Yes),
    };
    build!(protocol::Relation { user: user.into(), contact, text, remark, blocked: blocks })
}
