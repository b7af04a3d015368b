//! Converts the messages in a follower's queue to WeChat texts and pictures.

use roost_storage::Fault;
use roost_storage::conversations::ConversationKind;
use roost_storage::files::Attachment;
use roost_storage::messages::{Message, Progress};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::queues::ItemContent;
use roost_storage::store::{MetadataKey, View};
use sha2::{Digest as _, Sha256};

use crate::needs::limits::MAX_WECHAT_REPLY_BYTES;
use crate::needs::profiles::stored::decode_profile;

/// Queue items read at a time.
const PAGE: usize = 100;
/// The pictures that WeChat takes.
const FORMATS: [&str; 3] = ["image/jpeg", "image/png", "image/gif"];
const MAX_PICTURE_BYTES: u64 = 10 * 1024 * 1024;

/// The content of one reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ReplyPart {
    Text(String),
    /// A file of a message.
    Picture(Attachment, ConversationId, u64),
}

/// A message that is for the follower.
#[derive(Debug)]
struct PendingMessage {
    /// Its item in the queue.
    seq: u64,
    /// None if WeChat cannot show it.
    pieces: Vec<ReplyPart>,
}

/// A message that is partly sent: its item, how many of its pieces are sent, and their fingerprint.
pub(super) type Partial = (u64, usize, u32);

impl PendingMessage {
    /// The progress record after `done` pieces are sent.
    fn partial(&self, done: usize) -> Partial {
        let mut hash = Sha256::new();
        for chunk in self.pieces.iter().take(done) {
            match chunk {
                ReplyPart::Text(text) => hash.update(text),
                ReplyPart::Picture(..) => hash.update([0]),
            }
        }
        (
            self.seq,
            done,
            u32::from_be_bytes(hash.finalize().first_chunk().copied().unwrap_or_default()),
        )
    }
}

/// The next items of a follower's queue.
#[derive(Debug)]
pub(crate) struct Backlog {
    waiting: Vec<PendingMessage>,
    /// The last item scanned.
    pub(super) last: u64,
    pub(super) more: bool,
}

/// The next reply.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Reply {
    /// `None` if the next message is one that WeChat cannot show.
    pub(super) piece: Option<ReplyPart>,
    /// Whether it has texts of several messages.
    pub(super) is_joined: bool,
    /// The device's cursor once it is sent, and the message that is partly sent then.
    pub(super) cursor: u64,
    pub(super) partial: Option<Partial>,
}

impl Backlog {
    /// Reads the queue of a follower who is `user` and talks to `account`.
    pub(crate) fn read(
        view: &View<'_>,
        (user, account): (&UserId, &UserId),
        cursor: u64,
        now_ms: u64,
    ) -> Result<Self, Fault> {
        let page = view.queue_page(user, cursor, PAGE, now_ms)?;
        let last = page.items.last().map_or(cursor, |item| item.seq);
        let mut waiting = Vec::new();
        for item in page.items {
            let ItemContent::Message { conversation: id, message } = item.content else { continue };
            if message.sender == *user || !message.counts() {
                continue;
            }
            let Some(record) = view.conversation(&id)? else { continue };
            let is_mentioned =
                message.more.as_ref().is_some_and(|more| more.extras.mentions.contains(user));
            if view.role_of(user, &id)?.is_none()
                || message.seq < view.first_for(&id, &record, user)?
                || view.is_quiet(&id, user)? && !(is_mentioned && view.mentions_only(&id, user)?)
                || view.relation(user, &message.sender)?.blocks
            {
                continue;
            }
            // A streamed reply is sent when it ends, which adds an item. Later replies wait behind it.
            if message.progress() == Progress::Streaming {
                return Ok(Self { waiting, last: item.seq - 1, more: false });
            }
            // WeChat shows every message as coming from the account.
            let mut label = String::new();
            if record.kind != ConversationKind::Direct || message.sender != *account {
                let profile = view
                    .metadata(&MetadataKey::User(message.sender.clone()))?
                    .and_then(|metadata| decode_profile(&metadata));
                let sender = profile
                    .and_then(|it| it.name)
                    .map_or_else(|| message.sender.to_string(), String::from);
                label = record.name.map(|name| format!("[{name}] ")).unwrap_or_default()
                    + &sender
                    + ": ";
            }
            waiting.push(PendingMessage {
                seq: item.seq,
                pieces: pieces(&id, &message, &label, message.sender == *account),
            });
        }
        Ok(Self { waiting, last, more: page.more })
    }

    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// The next reply, continuing after `partial`. With `joins`, it combines as many texts as fit.
    pub(super) fn next(&self, partial: Option<Partial>, joins: bool) -> Option<Reply> {
        let first = self.waiting.first()?;
        // If an edit has changed what was sent, the new text is sent from its start.
        let done = partial.filter(|it| *it == first.partial(it.1)).map_or(0, |it| it.1);
        let after = |message: &PendingMessage, done: usize| match done < message.pieces.len() {
            true => (message.seq - 1, Some(message.partial(done))),
            false => (message.seq, None),
        };
        let (cursor, partial) = after(first, done + 1);
        let mut reply =
            Reply { piece: first.pieces.get(done).cloned(), is_joined: false, cursor, partial };
        for message in self.waiting[1..].iter().filter(|_| joins) {
            match (&mut reply.piece, message.pieces.first()) {
                (Some(ReplyPart::Text(text)), Some(ReplyPart::Text(more)))
                    if reply.partial.is_none()
                        && text.len() + 1 + more.len() <= MAX_WECHAT_REPLY_BYTES =>
                {
                    text.extend(["\n", more]);
                    reply.is_joined = true;
                    (reply.cursor, reply.partial) = after(message, 1);
                }
                _ => break,
            }
        }
        Some(reply)
    }
}

