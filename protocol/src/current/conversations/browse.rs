//! Finding the conversations that anybody may join.

use std::collections::BTreeMap;

use compact_str::CompactString;

use super::summary::ConversationKind;
use super::terms::Terms;
use crate::wire::limits::{MAX_BROWSE_CURSOR_BYTES, MAX_NAME_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::text;

request! {
    /// Lists the open conversations whose `terms.listed` is set, by name.
    pub struct Browse {
        /// Only those whose name or `data.topic` has words that begin like these. The best matches are first.
        text: optional_text(Name, MAX_NAME_BYTES),
        /// Only this one, even if it is archived.
        conversation: optional_id,
        /// Whether archived ones are listed too.
        archived: flag,
        /// The previous page's `next`.
        after: page_cursor(MAX_BROWSE_CURSOR_BYTES),
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}

response! {
    /// A page of listed conversations.
    pub struct BrowsePage {
        conversations: plain(Vec<ListedConversation>),
        /// Whether there are more.
        more: plain(bool),
        /// The next page's `after`; null on the last page.
        next: nullable_text,
        /// The log index that the node had applied.
        applied: defaulted(u64),
    }
}

response! {
    /// A listed conversation, as a user who need not be a member sees it.
    pub struct ListedConversation {
        id: id,
        kind: plain(ConversationKind),
        /// Its display name.
        name: nullable_text,
        /// Its picture's address.
        picture: text_if_set(schema::Picture),
        /// The application's own data.
        data: data,
        /// How many members it has.
        member_count: number,
        /// The permissions that were set.
        terms: plain(Terms),
        /// Present, and true, if the user is a member.
        joined: flag_if_set,
        /// Present, and true, if the user may read its history, search it and fetch its files.
        readable: flag_if_set,
    }
}

impl ListedConversation {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        /// Field names, punctuation, numbers and all terms.
        const FIELDS: usize = 640;
        let texts =
            [Some(&self.id), self.name.as_ref(), self.picture.as_ref()].into_iter().flatten();
        let data = self.data.iter().flat_map(|(name, value)| [name, value]);
        FIELDS + texts.chain(data).map(|it| text(it) + 1).sum::<usize>()
    }
}
