//! Sample commands with controls, labels and versions, for their golden vectors.

use roost_storage::command::{Actor, Command, Retired};
use roost_storage::governance::{Allowed, Governance, Permission};
use roost_storage::imports::{Details, Import, Position, Source, Step};
use roost_storage::messages::VersionedEdit;

use super::application;
use crate::samples::{client_id, group, user};

fn governance() -> Box<Governance> {
    let mut it = Box::<Governance>::default();
    it.controls.set(Permission::Leave, Some(Allowed::Backend));
    it.controls.set(Permission::Pin, Some(Allowed::Members));
    it.controls.set(Permission::Delete, Some(Allowed::Admins));
    (it.controls.slow_ms, it.controls.managed) = (Some(300), Some(true));
    (it.label, it.labels) = (Some("l".into()), [(user("bob"), "m".into())].into());
    it
}

pub(super) fn create() -> Command {
    let Command::Retired(Retired::Create(creation)) = application::create() else {
        unreachable!("a creation")
    };
    Command::CreateGoverned { creation, governance: governance() }
}

pub(super) fn govern() -> Command {
    Command::Govern {
        actor: Actor::Admin,
        conversation: group(),
        version: Some(3),
        update: Box::default(),
        governance: governance(),
    }
}

pub(super) fn edit() -> Command {
    let Command::EndStreaming(end) = application::end_streaming() else { unreachable!("an end") };
    let mut it = VersionedEdit::new(*end);
    (it.version, it.follows, it.restarts) = (Some(300), Some(client_id()), true);
    Command::EditVersion(Box::new(it))
}

pub(super) fn import() -> Import {
    Import::ContinueGoverned {
        source: Source::KeyedDirect("k".into(), [user("alice"), user("bob")]),
        at: Position::new(1, 2),
        step: Step::Members { members: Vec::new(), is_last: true },
        details: Details::default(),
        governance: *governance(),
    }
}
