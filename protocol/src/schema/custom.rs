//! Schemas of the types that have serializers of their own. Tests check them against the golden vectors.

#![expect(dead_code, reason = "some types exist only for their schemas")]

use serde_json::{Value, json};
use utoipa::ToSchema;
use utoipa::openapi::Ref;
use utoipa::openapi::schema::{AnyOfBuilder, ObjectBuilder, OneOfBuilder, Schema, Type};

use super::{Base64, ClientId, ContentType, Data, Id, Mentions, Seq, Text};
use crate::item::WireItem;
use crate::message::WireMessage;
use crate::reply::OnlineDevice;
use crate::request::{Edit, Profile, SendMessage};
use crate::{
    ErrorCode, FileRef, Item, Message, Post, Recalled, Retention, Terms, WholeTerms, impl_schema,
};

impl_schema!(Item as WireItem);
impl_schema!(Message as WireMessage);
impl_schema!(SendMessage as WireSend);
impl_schema!(Post as WireSend);
impl_schema!(Edit as WireEdit);
// `complete` adds the field that they differ in.
impl_schema!(WholeTerms as Terms);

/// Sends a message into a `conversation`, or `to` a user.
#[derive(ToSchema)]
struct WireSend {
    /// An idempotency key: the same in each retry of this request.
    client_id: ClientId,
    #[schema(nullable = false)]
    conversation: Option<Id>,
    #[schema(nullable = false)]
    to: Option<Id>,
    #[schema(nullable = false)]
    body: Option<Text>,
    #[schema(nullable = false)]
    body_base64: Option<Base64>,
    #[schema(nullable = false)]
    content_type: Option<ContentType>,
    /// How long the message is shown, in milliseconds.
    #[schema(nullable = false, minimum = 1)]
    ttl_ms: Option<u64>,
    /// The message of the same conversation that this one replies to.
    #[schema(nullable = false)]
    reply_to: Option<Seq>,
    /// The users that it mentions.
    #[schema(nullable = false)]
    mentions: Option<Mentions>,
    /// The application's own data.
    #[schema(nullable = false)]
    data: Option<Data>,
    /// Whether it neither counts as unread nor causes a notification.
    #[schema(nullable = false)]
    silent: Option<bool>,
    /// Its files. With any, the body may be left out.
    #[schema(nullable = false, max_items = 10)]
    files: Option<Vec<FileRef>>,
    /// The first message of the thread that it is a reply in.
    #[schema(nullable = false)]
    thread: Option<Seq>,
    /// Whether its text follows by `append`, until an `edit` brings all of it. The body may then be left out.
    #[schema(nullable = false)]
    streaming: Option<bool>,
}

/// Replaces the body of a message, its data, or both.
#[derive(ToSchema)]
struct WireEdit {
    conversation: Id,
    /// The message's sequence in the conversation.
    seq: Seq,
    /// An idempotency key: the same in each retry of this request.
    client_id: ClientId,
    #[schema(nullable = false)]
    body: Option<Text>,
    #[schema(nullable = false)]
    body_base64: Option<Base64>,
    /// The application's own data, which is replaced as a whole. With it, the body may be left out.
    #[schema(nullable = false)]
    data: Option<Data>,
    /// Ends a streaming message as incomplete. With it, the body may be left out.
    #[schema(nullable = false)]
    interrupted: Option<bool>,
}

pub(crate) fn one_of<'a>(words: impl IntoIterator<Item = &'a str>) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(words))
}

impl_schema!(
    ErrorCode,
    "ErrorCode",
    one_of(
        ErrorCode::ALL.iter().filter(|code| **code != ErrorCode::Other).map(|code| code.as_str())
    )
);

impl_schema!(
    Retention,
    "Retention",
    OneOfBuilder::new()
        .description(Some(
            "`until_delivered`: until all devices of all members have acknowledged a message, 30 days at most; a member \
             without devices has acknowledged nothing. Not in conversations of more than 5,000 members."
        ))
        .item(one_of(["forever", "until_delivered"]))
        .item(
            ObjectBuilder::new()
                .property("ttl_ms", super::values::positive())
                .required("ttl_ms")
        )
);

/// An item's `kind`.
pub(crate) struct ItemKind;

impl_schema!(
    ItemKind,
    "ItemKind",
    one_of([
        "message",
        "edit",
        "recall",
        "read",
        "member",
        "reaction",
        "conversation",
        "relation",
        "expired"
    ])
);

/// An item's `message`: a [`Message`], or what is left of a recalled one.
#[derive(Debug)]
#[non_exhaustive]
pub struct ItemMessage;

impl utoipa::PartialSchema for ItemMessage {
    fn schema() -> super::Schema {
        let kinds = [Message::name(), Recalled::name()].map(Ref::from_schema_name);
        Schema::AnyOf(kinds.into_iter().fold(AnyOfBuilder::new(), AnyOfBuilder::item).build())
            .into()
    }
}

impl ToSchema for ItemMessage {
    fn name() -> std::borrow::Cow<'static, str> {
        format!("{}ItemMessage", super::INLINE).into()
    }

    fn schemas(found: &mut super::Found) {
        super::add::<Message>(found);
        super::add::<Recalled>(found);
    }
}

pub(crate) fn item_example() -> Value {
    json!({
        "seq": 7, "kind": "message", "conversation": "g-0-1",
        "message": { "seq": 3, "sender": "alice", "at_ms": 1_760_000_000_000_u64, "body": "Hello", "client_id": "8d01" },
    })
}

/// The response to `profiles`.
pub(crate) struct Profiles;

impl_schema!(
    Profiles,
    "Profiles",
    ObjectBuilder::new()
        .description(Some("Profiles by user. Users without one are left out."))
        .additional_properties(Some(super::Schema::from(Ref::from_schema_name(Profile::name())))),
    refers to Profile
);

/// The response to `presence`.
pub(crate) struct Presence;

impl_schema!(
    Presence,
    "Presence",
    ObjectBuilder::new()
        .description(Some("The connected devices of each user."))
        .additional_properties(Some(super::Schema::from(
            Ref::from_schema_name(OnlineDevice::name()).to_array_builder()
        ))),
    refers to OnlineDevice
);
