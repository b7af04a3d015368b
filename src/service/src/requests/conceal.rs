//! Keeps errors from telling a stranger that a direct conversation or a hidden group exists.
//!
//! A direct conversation's ID follows from two names. Errors are replaced here, after each operation, so that no handler
//! can forget it.

use roost_api::policies::GroupVisibility;
use roost_cluster::SubmitError;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Rejection;
use roost_storage::conversations::ConversationKind;
use roost_storage::model::{ConversationId, UserId};

use super::submit::Failure;
use crate::errors::error;
use crate::policies::policies_for;
use crate::{Service, providers};

/// The failure that a user may see for a write that names a conversation.
pub(super) async fn of_write(
    service: &Service,
    user: &UserId,
    conversation: Option<&str>,
    failure: Failure,
) -> Failure {
    use Rejection::{Blocked, Forbidden, NotAMember, NotFound};
    let is_telling = match &failure {
        Failure::Denied(why) => is_telling(why),
        Failure::Submit(why) => {
            matches!(
                why,
                SubmitError::Rejected(NotAMember | NotFound(_) | Forbidden(_) | Blocked(_))
            )
        }
    };
    replacement(service, user, conversation.filter(|_| is_telling))
        .await
        .map_or(failure, Failure::Denied)
}

/// The error that a user may see for a query that names a conversation.
pub(super) async fn of_query(
    service: &Service,
    user: &UserId,
    conversation: &str,
    why: ErrorBody,
) -> ErrorBody {
    replacement(service, user, is_telling(&why).then_some(conversation)).await.unwrap_or(why)
}

/// Outside `apply`, `forbidden` comes from a setting, a policy or the filter, whichever conversation is named.
fn is_telling(why: &ErrorBody) -> bool {
    matches!(why.code, ErrorCode::NotAMember | ErrorCode::NotFound)
}

/// `None` if the user may know of the conversation.
async fn replacement(
    service: &Service,
    user: &UserId,
    conversation: Option<&str>,
) -> Option<ErrorBody> {
    let id = ConversationId::new(conversation?).ok()?;
    if service.reads.read_inline(|view| view.role_of(user, &id)).is_ok_and(|role| role.is_some()) {
        return None;
    }
    // The membership or the policy may be new. A node that cannot catch up conceals what it does not know.
    providers::catch_up(service).await;
    let may_know = service.reads.read_inline(|view| {
        let is_group =
            view.conversation(&id)?.is_some_and(|it| it.kind != ConversationKind::Direct);
        Ok(is_group && policies_for(view, user)?.group_visibility == GroupVisibility::Anyone
            || view.role_of(user, &id)?.is_some())
    });
    match may_know {
        Ok(true) => None,
        Ok(false) => Some(error(ErrorCode::NotFound, "conversation not found")),
        Err(unavailable) => Some(unavailable),
    }
}
