//! Tests of the limits that requests are checked against.

use roost_protocol::{ConversationKind, ErrorCode};

use super::*;

fn alice() -> UserId {
    UserId::new("alice").unwrap()
}

fn message(body: Vec<u8>, ttl_ms: Option<u64>) -> SendMessage {
    SendMessage {
        target: WireTarget::User("bob".into()),
        client_id: "1".into(),
        body: body.into(),
        content_type: None,
        ttl_ms,
    }
}

fn group(retention: Option<roost_protocol::Retention>) -> CreateConversation {
    CreateConversation {
        kind: ConversationKind::Group,
        members: vec!["bob".into()],
        name: None,
        retention,
        client_id: "1".into(),
    }
}

#[test]
fn a_body_has_a_limit() {
    let send = |len| send(alice(), message(vec![b'x'; len], None), Attempt(1));
    assert!(send(MAX_BODY_BYTES).is_ok());
    assert_eq!(send(MAX_BODY_BYTES + 1).unwrap_err().code, ErrorCode::TooLarge);
}

#[test]
fn a_lifetime_is_neither_nothing_nor_for_ever() {
    for ttl_ms in [0, MAX_TTL_MS + 1, u64::MAX] {
        let refused = send(alice(), message(Vec::new(), Some(ttl_ms)), Attempt(1));
        assert_eq!(refused.unwrap_err().code, ErrorCode::BadRequest);
        let retention = Some(roost_protocol::Retention::Ttl { ttl_ms });
        let refused = create(alice(), group(retention), Attempt(1));
        assert_eq!(refused.unwrap_err().code, ErrorCode::BadRequest);
    }
    assert!(send(alice(), message(Vec::new(), Some(MAX_TTL_MS)), Attempt(1)).is_ok());
}

#[test]
fn until_delivered_has_an_end() {
    let retention = Some(protocol::Retention::UntilDelivered);
    let command = create(alice(), group(retention), Attempt(1)).unwrap();
    let Command::CreateConversation { retention, .. } = command else { panic!("{command:?}") };
    assert_eq!(retention, Retention::UntilDelivered { ttl_ms: 30 * 24 * 60 * 60 * 1_000 });
}
