//! Golden vectors for version 10 and later.

use bytes::Bytes;
use roost_storage::command::{Actor, Attempt, Command, Retired};
use roost_storage::conversations::{ConversationKind, Creation, Details, Terms};
use roost_storage::files::Files;
use roost_storage::messages::{
    Amendment, Extras, Message, PostRequest, Progress, Replies, StreamingEnd, Target, Tone,
};
use roost_storage::reports::{MessageReport, Report, Reported};
use roost_storage::retention::Retention;
use roost_storage::users::UserChange;
use roost_storage::wechat::{Link, Linking, Relayed};

use super::{Vectors, files};
use crate::samples::{client_id, group, members, terms, user};

const AT_MS: u64 = 1_760_000_000_000;

pub(super) fn create() -> Command {
    let details = Details {
        key: Some("order-17".into()),
        picture: Some("https://a/b".into()),
        data: [("color".into(), "red".into())].into(),
        terms: Terms { is_open: Some(true), ..terms() },
    };
    Command::Retired(Retired::Create(Box::new(Creation {
        owner: user("alice"),
        kind: ConversationKind::Channel,
        members: members(),
        name: Some("Order".to_owned()),
        retention: Retention::Ttl { ttl_ms: 60_000 },
        client_id: client_id(),
        attempt: Attempt(300),
        by_back_end: true,
        details,
    })))
}

pub(super) fn amend() -> Command {
    Command::Retired(Retired::Amend(Box::new(Amendment {
        actor: Actor::User(user("alice")),
        conversation: group(),
        seq: 7,
        client_id: client_id(),
        attempt: Attempt(300),
        asked: Some([0xee; 16]),
        body: Some(Bytes::from_static(b"ho")),
        data: Some([("color".into(), "red".into())].into()),
        interrupts: true,
    })))
}

pub(super) fn report() -> Command {
    let subject = Reported::Message(group(), 300);
    Command::Report { reporter: user("bob"), subject, reason: "spam".into() }
}

pub(super) fn records(vectors: &mut Vectors) {
    variants!(
        vectors,
        Reported { User: Reported::User(user("bob")), Message: Reported::Message(group(), 300) }
    );
    variants!(
        vectors,
        Tone {
            Normal: Tone::Normal,
            Silent: Tone::Silent,
            System: Tone::System,
            Notice: Tone::Notice
        }
    );
    variants!(
        vectors,
        UserChange {
            Appeared: UserChange::Appeared,
            Devices: UserChange::Devices,
            Profile: UserChange::Profile
        }
    );
    variants!(
        vectors,
        Progress {
            Whole: Progress::Whole,
            Streaming: Progress::Streaming,
            Finished: Progress::Finished { at_ms: AT_MS },
            Interrupted: Progress::Interrupted { at_ms: AT_MS },
        }
    );
    let (plain, files) = (Extras::default, Files::Attached(vec![files::upload().file]));
    for (name, extras) in [
        ("of a notice", Extras { tone: Tone::Notice, ..plain() }),
        ("of a reply with a file", Extras { thread: Some(300), files, ..plain() }),
        ("with replies", Extras { replies: Replies { count: 2, last: 300 }, ..plain() }),
        ("while streaming", Extras { progress: Progress::Streaming, ..plain() }),
    ] {
        vectors.add(&format!("Extras {name}"), &extras);
    }
    vectors.add("Terms that are open", &Terms { is_open: Some(true), ..terms() });
    vectors.add("Terms that are closed", &Terms { is_open: Some(false), ..Terms::default() });
    let report = Report {
        id: 300,
        at_ms: AT_MS,
        reporter: user("bob"),
        user: user("alice"),
        reason: "spam".into(),
        message: None,
    };
    vectors.add("Report of a user", &report);
    let message = Message {
        seq: 7,
        sender: user("alice"),
        at_ms: AT_MS,
        body: Bytes::from_static(b"hi"),
        content_type: None,
        client_id: client_id(),
        expires_at_ms: None,
        changed: None,
        more: None,
    };
    vectors.add("Report of a message", &Report { message: Some((group(), message)), ..report });
}

/// The command of version 11.
pub(super) fn link() -> Command {
    let message = Relayed {
        sender: user("bob"),
        recipient: user("alice"),
        client_id: client_id(),
        attempt: Attempt(300),
        body: Bytes::from_static(b"ho"),
        content_type: Some("text/plain".into()),
        extras: Extras { tone: Tone::Silent, ..Extras::default() },
    };
    Command::Link(Box::new(Linking {
        device: "wx-shop-o1".parse().unwrap(),
        expected: Some(Link::default()),
        link: Some(Link { user: Some(user("bob")), state: Bytes::from_static(b"{}") }),
        cursor: 300,
        message: Some(message),
    }))
}

pub(super) fn link_with_media() -> Command {
    let device = "d".parse().unwrap();
    let linking = Linking { device, expected: None, link: None, cursor: 7, message: None };
    Command::LinkWithMedia { linking: Box::new(linking), source: "ho".to_owned() }
}

pub(super) fn attach_media() -> Command {
    let file = Some(roost_storage::files::FileId(Default::default()));
    Command::AttachMedia { conversation: "g".parse().unwrap(), seq: 300, file }
}

pub(super) fn expire_push_token() -> Command {
    Command::ExpirePushToken { user: user("bob"), device: "d".parse().unwrap(), at_ms: 300 }
}

pub(super) fn end_streaming() -> Command {
    let Command::Retired(Retired::Amend(edit)) = amend() else { unreachable!("an edit") };
    let mut end = StreamingEnd::new(*edit);
    (end.so_far, end.is_final) = (Some("hi".into()), true);
    Command::EndStreaming(Box::new(end))
}

pub(super) fn report_message() -> Command {
    let mut report = MessageReport::new(user("bob"), group(), 300, "spam".into());
    (report.so_far, report.sender) = (Some("hi".into()), Some(user("alice")));
    report.text = Some("ho".into());
    Command::ReportMessage(Box::new(report))
}

pub(super) fn post_keeping_unread() -> Command {
    let payload = PostRequest::Edit { conversation: group(), seq: 7, body: "ho".into() };
    let (client_id, attempt) = (client_id(), Attempt(300));
    Command::PostKeepingUnread { user: user("bob"), client_id, attempt, asked: None, payload }
}

pub(super) fn send() -> Command {
    Command::Send {
        sender: user("alice"),
        target: Target::Conversation(group()),
        client_id: client_id(),
        attempt: Attempt(0x0102_0304_0506_0708),
        body: Bytes::from_static(b"hi \xff"),
        content_type: Some("text/plain".into()),
        ttl_ms: Some(60_000),
    }
}
