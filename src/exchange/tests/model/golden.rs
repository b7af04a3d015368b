//! Golden vectors: the link's bytes before deflation. The log's commands and the store's wants have the same values.
//!
//! Sites of the previous release send and expect these bytes, so a vector never changes. A new variant does not compile without one.

use std::fmt::{Debug, Write as _};

use roost_exchange::{Answer, Ask, Call, Chunk, Download, Mode, ShownBy, wire};
use roost_storage::codec::{decode, encode};
use roost_storage::conversations::{ConversationKind, Terms};
use roost_storage::files::{Attachment, FileCopy, FileId, Holder};
use roost_storage::governance::Controls;
use roost_storage::legal_holds::{HoldSubject, Loss};
use roost_storage::members::Role;
use roost_storage::messages::Tone;
use roost_storage::model::ConversationId;
use roost_storage::relations::{Relation, RelationUpdate};
use roost_storage::retention::{DefaultRetention, Retention};
use roost_storage::sites::{
    Action, Arrival, Change, Choice, Content, Cutoff, Erasure, Fill, Gap, Header, Holding, Item,
    Lost, MemberState, MessageCopy, MessageId, MessageState, Moment, NewGroup, Outcome, Person,
    Position, Progress, Recovered, Request, Roster, Stage, Subject, Text, Trouble, Want,
};
use roost_storage::store::Mark;
use roost_storage::users::{Deletion, UserKind};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::world::user;

const GOLDEN: &str = include_str!("../golden/link.hex");
const POSITION: Position = Position { count: 7, hash: 300 };
const MOMENT: Moment = Moment { at_ms: 300, logical: 9 };
const FILE: FileId = FileId([7; 16]);
const MARK: Mark = Mark { epoch: 11, at: 12 };
const GAP: Gap = Gap {
    cutoff: Cutoff { at_ms: 300, next_number: 2 },
    messages: Some(3),
    choice: Some(Choice::Trust),
};
const MEMBER: MemberState = MemberState { role: Role::Muted, muted_ms: 300, after: 7 };

/// One `name hex` line each.
#[derive(Default)]
struct Vectors(String);

impl Vectors {
    fn add<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, name: &str, value: &T) {
        let bytes = encode(value);
        assert_eq!(decode::<T>(name, &bytes, 10_000).unwrap(), *value, "{name}");
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        writeln!(self.0, "{name} {hex}").unwrap();
    }
}

/// Adds a vector for each variant of an enum; leaving one out does not compile.
macro_rules! variants {
    ($vectors:ident, $enum:ident: $($variant:ident $(($($value:expr),*))? $({$($fields:tt)*})?),* $(,)?) => {
        let _ = |value: $enum| match value { $($enum::$variant { .. } => {})* };
        $($vectors.add(
            concat!(stringify!($enum), "::", stringify!($variant)),
            &$enum::$variant $(($($value),*))? $({$($fields)*})?,
        );)*
    };
}

fn group() -> ConversationId {
    "g-0-1".parse().unwrap()
}

fn id(seq: u64) -> MessageId {
    MessageId { place: "ship".parse().unwrap(), seq, hash: 0x0102_0304 }
}

fn text() -> Text {
    let data = [("color".into(), "red".into())].into();
    Text {
        body: "ho".into(),
        mentions: vec![user("bob")],
        mention_all: true,
        data,
        is_edited: false,
    }
}

fn file() -> FileCopy {
    let small = Attachment {
        id: FILE,
        name: "a.png".into(),
        content_type: "image/png".into(),
        size: 300,
        dimensions: Some((2, 3)),
        duration_ms: None,
        thumbnail: None,
    };
    let file = Attachment { id: FileId([8; 16]), thumbnail: Some(FILE), ..small.clone() };
    FileCopy { file, thumbnail: Some(small) }
}

fn content() -> Box<Content> {
    Box::new(Content {
        text: text(),
        content_type: Some("text/plain".into()),
        tone: Tone::Silent,
        reply_to: Some(id(5)),
        thread: Some(id(6)),
        ttl_ms: Some(300),
        files: vec![file()],
    })
}

fn header() -> Box<Header> {
    Box::new(Header {
        kind: ConversationKind::Group,
        name: Some("Deck".into()),
        picture: Some("https://a/b".into()),
        data: text().data,
        pinned: vec![id(7)],
        terms: Terms { hides_past: Some(true), ..Terms::default() },
        controls: Controls::default(),
        retention: Retention::Ttl { ttl_ms: 300 },
        new_ttl_ms: Some(8),
        restarted_after: 9,
        picture_file: Some(file()),
        banned: vec![user("bob")],
        is_held: true,
    })
}

