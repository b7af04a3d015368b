//! Building blocks of OpenAPI schemas, and constrained values.
//!
//! utoipa's attributes take only literals, so these types carry the limits' constants.

use utoipa::ToSchema;
use utoipa::openapi::extensions::Extensions;
use utoipa::openapi::schema::{ArrayBuilder, KnownFormat, ObjectBuilder, SchemaFormat, Type};
use utoipa::openapi::{Ref, RefOr};

use crate::wire::limits::{
    DEFAULT_PAGE, DEFAULT_SEARCH_HITS, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES,
    MAX_CONVERSATION_KEY_BYTES, MAX_DATA_BYTES, MAX_GREETING_BYTES, MAX_ID_BYTES, MAX_LABEL_BYTES,
    MAX_MARK_BYTES, MAX_MENTIONS, MAX_NAME_BYTES, MAX_PAGE, MAX_PICTURE_BYTES, MAX_PROFILES,
    MAX_PUSH_TOKEN_BYTES, MAX_REACTION_BYTES, MAX_REASON_BYTES, MAX_SEARCH_BYTES,
    MAX_SEARCH_CURSOR_BYTES, MAX_SEARCH_HITS, MAX_SIGNAL_BYTES, MAX_SOURCES_BYTES,
    MAX_USERS_PER_REQUEST,
};

/// The name prefix of schemas that the OpenAPI document inlines instead of referencing.
pub const INLINE: &str = "inline.";

/// The ID of a user, device, conversation or webhook.
#[derive(Debug)]
#[non_exhaustive]
pub struct Id;

crate::impl_schema!(
    Id,
    "Id",
    text(MAX_ID_BYTES)
        .min_length(Some(1))
        .description(Some(format!("1 to {MAX_ID_BYTES} bytes of UTF-8")))
);

macro_rules! values {
    ($($(#[$doc:meta])* $name:ident = $schema:expr;)*) => {
        $(
            $(#[$doc])*
            #[derive(Debug)]
            #[non_exhaustive]
            pub struct $name;

            crate::impl_schema!($name, format!("{INLINE}{}", stringify!($name)), $schema);
        )*

        /// Adds them all: utoipa does not collect what query parameters refer to.
        pub(crate) fn add_all(found: &mut Found) {
            add::<Id>(found);
            $(add::<$name>(found);)*
        }
    };
}

values! {
    /// An idempotency key.
    ClientId = text(MAX_ID_BYTES).min_length(Some(1));
    /// A display name.
    Name = text(MAX_NAME_BYTES);
    /// The address of a picture.
    Picture = text(MAX_PICTURE_BYTES);
    /// The media type of a body.
    ContentType = text(MAX_CONTENT_TYPE_BYTES);
    /// A resume token.
    Mark = text(MAX_MARK_BYTES);
    /// A reaction.
    ReactionText = text(MAX_REACTION_BYTES);
    /// The text of a contact request.
    Greeting = text(MAX_GREETING_BYTES);
    /// The token of a push service.
    PushToken = text(MAX_PUSH_TOKEN_BYTES);
    /// A message's `body`.
    Text = of(Type::String).description(Some(format!("Text of at most {MAX_BODY_BYTES} bytes.")));
    /// A message's `body_base64`. Exactly one of the two is required. A `oneOf` would say so too, but common client
    /// generators then lose the object's other fields.
    Base64 = of(Type::String)
        .content_encoding("base64")
        .description(Some("Instead of `body`, for bytes that are not text."))
        .extensions(Some(Extensions::from_iter([("x-instead-of", "body")])));
    /// The application's own data.
    Data = of(Type::Object)
        .additional_properties(Some(of(Type::String)))
        .description(Some(format!("At most {MAX_DATA_BYTES} bytes, keys included. A message's `roost.sources` may have {MAX_SOURCES_BYTES} more.")));
    /// The data of a signal.
    SignalData = of(Type::Object)
        .additional_properties(Some(of(Type::String)))
        .description(Some(format!("At most {MAX_SIGNAL_BYTES} bytes, keys included.")));
    /// The reason of a report.
    Reason = text(MAX_REASON_BYTES);
    /// The application's own name for a conversation.
    Key = text(MAX_CONVERSATION_KEY_BYTES).min_length(Some(1));
    /// A backend's label for a conversation.
    LabelText = text(MAX_LABEL_BYTES);
    /// Single members' labels, by user.
    Labels = of(Type::Object).additional_properties(Some(text(MAX_LABEL_BYTES)));
    /// The users that a request names.
    Users = ids(MAX_USERS_PER_REQUEST);
    /// The users that a message mentions.
    Mentions = ids(MAX_MENTIONS);
    /// The users whose profiles are read.
    ProfileUsers = ids(MAX_PROFILES);
    /// A message's sequence in its conversation.
    Seq = positive();
    /// The text of a search.
    SearchText = text(MAX_SEARCH_BYTES).min_length(Some(1));
    /// A position among the hits of a search.
    SearchCursor = text(MAX_SEARCH_CURSOR_BYTES);
    /// The size of a page of hits.
    SearchLimit = of(Type::Integer).minimum(Some(1)).maximum(Some(MAX_SEARCH_HITS)).default(Some(DEFAULT_SEARCH_HITS.into()));
    /// Parts of a text.
    Ranges = ArrayBuilder::new().items(
        ArrayBuilder::new()
            .items(of(Type::Integer).minimum(Some(0)))
            .min_items(Some(2))
            .max_items(Some(2))
            .description(Some("`[start, end]` in bytes of UTF-8, `end` excluded.")),
    );
    /// The size of a page.
    PageLimit = of(Type::Integer).minimum(Some(1)).maximum(Some(MAX_PAGE)).default(Some(DEFAULT_PAGE.into()));
}

fn of(kind: Type) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(kind)
}

pub(crate) fn positive() -> ObjectBuilder {
    of(Type::Integer).format(Some(SchemaFormat::KnownFormat(KnownFormat::Int64))).minimum(Some(1))
}

fn text(max_bytes: usize) -> ObjectBuilder {
    of(Type::String).max_length(Some(max_bytes))
}

fn ids(max: usize) -> ArrayBuilder {
    ArrayBuilder::new().items(Ref::from_schema_name("Id")).max_items(Some(max))
}

pub(crate) fn one_of<'a>(words: impl IntoIterator<Item = &'a str>) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(words))
}

