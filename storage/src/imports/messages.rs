//! Appends imported messages to a conversation that is not yet open to members.

use std::collections::BTreeMap;

use super::apply::{check_users, require};
use super::model::{Details, ImportedMessage};
use super::record::ImportRecord;
use super::{MAX_STEP_MESSAGES, MAX_STEP_REACTIONS};
use crate::command::Rejection;
use crate::files::holders;
use crate::messages::endings::never_counted;
use crate::messages::revise::visible_message;
use crate::messages::send::{check_content, record_outsider};
use crate::messages::{Message, MessageDetails, Progress};
use crate::model::{ConversationId, UserId};
use crate::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS, Reaction, ReactionMask};
use crate::retention::expiry;
use crate::store::apply::check_size;
use crate::store::tx::{Head, Refusal, Tx};
use crate::store::{digest, metadata};
use crate::threads::IndexEntries;
use crate::{Fault, reactions};

/// Validates and appends a batch of messages. Returns the newest one's time.
pub(super) fn append(
    tx: &mut Tx<'_>,
    (id, record): (&ConversationId, &ImportRecord),
    mut messages: Vec<ImportedMessage>,
    details: Option<&Details>,
) -> Result<u64, Refusal> {
    check_size("messages in one step", messages.len(), MAX_STEP_MESSAGES)?;
    let reactions = messages.iter().flat_map(ImportedMessage::reacting).count();
    check_size("reactions in one step", reactions, MAX_STEP_REACTIONS)?;
    require(!messages.is_empty(), "no messages")?;
    let (mut newest_ms, mut users) = (record.newest_ms, BTreeMap::new());
    for (number, message) in (record.position.messages + 1..).zip(&mut messages) {
        // The send validation rejects finished or interrupted streaming, so hide that state from
        // it.
        let has_ended = details.is_some() && message.extras.progress != Progress::Streaming;
        let progress =
            if has_ended { std::mem::take(&mut message.extras.progress) } else { Progress::Whole };
        check(tx, message, number, newest_ms)?;
        message.extras.progress = progress;
        newest_ms = message.at_ms;
        let owner = details.is_none().then_some(&message.sender);
        message.extras.files = holders::resolve_attachments_for(tx, owner, &message.extras.files)?;
        // If a user ID was reused, its new owner must not inherit the previous owner's messages.
        let since_ms = details.map_or(record.began_ms, |_| record.began_ms.min(message.at_ms));
        for user in message.reacting().chain([&message.sender]) {
            users.entry(user.clone()).or_insert(since_ms);
        }
    }
    users.iter().try_for_each(|(user, since_ms)| check_users(tx, [user], *since_ms))?;
    let head = tx.require_conversation(id)?;

    let slot = tx.conversation_slot(id)?;
    for user in users.keys() {
        record_outsider(tx, user, (id, slot))?;
    }
    let mut new = Vec::with_capacity(messages.len());
    for (seq, mut message) in (head.tail + 1..).zip(messages) {
        let extras = &mut message.extras;
        extras.reply_to = extras.reply_to.map(|number| record.base + number);
        if let Some(root) = extras.thread.map(|number| record.base + number) {
            extras.thread = starts_thread(tx, (id, &head), &new, root)?.then_some(root);
        }
        if extras.progress != Progress::Whole
            && details.is_some_and(|it| it.stopped.contains(&(seq - record.base)))
        {
            metadata::put_value(tx, crate::messages::keys::stopped(id, seq), Some(&()))?;
        }
        new.push(prepare(tx, (id, slot), seq, message)?);
    }
    let replies: Vec<_> = new.iter().filter_map(IndexEntries::of).collect();
    let tail = head.tail + new.len() as u64;
    tx.write(|to| {
        to.change_conversation(slot, |record| record.tail = tail);
        to.record_messages(slot, head.tail + 1, tail, false);
        let (_, hash) = to.conversation(slot);
        for message in new {
            to.ledger.state.digest.add(digest::message(hash, &message));
            to.ledger.state.counts.messages += 1;
            to.active.push_message(slot, message);
        }
    });
    for reply in replies {
        reply.set(tx, id, true)?;
    }
    Ok(newest_ms)
}

