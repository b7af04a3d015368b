//! Golden encoding vectors for import commands and records.

use roost_storage::files::FileId;
use roost_storage::imports::*;
use roost_storage::members::Role;
use roost_storage::retention::Retention;

use super::Vectors;
use crate::samples::{client_id, group, terms, user};

fn steps() -> [(&'static str, Step); 3] {
    let mut message = ImportedMessage::new(user("alice"), client_id(), 300, "hi".into());
    (message.content_type, message.ttl_ms, message.edited_at_ms) =
        (Some("t".into()), Some(7), Some(301));
    (message.extras.thread, message.reactions) =
        (Some(1), vec![("+".into(), [user("bob")].into())]);
    let mut it = ImportedMember::new(user("bob"), 300);
    (it.role, it.joined_after, it.read, it.cleared_to) = (Role::Admin, 2, 4, 3);
    (it.own, it.mentions, it.muted_until_ms) = ([5].into(), [6].into(), 7);
    let mut other = it.clone();
    (it.is_quiet, it.mentions_only, other.is_quiet, other.is_pinned) = (true, true, true, true);
    let mut description = Description::default();
    (description.created_at_ms, description.name) = (300, Some("n".into()));
    (description.picture, description.data) = (Some("p".into()), [("k".into(), "v".into())].into());
    (description.terms, description.retention) = (terms(), Retention::Ttl { ttl_ms: 9 });
    (description.pinned, description.banned) = (vec![2], [user("eve")].into());
    [
        ("Messages", Step::Messages { messages: vec![message], hash: 1 << 100 }),
        ("Open", Step::Open { description, members: vec![it], is_last: false }),
        ("Members", Step::Members { members: vec![other], is_last: true }),
    ]
}

pub(super) fn imports(vectors: &mut Vectors) {
    let (profile, picture) = (Some("{}".into()), Some(FileId([7; 16])));
    vectors.add("Import::User", &Import::User { user: user("bob"), profile, picture });
    for (name, relation) in [
        ("Contact", ImportedRelation::Contact),
        ("Request", ImportedRelation::Request("hi".into())),
        ("Remark", ImportedRelation::Remark("Al".into())),
        ("Block", ImportedRelation::Block),
    ] {
        let import = Import::Relation { user: user("bob"), other: user("alice"), relation };
        vectors.add(&format!("Import::Relation::{name}"), &import);
    }
    vectors
        .add("Import::Begin::Direct", &Import::Begin(Source::Direct([user("bob"), user("alice")])));
    vectors.add("Import::Begin::Channel", &Import::Begin(Source::Channel("k".into())));
    let at = Position::new(300, u128::MAX);
    for (name, step) in steps() {
        let import = Import::Continue { source: Source::Group("k".into()), at, step };
        vectors.add(&format!("Import::Continue::{name}"), &import);
    }
    let mut details = Details::default();
    (details.outline, details.stopped, details.unread) = (1, [2].into(), [user("a")].into());
    details.former.push(FormerMember::new(user("b"), 3, 4));
    let (source, step) =
        (Source::Group("k".into()), Step::Members { members: Vec::new(), is_last: true });
    let restrict = |restriction| Import::Restrict { user: user("a"), restriction };
    for (name, import) in [
        (
            "ContinueWith",
            Import::ContinueWith { source: source.clone(), at: Position::new(5, 6), step, details },
        ),
        ("Discard", Import::Discard("g".parse().unwrap())),
        ("DiscardIf", Import::DiscardIf { id: "g".parse().unwrap(), id_counter: 7 }),
        ("Adopt", Import::Adopt(source.clone())),
        ("AdoptUnchanged", Import::AdoptUnchanged { source, restrictions: 7 }),
        (
            "ReplaceProfile",
            Import::ReplaceProfile { user: user("a"), profile: Some("{}".into()), picture: None },
        ),
        ("Suspension", restrict(Restriction::Suspension)),
        ("SignOut", restrict(Restriction::SignOut { device: "d".parse().ok(), at_ms: 7 })),
        ("FileQuota", restrict(Restriction::FileQuota(7))),
        ("Deletion", restrict(Restriction::Deletion { at_ms: 7 })),
        ("StandIn", restrict(Restriction::StandIn { at_ms: 7 })),
        ("Binding", restrict(Restriction::Binding(7))),
    ] {
        vectors.add(&format!("Import::{name}"), &import);
    }
    let mut opened = Opened::default();
    (opened.outline, opened.is_changed) = (7, true);
    vectors.add("Import::Opened", &opened);
    for stage in [Stage::Held, Stage::Opening, Stage::Done] {
        let mut it = ImportRecord::default();
        (it.stage, it.position, it.base, it.newest_ms, it.began_ms, it.changed_ms) =
            (stage, at, 3, 4, 5, 6);
        vectors.add(&format!("ImportRecord::{stage:?}"), &it);
    }
}

pub(super) fn cancel() -> Box<Import> {
    Box::new(Import::Cancel(group()))
}
