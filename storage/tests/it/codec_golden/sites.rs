//! The golden vectors of hubs and sites. What also travels on their link has its vectors in `src/exchange/tests`.

use roost_storage::command::Command;
use roost_storage::files::FileId;
use roost_storage::messages::Extras;
use roost_storage::model::SiteId;
use roost_storage::sites::{
    Action, Choice, Contact, Cutoff, Gap, Item, Link, MessageId, Moment, Origin, Outcome, Place,
    Position, Refused, RefusedAction, Relayed, Request, Site, SiteChange, SiteState, Trouble,
};
use roost_storage::store::Mark;

use super::{Vectors, group, members, user};

const POSITION: Position = Position { count: 7, hash: 300 };
const MOMENT: Moment = Moment { at_ms: 300, logical: 9 };
const GAP: Gap = Gap {
    cutoff: Cutoff { at_ms: 300, next_number: 2 },
    messages: Some(3),
    choice: Some(Choice::Trust),
};
const CONTACT: Contact = Contact {
    at_ms: 300,
    cursor: 2,
    roster: 3,
    erasures: 4,
    backlog: (5, 6),
    skew_ms: -7,
    version: 8,
    is_settled: true,
    stopped_at_ms: Some(9),
};

fn ship() -> SiteId {
    "ship".parse().unwrap()
}

fn message() -> MessageId {
    MessageId { place: ship(), seq: 7, hash: 0x0102_0304 }
}

pub(super) fn change() -> Command {
    Command::Site { site: ship(), change: Box::new(SiteChange::Revoke) }
}

pub(super) fn relayed() -> Command {
    let action = Action::Recall(message());
    let request =
        Request { user: user("bob"), conversation: group(), at_ms: 300, action, lost: None };
    let verdict = Some(Outcome::Adjusted);
    let relayed = Relayed { site: ship(), key: [2; 32], after: POSITION, request, verdict };
    Command::FromSite(Box::new(relayed))
}

pub(super) fn join() -> Command {
    Command::JoinHub(Box::new(Link {
        name: ship(),
        url: "https://a/b".into(),
        key: [2; 32],
        warn_after_ms: 300,
        step: 3,
        trimmed: Position { count: 4, hash: 5 },
        confirmed: POSITION,
        written: Position { count: 8, hash: 9 },
        replays_to: 10,
        history: Some(Mark { epoch: 11, at: 12 }),
        cursor: Some(13),
        roster: 14,
        erasures: Some(15),
        contact_ms: 16,
        trouble: Some(Trouble::Paused(None)),
        skipped: 17,
    }))
}

pub(super) fn item() -> Command {
    Command::FromHub { step: 7, item: Box::new(Item::Cursor(300)) }
}

pub(super) fn values(vectors: &mut Vectors) {
    let (invitation, key) = ([1; 32], [2; 32]);
    variants!(vectors, Place { Alone: Place::Alone, Hub: Place::Hub, Site: Place::Site(ship()) });
    variants!(
        vectors,
        SiteChange {
            Invite: SiteChange::Invite { invitation, expires_ms: 300, warn_after_ms: 7 },
            Join: SiteChange::Join { invitation, key, position: Some(POSITION) },
            Add: SiteChange::Add(members()),
            Remove: SiteChange::Remove(members()),
            Resume: SiteChange::Resume(Some(Choice::Discard)),
            Revoke: SiteChange::Revoke,
            Contact: SiteChange::Contact { key, contact: CONTACT, settled: Some(MOMENT) },
            Forget: SiteChange::Forget,
            Lacks: SiteChange::Lacks(FileId([7; 16])),
            Count: SiteChange::Count { key, told: GAP },
        }
    );
    variants!(
        vectors,
        SiteState {
            Invited: SiteState::Invited,
            Joined: SiteState::Joined,
            Paused: SiteState::Paused,
            Revoked: SiteState::Revoked,
        }
    );
    variants!(
        vectors,
        RefusedAction {
            Send: RefusedAction::Send,
            Edit: RefusedAction::Edit,
            Recall: RefusedAction::Recall,
            React: RefusedAction::React,
            Create: RefusedAction::Create,
            Add: RefusedAction::Add,
            Remove: RefusedAction::Remove,
            Leave: RefusedAction::Leave,
            Join: RefusedAction::Join,
            Describe: RefusedAction::Describe,
            Pin: RefusedAction::Pin,
            Profile: RefusedAction::Profile,
            Relate: RefusedAction::Relate,
            Report: RefusedAction::Report,
            RemoveFile: RefusedAction::RemoveFile,
        }
    );
    let site = Site {
        state: SiteState::Joined,
        invitation: Some((invitation, 300)),
        key: Some(key),
        position: POSITION,
        written_ms: 2,
        replays_to_ms: 3,
        lost_since_ms: Some(4),
        settled: MOMENT,
        contact: CONTACT,
        refused: 5,
        warn_after_ms: 6,
        gap: Some(GAP),
    };
    vectors.add("Site", &site);
    let refused = Refused {
        user: user("bob"),
        conversation: group(),
        action: RefusedAction::Edit,
        written_at_ms: 7,
        refused_at_ms: 300,
        reason: "why".into(),
        text: Some("ho".into()),
        seq: 9,
    };
    vectors.add("Refused", &refused);
    let origin = Some(Box::new(Origin { id: message(), written_at_ms: 300, is_refused: true }));
    vectors.add("Extras::origin", &Extras { thread: Some(7), origin, ..Extras::default() });
}
