//! The golden vectors of channels, guests and legal holds.

use roost_storage::command::Command;
use roost_storage::governance::{Allowed, Controls, Permission, Switch};
use roost_storage::imports::{Import, Restriction, Source};
use roost_storage::legal_holds::{HoldSubject, LegalHold, Loss};
use roost_storage::messages::{Extras, Mentioned};
use roost_storage::retention::{DefaultRetention, Retention};
use roost_storage::users::{Access, UserKind};

use super::{Vectors, governance, group, user};

pub(super) const GUEST: UserKind = UserKind::Guest { until_ms: Some(300) };

pub(super) fn default_retention() -> Command {
    Command::SetDefaultRetention(DefaultRetention {
        retention: Retention::Ttl { ttl_ms: 300 },
        members_may_change: true,
    })
}

pub(super) fn hold() -> Command {
    Command::SetLegalHold { subject: HoldSubject::User(user("bob")), note: Some("case".into()) }
}

pub(super) fn values(vectors: &mut Vectors) {
    variants!(vectors, UserKind { Guest: GUEST, Bot: UserKind::Bot });
    variants!(
        vectors,
        HoldSubject {
            Conversation: HoldSubject::Conversation(group()),
            User: HoldSubject::User(user("bob"))
        }
    );
    variants!(
        vectors,
        Loss {
            Edited: Loss::Edited,
            Recalled: Loss::Recalled,
            Expired: Loss::Expired,
            Released: Loss::Released,
            UserDeleted: Loss::UserDeleted
        }
    );
    vectors.add("LegalHold", &LegalHold { since_ms: 300, note: "case".into() });
    vectors.add(
        "Access::kind",
        &Access { device_signed_out_ms: Some(7), kind: Some(GUEST), ..Access::default() },
    );
    vectors.add(
        "Extras::alerts",
        &Extras {
            thread: Some(7),
            mention_all: true,
            alerts: vec![user("bob")],
            ..Extras::default()
        },
    );
    let mut controls = Controls::default();
    controls.set(Permission::MentionAll, Some(Allowed::Admins));
    controls.set_switch(Switch::Listed, Some(true));
    controls.set_switch(Switch::QuietThreads, Some(false));
    vectors.add("Controls::switches", &controls);
    let Command::EditVersion(mut edit) = governance::edit() else { unreachable!("an edit") };
    edit.mentioned = Some(Mentioned { users: vec![user("bob")], all: true });
    vectors.add("VersionedEdit::mentioned", &edit);
    vectors.add(
        "Import::Hold",
        &Import::Hold { source: Source::Group("k".into()), note: "case".into() },
    );
    for (name, restriction) in
        [("Kind", Restriction::Kind(GUEST)), ("UserHold", Restriction::Hold("case".into()))]
    {
        vectors
            .add(&format!("Import::{name}"), &Import::Restrict { user: user("bob"), restriction });
    }
}
