//! What a write takes from its user's daily allowances.

use roost_api::usage::UserLimits;
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::conversations::ConversationKind;
use roost_storage::messages::Target;
use roost_storage::model::UserId;
use roost_storage::relations::Contact;
use roost_storage::store::View;

/// What a write stores besides its own bytes: its record, and the one that recognizes its retries.
const WRITE_BYTES: u64 = 256;
/// A reference in a member's queue.
const REFERENCE_BYTES: u64 = 8;
/// A new member's records.
const MEMBER_BYTES: u64 = 128;

/// The bytes that a write stores, with so many queue references and new members.
pub(super) fn stored_bytes(command: &Command, references: usize, members: u64) -> u64 {
    WRITE_BYTES
        + command.encoded_len() as u64
        + REFERENCE_BYTES * references as u64
        + MEMBER_BYTES * members
}

/// Whether a write withdraws something or protects its user, which stays possible at the limit of bytes.
pub(super) fn protects(command: &Command) -> bool {
    match command {
        Command::Leave { .. }
        | Command::RemoveMembers { .. }
        | Command::Restrain { .. }
        | Command::DeleteConversation { .. }
        | Command::RemoveDevice { .. }
        | Command::Report { .. }
        | Command::ReportMessage(_) => true,
        Command::Revise { .. } => !command.adds(),
        Command::Relate { payload, .. } => {
            payload.blocks == Some(true) && payload.text.is_none() && payload.remark.is_none()
        }
        _ => false,
    }
}

/// The conversations that a write begins, the others whom it brings into one, and its contact requests.
pub(super) fn reach(
    view: &View<'_>,
    limits: &UserLimits,
    user: &UserId,
    command: &Command,
) -> Result<(u64, u64, u64), Fault> {
    let others = |members: &[UserId]| members.iter().filter(|it| *it != user).count() as u64;
    let direct = |other: &UserId| {
        let is_counted =
            limits.user_conversations_per_day.or(limits.user_recipients_per_day).is_some();
        let is_new = u64::from(is_counted && view.direct(user, other)?.is_none());
        Ok((is_new, is_new, 0))
    };
    if let Some(Target::User(other)) = command.sending().map(|it| it.target) {
        return direct(other);
    }
    match command {
        Command::CreateConversation { kind: ConversationKind::Direct, members, .. } => {
            direct(members.iter().find(|it| *it != user).unwrap_or(user))
        }
        Command::CreateConversation { members, .. } => Ok((1, others(members), 0)),
        Command::CreateGoverned { creation, .. } => Ok((1, others(&creation.members), 0)),
        Command::AddMembers { members, .. } => Ok((0, others(members), 0)),
        Command::Relate { other, payload, .. } if payload.contact == Some(true) => {
            let contact = view.relation(user, other)?.contact;
            Ok((0, 0, matches!(contact, Contact::No | Contact::Asked).into()))
        }
        _ => Ok((0, 0, 0)),
    }
}
