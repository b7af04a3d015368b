//! Sample values for the golden vectors.

use bytes::Bytes;
use roost_storage::bots::Answer;
use roost_storage::conversations::{ConversationKind, Terms, Who};
use roost_storage::messages::Target;
use roost_storage::model::{ClientId, ConversationId, DeviceId, ShardId, UserId, WebhookId};
use roost_storage::webhooks::WebhookSettings;

pub(crate) fn user(name: &str) -> UserId {
    UserId::new(name).unwrap()
}

pub(crate) fn terms() -> Terms {
    let admins = Some(Who::Admins);
    Terms { write: admins, add: None, change: admins, hides_past: Some(true), is_open: None }
}

pub(crate) fn group() -> ConversationId {
    ConversationId::assigned(ConversationKind::Group, ShardId(1), 255)
}

pub(crate) fn device() -> DeviceId {
    DeviceId::new("phone").unwrap()
}

pub(crate) fn client_id() -> ClientId {
    ClientId::new("c-1").unwrap()
}

pub(crate) fn webhook() -> WebhookId {
    WebhookId::new("shop").unwrap()
}

pub(crate) fn settings() -> WebhookSettings {
    WebhookSettings {
        user: Some(user("bot")),
        url: "https://a/b".to_owned(),
        secrets: vec!["whsec_AA==".to_owned()],
        kinds: vec!["message".to_owned()],
        paused: Some("why".to_owned()),
    }
}

pub(crate) fn answer() -> Answer {
    Answer {
        target: Target::User(user("bob")),
        client_id: client_id(),
        body: Bytes::from_static(b"ho"),
        content_type: Some("text/plain".into()),
        ttl_ms: Some(60_000),
    }
}

pub(crate) fn members() -> Vec<UserId> {
    vec![user("bob"), user("zoë")]
}
