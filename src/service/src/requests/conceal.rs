//! Keeps errors from telling a stranger that a direct conversation or a hidden group exists.
//!
//! A direct conversation's ID follows from two names. Errors are replaced here, after each operation, so that no handler
//! can forget it.

use roost_api::policies::GroupVisibility;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::{ConversationId, ConversationKind, UserId};

use crate::errors::error;
use crate::policies::stored_in;
use crate::{Service, providers};

/// The error that a user may see for a request that names a conversation.
pub(super) async fn conceal(
    service: &Service,
    user: &UserId,
    conversation: Option<&str>,
    why: ErrorBody,
) -> ErrorBody {
    use ErrorCode::{Blocked, Forbidden, NotAMember, NotFound};
    let id = conversation.and_then(|id| ConversationId::new(id).ok());
    let Some(id) = id.filter(|_| matches!(why.code, NotAMember | NotFound | Forbidden | Blocked))
    else {
        return why;
    };
    if service.reads.read_inline(|view| view.role_of(user, &id)).is_ok_and(|role| role.is_some()) {
        return why;
    }
    // The membership or the policy may be new. A node that cannot catch up conceals what it does not know.
    providers::catch_up(service).await;
    let may_know = service.reads.read_inline(|view| {
        let is_group =
            view.conversation(&id)?.is_some_and(|it| it.kind != ConversationKind::Direct);
        Ok(is_group && stored_in(view)?.group_visibility == GroupVisibility::Anyone
            || view.role_of(user, &id)?.is_some())
    });
    match may_know {
        Ok(true) => why,
        Ok(false) => error(NotFound, "conversation not found"),
        Err(unavailable) => unavailable,
    }
}