/// A schema, or a reference to one.
pub type Schema = RefOr<utoipa::openapi::Schema>;

/// Schemas with their names.
pub type Found = Vec<(String, Schema)>;

/// Adds a type's schema and those that it refers to. Returns its name.
pub fn add<T: ToSchema>(found: &mut Found) -> String {
    let schema = inline::<T>(found);
    found.push((T::name().into_owned(), schema));
    T::name().into_owned()
}

/// A type's schema. Adds those that it refers to.
pub(crate) fn inline<T: ToSchema>(found: &mut Found) -> Schema {
    T::schemas(found);
    T::schema()
}

/// Implements `ToSchema` for a type, from its name and an expression.
#[macro_export]
macro_rules! impl_schema {
    ($type:ty, $name:expr, $schema:expr $(, refers to $other:ty)?) => {
        impl utoipa::PartialSchema for $type {
            fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
                $schema.into()
            }
        }

        impl utoipa::ToSchema for $type {
            fn name() -> std::borrow::Cow<'static, str> {
                $name.into()
            }

            $(fn schemas(found: &mut Vec<(String, utoipa::openapi::RefOr<utoipa::openapi::Schema>)>) {
                <$other as utoipa::ToSchema>::schemas(found);
                found.push((<$other as utoipa::ToSchema>::name().into_owned(), <$other as utoipa::PartialSchema>::schema()));
            })?
        }
    };
    // A type that is serialized as another one is.
    ($type:ty as $other:ty) => {
        impl utoipa::PartialSchema for $type {
            fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
                <$other as utoipa::PartialSchema>::schema()
            }
        }

        impl utoipa::ToSchema for $type {
            fn name() -> std::borrow::Cow<'static, str> {
                <$other as utoipa::ToSchema>::name()
            }

            fn schemas(found: &mut Vec<(String, utoipa::openapi::RefOr<utoipa::openapi::Schema>)>) {
                <$other as utoipa::ToSchema>::schemas(found);
            }
        }
    };
}
