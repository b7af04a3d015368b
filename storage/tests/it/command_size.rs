//! What a node holds of a command that waits is bounded by the size that the command says it has.

use bytes::Bytes;
use roost_storage::codec::encode;
use roost_storage::command::{
    Actor, Attempt, Command, Condition, Description, Relating, Revision, Target, Wanted,
};
use roost_storage::feed::{Answer, WebhookSettings};
use roost_storage::model::{
    ClientId, ConversationId, ConversationKind, Extras, Retention, Terms, Tone, UserId, WebhookId,
};
use roost_storage::note::About;

#[test]
fn a_command_says_how_long_it_is() {
    let user = || UserId::new("alice").unwrap();
    let client_id = || ClientId::new("c-1").unwrap();
    let conversation = || ConversationId::direct(&user(), &UserId::new("bob").unwrap());
    let target = || Target::Conversation(conversation());
    let body = || Bytes::from(vec![b'x'; 60_000]);
    let members = || (0..1_000).map(|n| UserId::new(format!("user-{n}")).unwrap()).collect();
    let attempt = Attempt(u64::MAX);
    let (content_type, ttl_ms) = (None, Some(u64::MAX));
    let post = |wanted| Command::Post {
        user: user(),
        client_id: client_id(),
        attempt,
        asked: Some([0xee; 16]),
        wanted,
    };
    let long = [
        Command::Send {
            sender: user(),
            target: target(),
            client_id: client_id(),
            attempt,
            body: body(),
            content_type: content_type.clone(),
            ttl_ms,
        },
        Command::Revise {
            user: user(),
            conversation: conversation(),
            seq: u64::MAX,
            client_id: client_id(),
            attempt,
            revision: Revision::Edit { body: body() },
        },
        Command::CreateConversation {
            owner: user(),
            kind: ConversationKind::Group,
            members: members(),
            name: None,
            retention: Retention::Forever,
            client_id: client_id(),
            attempt,
        },
        Command::AddMembers {
            actor: Actor::Admin,
            conversation: conversation(),
            members: members(),
        },
        Command::RemoveMembers {
            actor: Actor::Admin,
            conversation: conversation(),
            members: members(),
        },
        Command::SetWebhook {
            id: WebhookId::new("shop").unwrap(),
            settings: WebhookSettings {
                user: None,
                url: "x".repeat(2_000),
                secrets: vec!["x".repeat(50); 2],
                kinds: vec!["x".repeat(12); 100],
                paused: Some("x".repeat(500)),
            },
            after: None,
        },
        Command::Deliver {
            id: WebhookId::new("shop").unwrap(),
            taken: u64::MAX,
            next: u64::MAX,
            answers: vec![
                Answer {
                    target: target(),
                    client_id: client_id(),
                    body: body(),
                    content_type,
                    ttl_ms
                };
                16
            ],
        },
        Command::Describe {
            actor: Actor::Admin,
            conversation: conversation(),
            version: Some(u64::MAX),
            wanted: Description {
                name: Some("x".repeat(250).into()),
                picture: Some("x".repeat(1_000).into()),
                data: Some([("x".repeat(50).into(), "x".repeat(1_900).into())].into()),
                terms: Terms::default(),
            },
        },
        Command::Relate {
            user: user(),
            other: user(),
            wanted: Relating {
                contact: Some(true),
                text: Some("x".repeat(1_000).into()),
                remark: Some("x".repeat(250).into()),
                blocks: None,
            },
        },
        Command::Note { about: About::User(user()), value: Some(body()) },
        Command::Note { about: About::User(user()), value: Some(body()) }
            .only_if(Condition::Note { about: About::User(user()), value: Some(body()) }),
        post(Wanted::Message {
            target: target(),
            body: body(),
            content_type: None,
            ttl_ms,
            extras: Extras {
                reply_to: Some(u64::MAX),
                mentions: members(),
                data: [("x".repeat(50).into(), "x".repeat(2_000).into())].into(),
                tone: Tone::Silent,
            },
        }),
        post(Wanted::Edit { conversation: conversation(), seq: u64::MAX, body: body() }),
    ];
    for command in long {
        let (says, is) = (command.encoded_about(), encode(&command).len());
        assert!(
            (is..2 * is).contains(&says),
            "{says} for {is} bytes of {:.40}",
            format!("{command:?}")
        );
    }
}
