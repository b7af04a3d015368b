//! Contacts, blocks, and names for other users.

use compact_str::CompactString;

use crate::wire::limits::{MAX_GREETING_BYTES, MAX_NAME_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::text_enum;
use crate::wire::size::text;

text_enum! {
    /// The state of a contact request.
    Contact {
        /// The user sent a request.
        #[default]
        Asked = "asked",
        /// The other user sent a request.
        Asks = "asks",
        /// They are contacts.
        Yes = "yes",
    }
}

response! {
    /// The user's relation to another user.
    pub struct Relation {
        /// The other user.
        user: id,
        /// `asked`: the user sent a contact request. `asks`: the other user did. `yes`: they are contacts.
        contact: optional(Contact),
        /// The text of the contact request.
        text: text_if_set(String),
        /// The user's own name for the other.
        remark: text_if_set(schema::Name),
        /// Present, and true, if the user blocks the other.
        blocked: flag_if_set,
    }
}

impl Relation {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        RELATION_FIELDS
            + text(&self.user)
            + self.text.as_deref().map_or(0, text)
            + self.remark.as_deref().map_or(0, text)
    }
}

request! {
    /// Changes the user's relation to another user. Omitted fields stay; an empty string clears one.
    pub struct SetRelation {
        /// The other user.
        user: id,
        /// True sends or accepts a contact request; false withdraws or declines it, or ends the contact.
        contact: optional_flag,
        /// The text of a contact request.
        text: optional_text(Greeting, MAX_GREETING_BYTES),
        /// The user's own name for the other.
        remark: optional_text(Name, MAX_NAME_BYTES),
        /// Whether to block the other user.
        blocked: optional_flag,
    }
}

request! {
    /// Lists the user's relations, in the order of the others' ids.
    pub struct Relations {
        /// The previous page's `next`.
        after: page_cursor,
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}

response! {
    /// A page of the user's relations.
    pub struct RelationsPage {
        /// In the order of the others' ids.
        relations: plain(Vec<Relation>),
        /// Whether there are more.
        more: plain(bool),
        /// The next page's `after`; null on the last page.
        next: nullable_text,
        /// The log index that the node had applied.
        applied: defaulted(u64),
    }
}

/// Field names, punctuation and numbers of a relation.
const RELATION_FIELDS: usize = 100;