fn call() -> Call {
    let action = Action::Nothing;
    let holding = Holding {
        first: 2,
        last: 3,
        is_new: false,
        is_orphan: true,
        withheld: Some((1, 2)),
        skipped_to: 1,
        run: 4,
        is_held: true,
    };
    let lost =
        Some(Box::new(Lost { id: id(7), text: text(), content_type: None, loss: Loss::Recalled }));
    let shown_by = ShownBy::Conversation(group());
    Call {
        mode: Mode::Wait,
        after: POSITION,
        requests: vec![Request {
            user: user("bob"),
            conversation: group(),
            at_ms: 300,
            action,
            lost,
        }],
        backlog: (2, 3),
        now_ms: 4,
        history: Some(MARK),
        cursor: Some(5),
        roster: 6,
        erasures: Some(8),
        settled: Some(MOMENT),
        asks: vec![Ask {
            want: Want::Users(None),
            holding: Some(holding),
            id: Some(id(7)),
            covered: Some((2, 300)),
        }],
        awaited: Some((FILE, 300)),
        upload: Some(Chunk::Later),
        download: Some(Download { at: (FILE, 2), max_bytes: 300, shown_by }),
        gap: Some(GAP),
    }
}

fn up(vectors: &mut Vectors) {
    vectors.add("Call", &call());
    variants! { vectors, Mode: Exchange, Wait, Replay, Stopped }
    variants! { vectors, Action:
        Nothing,
        Send { seq: 7, hash: 300, peer: Some(user("bob")), content: Some(content()) },
        Edit(id(7), text()),
        Recall(id(7)),
        React { id: id(7), reaction: "+1".into(), on: true },
        Create(Box::new(NewGroup { header: *header(), members: vec![user("bob")] })),
        Erased(id(7)),
        Change(Box::new(Change::Leave)),
        Recover(Recovered { seq: 7, hash: 300, peer: Some(user("bob")), content: Some(content()) }),
    }
    variants! { vectors, Choice: Trust, Discard }
    let update = RelationUpdate {
        blocks: Some(true),
        remark: Some("Al".into()),
        ..RelationUpdate::default()
    };
    variants! { vectors, Change:
        Add(vec![user("bob")]),
        Remove(vec![user("bob")]),
        Leave,
        Join,
        Describe { name: Some("Deck".into()), picture: Some("p".into()), picture_file: Some(file()), data: Some(text().data) },
        Pin(id(7), true),
        Profile(Some("{}".into()), Some(file())),
        Relate(user("bob"), update),
        ReportUser { user: user("bob"), reason: "why".into() },
        ReportMessage { id: id(7), reason: "why".into(), text: Some("ho".into()) },
        RemoveFile(FILE),
    }
    variants! { vectors, Subject:
        Member(group(), user("bob")), Header(group()), Profile(user("bob")), Relation(user("bob"), user("ann")),
    }
    variants! { vectors, Chunk: Bytes("ho".into()), Later, Never }
    variants! { vectors, ShownBy: Message(group(), id(7)), Conversation(group()), Profile(user("bob")) }
    variants! { vectors, Want:
        Conversations(user("bob"), Some(group())),
        Relations(user("bob"), Some(user("ann"))),
        Users(Some(user("bob"))),
        Fill(group(), Fill { to: Some(300), repairs_from: Some(7), stage: Stage::Header }),
        Message(group(), 7),
        Drop(group()),
        Past(group(), 7),
        Listed(Some(group())),
        State(Subject::Header(group()), 300),
        Read(group(), user("bob"), 300),
    }
    variants! { vectors, Stage:
        Header, Leavers(Some(user("bob")), 7), Messages(7), Members(Some(user("bob"))),
    }
}

fn down(vectors: &mut Vectors) {
    let (outcomes, items) = (vec![(7, Outcome::Adjusted)], vec![Item::Cursor(8)]);
    vectors.add(
        "Answer",
        &Answer {
            position: POSITION,
            outcomes,
            items,
            moment: Some(MOMENT),
            awaited: Some((FILE, 300)),
            download: Some(Chunk::Never),
            gap: Some(GAP),
            has_taken_all: true,
        },
    );
    variants! { vectors, Outcome: Adjusted, Refused { reason: "why".into(), keeps_text: true }, Lost }
    variants! { vectors, Arrival: InOrder, Changed, Asked }
    variants! { vectors, Trouble: Diverged, Revoked, Paused(Some(GAP.cutoff)), Outdated }
    variants! { vectors, MessageState:
        Unchanged,
        Written { sender: user("bob"), written_at_ms: 300, content: Some(content()) },
    }
}