/// The placeholder text for a file that is not sent.
pub(super) fn placeholder(file: &Attachment) -> String {
    // Also the account's user may forward a file that somebody else has named.
    escape_markup(&format!(
        "[{}]",
        if file.name.is_empty() { &file.content_type } else { &file.name }
    ))
}

/// WeChat shows JSON's `\u` escapes as they are, and control characters need one.
fn printable(text: &str) -> String {
    text.chars().filter(|it| *it >= ' ' || "\n\t".contains(*it)).collect()
}

/// Like [`printable`], without markup. WeChat shows `<a href>` as a link and has no escape for it, so `<` becomes its
/// full-width form.
fn escape_markup(text: &str) -> String {
    printable(text).replace('<', "＜")
}

fn pieces(id: &ConversationId, message: &Message, label: &str, is_own: bool) -> Vec<ReplyPart> {
    let is_picture = |file: &&Attachment| {
        FORMATS.contains(&file.content_type.as_str()) && file.size <= MAX_PICTURE_BYTES
    };
    let (pictures, others): (Vec<_>, Vec<_>) = message.files().iter().partition(is_picture);
    let body = roost_search::body_text(message).map(if is_own { printable } else { escape_markup });
    let lines = body
        .into_iter()
        .filter(|body| !body.trim().is_empty())
        .chain(others.into_iter().map(placeholder));
    let text = lines.collect::<Vec<_>>().join("\n");
    let text =
        if text.is_empty() && pictures.is_empty() { text } else { escape_markup(label) + &text };
    let pictures =
        pictures.into_iter().map(|file| ReplyPart::Picture(file.clone(), id.clone(), message.seq));
    split(&text).map(|text| ReplyPart::Text(text.to_owned())).chain(pictures).collect()
}

/// A text in pieces that WeChat takes, cut between characters.
fn split(mut rest: &str) -> impl Iterator<Item = &str> {
    let chunks = std::iter::from_fn(move || {
        let max = rest.len().min(MAX_WECHAT_REPLY_BYTES);
        let chunk;
        (chunk, rest) = (1..=max).rev().find_map(|end| rest.split_at_checked(end))?;
        Some(chunk)
    });
    chunks.filter(|chunk| !chunk.trim().is_empty())
}

/// The initial cursor of a follower's new device. Replies written before the follower's first message are delivered. A
/// follower who has written before had a device, which may already have received them.
pub(super) fn first_cursor(view: &View<'_>, user: &UserId, now_ms: u64) -> Result<u64, Fault> {
    let bounds = view.queue_bounds(user)?;
    let start = bounds.tail.saturating_sub(PAGE as u64);
    for after in [bounds.head.saturating_sub(1), start] {
        let items = view.queue_page(user, after, PAGE, now_ms)?.items;
        if items.iter().any(|item| matches!(&item.content, ItemContent::Message { message, .. } if message.sender == *user)) {
            return Ok(bounds.tail);
        }
    }
    Ok(start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_texts_are_joined_and_long_ones_split_between_characters() {
        let long = "汉".repeat(700);
        let texts = ["a", "b", &long, "c", "", "d"];
        let message = |(seq, text)| PendingMessage {
            seq,
            pieces: split(text).map(|it| ReplyPart::Text(it.to_owned())).collect(),
        };
        let mut backlog =
            Backlog { waiting: (1..).zip(texts).map(message).collect(), last: 6, more: false };
        assert_eq!(backlog.next(None, false).unwrap().piece, Some(ReplyPart::Text("a".to_owned())));
        let (mut sent, mut partial) = (Vec::new(), None);
        while let Some(reply) = backlog.next(partial, true) {
            backlog.waiting.retain(|message| message.seq > reply.cursor);
            partial = reply.partial;
            sent.push((reply.piece, reply.cursor));
        }
        let text = |text: &str| Some(ReplyPart::Text(text.to_owned()));
        let expected = [
            (text("a\nb"), 2),
            (text(&long[..2_046]), 2),
            (text(&format!("{}\nc", &long[2_046..])), 4),
            (None, 5),
            (text("d"), 6),
        ];
        assert_eq!(sent, expected);
    }

    #[test]
    fn a_text_that_is_edited_while_partly_sent_loses_nothing() {
        let backlog = |text: &str| {
            let chunks = split(text).map(|it| ReplyPart::Text(it.to_owned())).collect();
            Backlog {
                waiting: vec![PendingMessage { seq: 1, pieces: chunks }],
                last: 1,
                more: false,
            }
        };
        let start = "a".repeat(MAX_WECHAT_REPLY_BYTES);
        let partial = backlog(&format!("{start}pay 100")).next(None, true).unwrap().partial;
        let next = |text: &str| backlog(text).next(partial, true).unwrap().piece;
        assert_eq!(next(&format!("{start}pay 200")), Some(ReplyPart::Text("pay 200".to_owned())));
        assert_eq!(next("short"), Some(ReplyPart::Text("short".to_owned())));
    }
}
