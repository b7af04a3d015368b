//! Makes a user a guest, or a member again.

use roost_api::access::{Guest, GuestStatus};
use roost_protocol::{AddMembers, ErrorBody, ErrorCode, build};
use roost_storage::command::Command;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::users::UserKind;

use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, field};
use crate::limits::{MAX_GUEST_CONVERSATIONS, check_count};
use crate::{Admin, Service};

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

    /// Makes a user a guest, and then adds it to its conversations.
    pub async fn admit_guest(&self, user: &UserId, guest: &Guest) -> Result<(), ErrorBody> {
        let (conversations, until_ms) = (self.check_guest(guest)?, Some(guest.until_ms));
        self.commit(Command::SetKind {
            user: user.clone(),
            kind: Some(UserKind::Guest { until_ms }),
        })
        .await?;
        for id in conversations {
            let members = vec![user.as_str().into()];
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
            Some(guest) => self.admit_guest(&id, guest).await?,
            None if access.is_guest() => {
                self.commit(Command::SetKind { user: id, kind: None }).await?;
            }
            None => return Err(error(ErrorCode::NotFound, "this user is no guest")),
        }
        Ok(GuestStatus { user: user.to_owned(), until_ms: guest.map(|it| it.until_ms) })
    }
}
