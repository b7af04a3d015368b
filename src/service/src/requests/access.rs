//! What each operation of the protocol needs and reveals: its scope, its audit, and the conversation that it names.
//!
//! An operation without a row does not compile.

use roost_config::auth::Scope;
use roost_protocol as protocol;
use roost_protocol::{Request, Target};

/// Which requests of backends and administrators get a line in the audit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audit {
    /// None: ordinary traffic, and reads of one record or a status.
    Never,
    /// All.
    Always,
    /// The first in a period for each caller, path and status: for pages and polls.
    PerPath,
    /// The first in a period for each caller and status: for many small reads.
    PerRoute,
}

/// One operation's row.
#[derive(Debug, Clone, Copy)]
pub struct Access<'a> {
    /// What a limited token needs to use it in a user's name; `None` if no scope allows that.
    pub scope: Option<Scope>,
    /// How that use is audited.
    pub audit: Audit,
    /// The conversation whose existence its errors could reveal.
    pub(crate) conversation: Option<&'a str>,
}

trait Governed {
    fn access(&self) -> Access<'_>;
}

macro_rules! rows {
    ($($scope:expr, $audit:ident, |$it:pat_param| $conversation:expr => $($operation:ident)+;)*) => {$($(
        impl Governed for protocol::$operation {
            fn access(&self) -> Access<'_> {
                let $it = self;
                Access { scope: $scope, audit: Audit::$audit, conversation: $conversation }
            }
        }
    )+)*};
}

rows! {
    None, Never, |_| None => Connect Ack Ping;
    Some(Scope::Send), Never, |it| target(&it.target) => SendMessage;
    Some(Scope::Send), Never, |it| Some(&it.conversation) => Append Signal Typing MarkRead React;
    // An edit ends every streamed reply.
    Some(Scope::Send), PerPath, |it| Some(&it.conversation) => Edit;
    Some(Scope::Send), Always, |it| Some(&it.conversation) => Recall;
    Some(Scope::Read), Never, |_| None => Unread QueryQuietHours Notification;
    Some(Scope::Read), Never, |it| Some(&it.conversation) => Partial;
    Some(Scope::Read), PerPath, |_| None => Pull Browse Conversations QueryPresence QueryProfiles Relations;
    Some(Scope::Read), PerPath, |it| Some(&it.conversation) => History Members OneConversation Reactions Readers;
    Some(Scope::Read), PerPath, |it| it.conversation.as_deref() => Search;
    Some(Scope::Conversations), Always, |_| None => CreateConversation;
    Some(Scope::Conversations), Always, |it| Some(&it.conversation) =>
        AddMembers RemoveMembers Leave Join ChangeConversation SetRetention SetRole Mute Ban Pin Arrange SetNotifications;
    Some(Scope::Users), Always, |_| None => Profile SetPush SetRelation QuietHours;
    Some(Scope::Reports), Always, |it| it.conversation.as_deref() => Report;
}

fn target(target: &Target) -> Option<&str> {
    if let Target::Conversation(id) = target { Some(id) } else { None }
}

macro_rules! lookup {
    ($($variant:ident($fields:ident) = $name:literal => $response:ident { $($checks:tt)* })*) => {
        /// A request's row.
        pub fn of(request: &Request) -> Access<'_> {
            match request {
                $(Request::$variant(fields) => fields.access(),)*
                // These rows also declare `Request`, so this is unreachable.
                _ => Access { scope: None, audit: Audit::Always, conversation: None },
            }
        }
    };
}

roost_protocol::operations!(lookup);