fn items(vectors: &mut Vectors) {
    let (ann, bob) = (|| user("ann"), || user("bob"));
    let relation = || Relation { remark: Some("Al".into()), blocks: true, ..Relation::default() };
    let copy = MessageCopy { seq: 300, id: id(7), state: MessageState::Unchanged };
    let limits = Some("{}".into());
    let person = Person {
        user: bob(),
        is_suspended: true,
        signed_out_ms: Some(300),
        limits,
        kind: Some(UserKind::Bot),
        binding: Some(9),
    };
    let default_retention =
        Some(DefaultRetention { retention: Retention::Forever, members_may_change: true });
    let holds = vec![HoldSubject::User(bob())];
    let deletion = Some(Deletion { at_ms: 300, keeps_messages: true, successor: ann() });
    let progress = Progress { asked: Want::Users(None), rest: Some(Want::Users(Some(bob()))) };
    variants! { vectors, Erasure: User(bob(), deletion), File(FILE) }
    variants! { vectors, Item:
        Message(group(), copy, Arrival::Changed),
        Reactions { conversation: group(), id: id(7), users: vec![(bob(), vec!["+1".into()])], is_complete: true },
        Member(group(), bob(), Some(MEMBER)),
        Members { conversation: group(), after: Some(ann()), members: vec![(bob(), MEMBER)], is_last: true },
        Begin(group(), header()),
        Header(group(), header()),
        Skip(group(), 300),
        Offer(group(), Some(300)),
        Drop { conversation: group(), is_deleted: true },
        Unknown(group()),
        User { user: bob(), profile: Some("{}".into()), kind: Some(UserKind::Bot), picture_file: Some(Box::new(file())) },
        Relation { user: bob(), other: ann(), relation: relation() },
        Relations { user: bob(), after: Some(user("al")), relations: vec![(ann(), relation())], is_last: true },
        Roster(Roster { people: vec![person], policies: Some("{}".into()), default_retention, holds, listing: 7 }),
        Erasure(7, Erasure::File(FILE)),
        Progress(Box::new(progress)),
        Reset { cursor: 300, are_reused: true },
        Cursor(300),
        History(MARK),
        Outcome(group(), 7, Outcome::Adjusted),
        Confirm(300),
        Purge(group()),
        Contact(Some(Trouble::Paused(None))),
        ErasuresAfter(300),
        Withheld(group(), (2, 300)),
        Read(group(), bob(), 300),
        Quiet(group(), bob(), true),
        Listed { after: Some(group()), conversations: vec![(group(), *header(), 300)], is_last: true },
        Dismiss(group()),
        Fetch(FILE, Holder::Profile(bob())),
        PassOver(FILE, Holder::Profile(bob())),
        Uploaded(300),
        Discard(group(), 300),
    }
}

#[test]
fn the_link_keeps_its_bytes() {
    let mut vectors = Vectors::default();
    up(&mut vectors);
    down(&mut vectors);
    items(&mut vectors);
    // Both sides compute these, and compare them.
    vectors.add("Position::after", &POSITION.after(&user("bob"), &group(), 300));
    vectors.add("Roster::hash", &Roster::default().hash());
    // `apply` compares this with the step in the log.
    vectors.add("Item::step_after", &Item::Cursor(7).step_after(300));
    let found = concat!(env!("CARGO_TARGET_TMPDIR"), "/link.hex");
    std::fs::write(found, &vectors.0).unwrap();
    for (found, golden) in vectors.0.lines().zip(GOLDEN.lines()) {
        assert_eq!(found, golden, "bytes changed: the other side would not read them");
    }
    assert!(vectors.0 == GOLDEN, "vectors were added or removed; {found} has the new list");
}

#[test]
fn a_message_of_another_version_or_above_its_limit_is_not_read() {
    let (bytes, plain) = (wire::encode(&call()), encode(&call()).len());
    assert_eq!(bytes[0], 1);
    assert_eq!(wire::decode(&bytes, plain), Some(call()));
    assert_eq!(wire::decode::<Call>(&bytes, plain - 1), None);
    assert_eq!(wire::decode::<Call>(&bytes[..bytes.len() / 2], plain), None);
    assert_eq!(wire::decode::<Call>(&[&[2], &bytes[1..]].concat(), plain), None);
}

#[test]
fn an_unknown_item_is_never_skipped() {
    let answer =
        |item: u8| wire::encode(&(POSITION, 0_u8, vec![(item, 7_u8)], None::<Moment>, [0_u8; 4]));
    assert_eq!(wire::decode::<Answer>(&answer(17), 99).unwrap().items, [Item::Cursor(7)]);
    assert_eq!(wire::decode::<Answer>(&answer(200), 99), None);
}
