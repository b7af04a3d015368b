//! The service's own limits, and the checks that refuse a field past its limit before anything is proposed.
//!
//! The protocol's limits are in [`roost_protocol::limits`], and the store's in [`roost_storage::limits`].

use std::collections::BTreeMap;

use roost_protocol::limits::{MAX_DATA_BYTES, MAX_SOURCES_BYTES, SOURCES_KEY, counted_data_bytes};
use roost_protocol::{CompactString, ErrorBody, ErrorCode};

use crate::errors::error;

pub use roost_search::limits as search;

pub use crate::presence::MAX_WATCHED;

/// Longest response of a filter or a bot, in bytes: some messages at their longest.
pub const MAX_RECEIVER_RESPONSE_BYTES: usize = 2 * 1024 * 1024;
/// An upload of at most this many bytes waits for no other user's. A download always gets pieces of this length.
pub const SMALL_TRANSFER_BYTES: usize = 128 * 1024;
/// Maximum concurrent uploads per node above [`SMALL_TRANSFER_BYTES`], without a memory budget. Others wait.
pub const MAX_TRANSFERS: usize = 256;
/// Maximum concurrent uploads, and concurrent part reads, per user. Others wait.
pub const MAX_TRANSFERS_PER_USER: usize = 8;
/// A transfer ends if fewer bytes than this move in [`TRANSFER_TIMEOUT`].
pub const MIN_TRANSFER_BYTES: usize = 16 * 1024;
/// The time for [`MIN_TRANSFER_BYTES`].
pub const TRANSFER_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);
/// Maximum names revoked within the lifetime of a user token.
pub const MAX_REVOKED_NAMES: usize = 90;
/// Maximum conversations in the `changes` of `connect`.
pub const MAX_BACKLOG_CHANGES: usize = 500;
/// Failed sign-ins per client address, node and minute, with a burst of a sixth of that.
pub const SIGN_INS_PER_MINUTE: u32 = 600;
/// Links for further devices per user, node and minute; also the burst size.
pub const DEVICE_LINKS_PER_MINUTE: u32 = 10;
/// Maximum people in one request for invitations.
pub const MAX_INVITEES: usize = 1_000;
/// The conversations that one request gives a guest.
pub const MAX_GUEST_CONVERSATIONS: usize = 100;
/// Posts to one incoming webhook per minute, at each node. All may come at once.
pub const HOOK_POSTS_PER_MINUTE: u32 = 60;
/// The bytes of text that one incoming webhook posts per day, at each node.
pub const HOOK_BYTES_PER_DAY: u64 = 16 * 1024 * 1024;
/// A user's open invitations. One more ends the oldest.
pub const MAX_INVITATIONS_PER_USER: usize = 8;
/// Maximum groups that newcomers join.
pub const MAX_JOINED_GROUPS: usize = 16;
/// Maximum signed URLs per request.
pub const MAX_FILE_URLS: usize = 100;
/// A signed URL's minimum validity, and the period in which requests get the same URL, in milliseconds.
pub const FILE_URL_MS: u64 = 10 * 60 * 1_000;
/// Signals per user, node and minute, with a burst of a sixth of that.
pub const SIGNALS_PER_MINUTE: u32 = 600;
/// Searches per user, node and minute; also the burst size.
pub const SEARCHES_PER_MINUTE: u32 = 120;
/// Maximum searches that a node runs at once.
pub const MAX_RUNNING_SEARCHES: usize = 2;
/// Maximum queued searches per node.
pub const MAX_WAITING_SEARCHES: usize = 32;
/// Concurrent reads on a node's blocking threads.
pub const MAX_RUNNING_READS: usize = 16;
/// How many of them are one user's, and how many are exports'.
pub const READS_PER_USER: usize = 2;
/// How many of them are one backend's.
pub const READS_PER_BACKEND: usize = 8;
/// Maximum members of a conversation in which a signal goes to all of them.
pub const MAX_SIGNAL_MEMBERS: usize = 256;
/// Filter calls for streaming messages per user, node and second; also the burst size.
pub const FILTERED_PIECES_PER_SECOND: u32 = 10;
/// Calls of the filter for one user that a node makes at a time.
pub const FILTER_CALLS_PER_USER: usize = 64;
/// Minimum interval between last-seen updates on connect or disconnect, in milliseconds.
pub const LAST_SEEN_MS: u64 = 60 * 1_000;
/// Interval of last-seen updates for connected users, in milliseconds.
pub const LAST_SEEN_REFRESH_MS: u64 = 15 * 60 * 1_000;
/// A filter's reason for a refusal is cut to this many bytes.
pub const MAX_FILTER_REASON_BYTES: usize = 1_024;
/// Longest timeout of the filter, in milliseconds.
pub const MAX_FILTER_TIMEOUT_MS: u64 = 5_000;
/// Longest key set that is fetched from an identity provider, in bytes.
pub const MAX_JWKS_BYTES: usize = 256 * 1024;
/// Longest response of an ACME server, in bytes.
pub const MAX_ACME_RESPONSE_BYTES: usize = 1024 * 1024;
/// Longest destination of scheduled backups, in bytes.
pub const MAX_BACKUP_DESTINATION_BYTES: usize = 1_024;
/// Longest reason why scheduled backups are paused, in bytes.
pub const MAX_PAUSE_REASON_BYTES: usize = 256;
/// Longest name of a push sender or a WeChat bridge, in bytes.
pub const MAX_OUTLET_NAME_BYTES: usize = 24;
/// Longest text among a push sender's settings, in bytes.
pub const MAX_PUSH_TEXT_BYTES: usize = 256;
/// Maximum hosts that a Web Push sender allows.
pub const MAX_PUSH_HOSTS: usize = 32;
/// Maximum notifications of a sender that wait for devices that have failed.
pub const MAX_PUSH_RETRIES: usize = 10_000;
/// How long a notification is tried, in milliseconds.
pub const MAX_PUSH_AGE_MS: u64 = 60 * 60 * 1_000;
/// Longest response of a push service or of WeChat's API, in bytes.
pub const MAX_VENDOR_RESPONSE_BYTES: usize = 64 * 1024;
/// Maximum WeChat bridges.
pub const MAX_WECHAT_ACCOUNTS: usize = 16;
/// Longest callback of WeChat, in bytes.
pub const MAX_WECHAT_CALLBACK_BYTES: usize = 64 * 1024;
/// Longest text of one reply to a follower, in bytes.
pub const MAX_WECHAT_REPLY_BYTES: usize = 2_048;
/// Longest picture, recording or video that is fetched from WeChat, in bytes.
pub const MAX_WECHAT_MEDIA_BYTES: usize = 32 * 1024 * 1024;
/// This many profiles always fit in one frame, whatever they contain.
pub const PROFILES_THAT_FIT: usize = 32;

