//! The keys of the records of hubs and sites.

use super::MessageId;
use crate::catalogue::Kind;
use crate::model::{ConversationId, SiteId, UserId};
use crate::store::keys::{all_of, key_for, with_number};

pub(super) fn place() -> Vec<u8> {
    key_for(Kind::Place, "", "")
}

/// Maps the ID of a message that was written elsewhere to its sequence here.
pub(super) fn copy(conversation: &ConversationId, id: &MessageId) -> Vec<u8> {
    let mut key = with_number(key_for(Kind::MessageCopy, conversation.as_str(), ""), id.seq);
    key.extend(id.hash.to_be_bytes());
    key.extend(id.place.as_str().as_bytes());
    key
}

pub(super) fn sites() -> Vec<u8> {
    key_for(Kind::Site, "", "")
}

pub(super) fn site(site: &SiteId) -> Vec<u8> {
    key_for(Kind::Site, "", site.as_str())
}

pub(super) fn people_of(site: &SiteId) -> Vec<u8> {
    key_for(Kind::SitePerson, site.as_str(), "")
}

pub(super) fn person_of(site: &SiteId, user: &UserId) -> Vec<u8> {
    key_for(Kind::SitePerson, site.as_str(), user.as_str())
}

/// The prefix of a site's outcomes, which the request's number follows.
pub(super) fn outcomes(site: &SiteId) -> Vec<u8> {
    key_for(Kind::SiteOutcome, site.as_str(), "")
}

/// The prefix of the numbered erasures.
pub(super) fn erasures() -> Vec<u8> {
    key_for(Kind::Erasure, "", "")
}

/// Counts a hub's changes to its list of open conversations.
pub(super) fn listing_version() -> Vec<u8> {
    key_for(Kind::ListingVersion, "", "")
}

pub(super) fn link() -> Vec<u8> {
    key_for(Kind::HubLink, "", "")
}

pub(super) fn local_people() -> Vec<u8> {
    key_for(Kind::LocalPerson, "", "")
}

pub(super) fn local_person(user: &UserId) -> Vec<u8> {
    key_for(Kind::LocalPerson, "", user.as_str())
}

/// The prefix of the numbered records of the outbox.
pub(super) fn outbox() -> Vec<u8> {
    key_for(Kind::Outbox, "", "")
}

pub(super) fn unconfirmed_in(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Unconfirmed, conversation.as_str(), "")
}

/// The last unconfirmed request about a message, or with 0 the conversation's creation.
pub(super) fn unconfirmed(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(unconfirmed_in(conversation), seq)
}

pub(super) fn all_unsent_files() -> Vec<u8> {
    all_of(Kind::UnsentFiles)
}

pub(super) fn unsent_files_in(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::UnsentFiles, conversation.as_str(), "")
}

/// The request of a message whose files the hub may lack.
pub(super) fn unsent_files(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(unsent_files_in(conversation), seq)
}

/// The prefix of the refusals, which the request's number follows.
pub(super) fn refusals() -> Vec<u8> {
    key_for(Kind::Refused, "", "")
}

/// The tombstone of a refused message.
pub(super) fn refused_send(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(key_for(Kind::RefusedSend, conversation.as_str(), ""), seq)
}

pub(super) fn holdings() -> Vec<u8> {
    key_for(Kind::Holding, "", "")
}

pub(super) fn holding(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Holding, "", conversation.as_str())
}

/// After which of the hub's sequences a member joined.
pub(super) fn hub_stay(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::HubStay, conversation.as_str(), user.as_str())
}

pub(super) fn wants() -> Vec<u8> {
    key_for(Kind::Want, "", "")
}

/// The prefix of the open conversations that a site only lists, which their ID follows.
pub(super) fn listed() -> Vec<u8> {
    key_for(Kind::ListedAtHub, "", "")
}

/// The prefix of a conversation's runs, which their first sequence at the site follows.
pub(super) fn runs(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::HubOrder, conversation.as_str(), "")
}

pub(super) fn hub_settings() -> Vec<u8> {
    key_for(Kind::HubSettings, "", "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_keep_their_bytes() {
        let (name, user): (SiteId, UserId) = ("s".parse().unwrap(), "u".parse().unwrap());
        let id: ConversationId = "g".parse().unwrap();
        let message = MessageId { place: name.clone(), seq: 258, hash: 0x0a0b_0c0d };
        let golden: [(_, &[u8]); _] = [
            (place(), b"\x0d\xbe\0"),
            (copy(&id, &message), b"\x0d\xbf\x01g\0\0\0\0\0\0\x01\x02\x0a\x0b\x0c\x0ds"),
            (site(&name), b"\x0d\xc0\0s"),
            (person_of(&name, &user), b"\x0d\xc1\x01su"),
            (outcomes(&name), b"\x0d\xc2\x01s"),
            (erasures(), b"\x0d\xc3\0"),
            (link(), b"\x0d\xc4\0"),
            (local_person(&user), b"\x0d\xc5\0u"),
            (outbox(), b"\x0d\xc6\0"),
            (unconfirmed(&id, 258), b"\x0d\xc7\x01g\0\0\0\0\0\0\x01\x02"),
            (refusals(), b"\x0d\xc8\0"),
            (holding(&id), b"\x0d\xc9\0g"),
            (hub_stay(&id, &user), b"\x0d\xca\x01gu"),
            (wants(), b"\x0d\xcb\0"),
            (refused_send(&id, 258), b"\x0d\xcc\x01g\0\0\0\0\0\0\x01\x02"),
            (listed(), b"\x0d\xcd\0"),
            (listing_version(), b"\x0d\xce\0"),
            (runs(&id), b"\x0d\xcf\x01g"),
            (hub_settings(), b"\x0d\xd0\0"),
            (all_unsent_files(), b"\x0d\xd3"),
            (unsent_files(&id, 258), b"\x0d\xd3\x01g\0\0\0\0\0\0\x01\x02"),
        ];
        for (key, bytes) in golden {
            assert_eq!(key, bytes);
        }
    }
}
