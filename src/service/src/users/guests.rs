//! Makes a user a guest, or a member again.

use futures_util::future::try_join_all;
use roost_api::access::{Guest, GuestStatus};
use roost_protocol::{AddMembers, ErrorBody, ErrorCode, build};
use roost_storage::command::Command;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::users::UserKind;

use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, field};
use crate::limits::{MAX_GUEST_CONVERSATIONS, check_count};
use crate::{Admin, Service};

/// Commands in flight at a time, which then share log entries.
const CONCURRENCY: usize = 64;

impl Service {
    /// Checks a guest's end and conversations. Call it after a read barrier.
    pub fn check_guest(&self, guest: &Guest) -> Result<Vec<ConversationId>, ErrorBody> {
        if guest.until_ms <= self.unix_ms() {
            return Err(bad_request("a guest's end must be in the future"));
        }
        check_count("conversations", guest.conversations.len(), MAX_GUEST_CONVERSATIONS)?;
        let check = |id: &String| {
            let id = field("conversations", conversation_id(id))?;
            match self.reads.read_inline(|view| view.conversation(&id))? {
                Some(_) if !id.is_direct() => Ok(id),
                _ => Err(error(ErrorCode::NotFound, format!("there is no group or channel {id}"))),
            }
        };
        guest.conversations.iter().map(check).collect()
    }

    /// Makes users guests, and then adds them to their conversations, with one change in each.
    pub async fn admit_guests(&self, users: &[UserId], guest: &Guest) -> Result<(), ErrorBody> {
        let conversations = self.check_guest(guest)?;
        let kind = Some(UserKind::Guest { until_ms: Some(guest.until_ms) });
        for some in users.chunks(CONCURRENCY) {
            let mark = |user: &UserId| self.commit(Command::SetKind { user: user.clone(), kind });
            try_join_all(some.iter().map(mark)).await?;
        }
        for id in conversations {
            let members = users.iter().map(|user| user.as_str().into()).collect();
            self.as_backend(build!(AddMembers { conversation: id.into(), members })).await?;
        }
        Ok(())
    }

    /// Makes a user a guest, or with `None` an ordinary user. Either way it stays in its conversations.
    pub async fn set_guest(
        &self,
        _: &Admin,
        user: &str,
        guest: Option<Guest>,
    ) -> Result<GuestStatus, ErrorBody> {
        let id = user_id(user)?;
        self.read_barrier().await?;
        let access = self.reads.read_inline(|view| view.access(&id))?;
        match &guest {
            _ if access.kind == Some(UserKind::Bot) => {
                return Err(bad_request("this user is a bot"));
            }
            Some(guest) => self.admit_guests(&[id], guest).await?,
            None if access.is_guest() => {
                self.commit(Command::SetKind { user: id, kind: None }).await?;
            }
            None => return Err(error(ErrorCode::NotFound, "this user is no guest")),
        }
        Ok(GuestStatus { user: user.to_owned(), until_ms: guest.map(|it| it.until_ms) })
    }
}