fn check(
    tx: &Tx<'_>,
    message: &ImportedMessage,
    number: u64,
    previous_ms: u64,
) -> Result<(), Rejection> {
    let ImportedMessage { at_ms, body, content_type, ttl_ms, extras, reactions, .. } = message;
    check_content(tx, body, content_type.as_deref(), *ttl_ms, extras)?;
    check_size("different reactions", reactions.len(), MAX_REACTIONS)?;
    for (index, (text, users)) in reactions.iter().enumerate() {
        check_size("bytes of the reaction", text.len(), MAX_REACTION_BYTES)?;
        let is_new = reactions[..index].iter().all(|(earlier, _)| earlier != text);
        require(
            is_new && !text.is_empty() && !users.is_empty(),
            "a reaction is empty or repeated",
        )?;
    }
    require(extras.progress == Progress::Whole, "an imported message is not streaming")?;
    require(previous_ms <= *at_ms, "a message is older than the one before it")?;
    require(
        message.edited_at_ms.unwrap_or(0).max(*at_ms) <= tx.now_ms(),
        "a time is in the future",
    )?;
    let mut named = extras.reply_to.iter().chain(&extras.thread);
    require(named.all(|it| (1..number).contains(it)), "a reply names no earlier message")
}

/// Whether message `seq`, stored or in `new`, can be a thread root: visible and not itself a thread
/// reply.
fn starts_thread(
    tx: &Tx<'_>,
    (id, head): (&ConversationId, &Head),
    new: &[Message],
    seq: u64,
) -> Result<bool, Fault> {
    if let Some(index) = seq.checked_sub(head.tail + 1) {
        let root = &new[index as usize];
        return Ok(root.thread().is_none() && root.is_shown(tx.ledger.state.shown_ms()));
    }
    Ok(visible_message(tx, id, head, seq)?.is_some_and(|root| root.thread().is_none()))
}

/// Writes a message's file, reaction and expiry records, and returns its stored form.
fn prepare(
    tx: &mut Tx<'_>,
    (id, index): (&ConversationId, usize),
    seq: u64,
    message: ImportedMessage,
) -> Result<Message, Fault> {
    let ImportedMessage {
        sender,
        client_id,
        at_ms,
        body,
        content_type,
        ttl_ms,
        extras,
        edited_at_ms,
        reactions,
    } = message;
    holders::hold_all(tx, id, seq, &extras.files)?;
    let mut more = MessageDetails { extras, edited_at_ms, reactions: Vec::new() };
    let mut reacted = BTreeMap::<UserId, ReactionMask>::new();
    for (bit, (text, users)) in reactions.into_iter().enumerate() {
        more.reactions.push(Reaction { text, count: users.len() as u32 });
        users.into_iter().for_each(|user| *reacted.entry(user).or_default() |= 1 << bit);
    }
    for (user, bits) in reacted {
        metadata::put_value(tx, reactions::keys::reaction(id, seq, &user), Some(&bits))?;
    }
    let more = (more != MessageDetails::default()).then(|| Box::new(more));
    let expires_at_ms = ttl_ms.map(|ttl_ms| at_ms.saturating_add(ttl_ms));
    let message = Message {
        seq,
        sender,
        at_ms,
        body,
        content_type,
        client_id,
        expires_at_ms,
        changed: None,
        more,
    };
    expiry::index(tx, id, &message)?;
    let ending = if message.counts() { expires_at_ms } else { Some(never_counted(expires_at_ms)) };
    if let Some(ending) = ending {
        tx.load_endings(id, seq)?;
        tx.write(|to| to.set_ending(index, seq, ending));
    }
    Ok(message)
}