/// Rejects a field that is too long.
pub fn check_bytes(name: &str, bytes: usize, max: usize) -> Result<(), ErrorBody> {
    if bytes <= max {
        return Ok(());
    }
    Err(error(ErrorCode::TooLarge, format!("`{name}` is longer than {max} bytes")))
}

/// [`check_bytes`] for an optional string.
pub fn check_text(name: &str, text: Option<&str>, max: usize) -> Result<(), ErrorBody> {
    check_bytes(name, text.map_or(0, str::len), max)
}

/// Rejects a list with too many elements.
pub fn check_count(name: &str, count: usize, max: usize) -> Result<(), ErrorBody> {
    if count <= max {
        return Ok(());
    }
    Err(error(ErrorCode::TooLarge, format!("`{name}` has more than {max} elements")))
}

/// Refuses `data` whose keys and values are too long together.
pub(crate) fn check_data(data: &BTreeMap<CompactString, CompactString>) -> Result<(), ErrorBody> {
    let bytes = data.iter().map(|(key, value)| key.len() + value.len()).sum();
    check_bytes("data", bytes, MAX_DATA_BYTES)
}

/// Like [`check_data`], for a message, whose sources have their own limit.
pub(crate) fn check_message_data(
    data: &BTreeMap<CompactString, CompactString>,
) -> Result<(), ErrorBody> {
    check_text(SOURCES_KEY, data.get(SOURCES_KEY).map(CompactString::as_str), MAX_SOURCES_BYTES)?;
    let bytes = data.iter().map(|(key, value)| counted_data_bytes(key, value)).sum();
    check_bytes("data", bytes, MAX_DATA_BYTES)
}
/// Sign-ins from one address that call the provider at a time. Others wait.
pub const PROVIDER_CALLS_PER_ADDRESS: usize = 8;
