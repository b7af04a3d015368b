//! The command kinds that the generator knows, each with its issuer and its random weight.

use roost_storage::command::{Command, Retired};

/// Who issues a command in a running cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Issuer {
    /// A user's session; a backend may do the same.
    User,
    /// A backend or an administrator.
    BackEnd,
    /// The nodes themselves.
    Node,
}

macro_rules! kinds {
    (@pattern $kind:ident) => { Command::$kind { .. } };
    (@pattern $kind:ident $table:ident) => { Command::$table($table::$kind { .. }) };
    (
        drawn { $($kind:ident $(in $table:ident)?: $issuer:ident, $weight:literal;)* }
        excluded { $($excluded:ident: $its_issuer:ident;)* }
    ) => {
        /// A variant of [`Command`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $(#[doc = concat!("`", stringify!($kind), "`.")] $kind,)*
            $(#[doc = concat!("`", stringify!($excluded), "`, which is never drawn.")] $excluded,)*
        }

        impl Kind {
            /// All kinds that are drawn.
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            /// The kind of a command.
            pub fn of(command: &Command) -> Self {
                match command {
                    $(kinds!(@pattern $kind $($table)?) => Self::$kind,)*
                    $(kinds!(@pattern $excluded) => Self::$excluded,)*
                }
            }

            /// The variant's name.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => stringify!($kind),)*
                    $(Self::$excluded => stringify!($excluded),)*
                }
            }

            /// Who issues it.
            pub fn issuer(self) -> Issuer {
                match self {
                    $(Self::$kind => Issuer::$issuer,)*
                    $(Self::$excluded => Issuer::$its_issuer,)*
                }
            }

            pub(crate) fn weight(self) -> u32 {
                match self { $(Self::$kind => $weight,)* $(Self::$excluded => 0,)* }
            }
        }
    };
}

kinds! { drawn {
    Send: User, 70;
    CreateConversation: User, 12;
    AddMembers: User, 14;
    RemoveMembers: User, 7;
    Leave: User, 6;
    DeleteConversation: BackEnd, 2;
    RegisterDevice: User, 10;
    Acknowledge: User, 20;
    Revise: User, 24;
    Read in Retired: User, 10;
    RemoveDevice: User, 4;
    Expire: Node, 6;
    Activate: Node, 3;
    Clock: Node, 6;
    BeginEpoch: Node, 2;
    RetireNode: Node, 2;
    Feed: BackEnd, 3;
    SetWebhook: BackEnd, 4;
    RemoveWebhook: BackEnd, 2;
    Deliver in Retired: Node, 12;
    SetMetadata: BackEnd, 12;
    Post: User, 45;
    React: User, 24;
    Describe in Retired: User, 9;
    SetRole: User, 7;
    Relate: User, 10;
    Restrain: User, 7;
    Pin: User, 7;
    SetPreferences: User, 7;
    Trim in Retired: Node, 5;
    Retain: User, 8;
    Release in Retired: Node, 5;
    DeleteUser in Retired: BackEnd, 2;
    RestoreUser: BackEnd, 2;
    Erase in Retired: Node, 2;
    If: BackEnd, 16;
    ReleaseDue: Node, 10;
    TrimDue: Node, 8;
    SetEviction: BackEnd, 4;
    Evict: Node, 6;
    EraseSteps: Node, 2;
    IndexUsers in Retired: Node, 3;
    SignOut in Retired: BackEnd, 4;
    Suspend in Retired: BackEnd, 3;
    NotifyOfMentions: BackEnd, 4;
    DeliverFull: Node, 10;
    ShortenCall: Node, 3;
    ReadPrivately: User, 6;
    Convert: Node, 6;
    ClearDeleted: Node, 4;
    TrimStream: Node, 4;
    BeginFile in Retired: User, 36;
    AddParts: Node, 16;
    CancelFile: User, 3;
    SetProfile: User, 4;
    EndDelivered: Node, 3;
    DropFiles: Node, 5;
    Create in Retired: User, 10;
    Amend in Retired: User, 24;
    Join: User, 8;
    Report: User, 12;
    CloseReport: BackEnd, 12;
    ExpireReports: Node, 4;
    Seen: Node, 4;
    IndexNames in Retired: Node, 3;
    Link: BackEnd, 14;
    Forwarded: Node, 16;
    Restored: Node, 1;
    CollectGarbage: Node, 4;
    LinkWithMedia: BackEnd, 10;
    AttachMedia: Node, 10;
    ExpirePushToken: Node, 4;
    File: BackEnd, 40;
    EndStreaming: User, 20;
    ReportMessage: User, 12;
    PostKeepingUnread: User, 20;
    Import: BackEnd, 40;
    Bucket: Node, 16;
    IndexExpiry in Retired: Node, 3;
    Pipelined: Node, 16;
    ChangeAccess: BackEnd, 6;
    SetLimits: BackEnd, 2;
    EraseReactions: Node, 6;
    ByBackend: BackEnd, 14;
    CreateGoverned: BackEnd, 7;
    Govern: BackEnd, 14;
    EditVersion: User, 20;
    SignIn: BackEnd, 4;
    SetKind: BackEnd, 4;
    EndGuests: Node, 2;
    SetDefaultRetention: BackEnd, 1;
    FollowDefault: Node, 2;
    SetLegalHold: BackEnd, 6;
    SweepPreserved: Node, 2;
} excluded {
    // These need two stores. Their test is the model in `src/exchange/tests/model`.
    Site: BackEnd;
    FromSite: Node;
    JoinHub: BackEnd;
    FromHub: Node;
} }

impl Kind {
    /// The kinds that these issue.
    pub fn issued_by(issuers: &[Issuer]) -> Vec<Self> {
        Self::ALL.iter().copied().filter(|kind| issuers.contains(&kind.issuer())).collect()
    }
}
