//! Reference model: threads, streaming messages and edits. It keeps no count: after each command it counts the replies again.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use roost_storage::command::{Actor, Command, Outcome, Rejection, Reply, Retired};
use roost_storage::governance::Permission;
use roost_storage::messages::MAX_MENTIONS;
use roost_storage::messages::{
    Amendment, Extras, MAX_BODY_BYTES, MAX_OWN_UNREAD, Message, PostRequest, Progress,
    REPLY_LOOKBACK, Replies, StreamingEnd, Target, Tone, VersionedEdit,
};
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::retention::Retention;
use roost_storage::version;

use super::feed::Event;
use super::releasing::with_retention;
use super::retries::Request;
use super::{Model, Reference, bad_request, forbidden, is_visible, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Threads {
    /// Whether version 10 is active.
    pub(super) is_supported: bool,
    /// Whether version 14 is active.
    pub(super) supports_stops: bool,
    /// Whether version 16 is active.
    pub(super) supports_expiry_index: bool,
    pub(super) stopped: BTreeSet<(ConversationId, u64)>,
    /// What members sent without moving their read positions.
    pub(super) own_unread: BTreeMap<(UserId, ConversationId), Vec<u64>>,
    /// The replies and streamed messages whose content is still stored, by index.
    pub(super) stored: BTreeSet<(ConversationId, usize)>,
    /// The newest reply to each message that has any, both by their sequences.
    last: BTreeMap<(ConversationId, u64), u64>,
}

impl Threads {
    pub(super) fn raise_version(&mut self, to: u32) {
        self.is_supported |= to >= version::THREADS;
        self.supports_stops |= to >= version::STOPS;
        self.supports_expiry_index |= to >= version::EXPIRY_INDEX;
    }

    /// Refuses the commands and values of version 10 under older ones.
    pub(super) fn check_supported(&self, command: &Command) -> Result<(), Rejection> {
        let uses_v10 = |target: &Target, extras: &Extras| {
            matches!(target, Target::Announcement(_))
                || extras.tone == Tone::Notice
                || (extras.thread, extras.replies, extras.progress) != Default::default()
        };
        let needs_v10 = match command {
            Command::Send { target, .. } => uses_v10(target, &Extras::default()),
            Command::Post { payload: PostRequest::Message { target, extras, .. }, .. } => {
                uses_v10(target, extras)
            }
            Command::Retired(Retired::Deliver { answers, .. }) => {
                answers.iter().any(|it| uses_v10(&it.target, &Extras::default()))
            }
            Command::DeliverFull { answers, .. } => {
                answers.iter().any(|it| uses_v10(&it.answer.target, &it.extras))
            }
            Command::Retired(Retired::Describe { payload, .. }) => payload.terms.is_open.is_some(),
            Command::EndStreaming(_)
            | Command::ReportMessage(_)
            | Command::PostKeepingUnread { .. }
                if !self.supports_stops =>
            {
                return Err(unsupported_version());
            }
            Command::Retired(Retired::IndexExpiry) if !self.supports_expiry_index => {
                return Err(unsupported_version());
            }
            Command::Retired(Retired::Create(_))
            | Command::Retired(Retired::Amend(_))
            | Command::Join { .. }
            | Command::Report { .. }
            | Command::CloseReport(_)
            | Command::ExpireReports
            | Command::Seen(_)
            | Command::Retired(Retired::IndexNames) => true,
            _ => false,
        };
        if needs_v10 && !self.is_supported { Err(unsupported_version()) } else { Ok(()) }
    }

    pub(super) fn record_send(&mut self, id: &ConversationId, seq: u64, extras: &Extras) {
        if extras.thread.is_some() || extras.progress == Progress::Streaming {
            self.stored.insert((id.clone(), seq as usize - 1));
        }
        self.last.extend(extras.thread.map(|root| ((id.clone(), root), seq)));
    }
}

/// Rejects a new message that claims to have replies, or to have finished streaming.
pub(super) fn check_new(extras: &Extras) -> Result<(), Rejection> {
    let has_ended =
        matches!(extras.progress, Progress::Finished { .. } | Progress::Interrupted { .. });
    if has_ended || extras.replies != Replies::default() || !extras.alerts.is_empty() {
        Err(bad_request())
    } else {
        Ok(())
    }
}

pub(super) fn no_root() -> Rejection {
    Rejection::NotFound("the message that starts this thread".to_owned())
}

/// Replaces a message's body, interrupts it, or both. Returns whether that ends its streaming.
pub(super) fn edit(
    message: &mut Message,
    body: Option<Bytes>,
    interrupts: bool,
    replaces: bool,
    now_ms: u64,
) -> bool {
    let more = message.more.get_or_insert_default();
    let (before, progress) = (more.extras.progress, &mut more.extras.progress);
    if body.is_some() && (replaces || interrupts && before != Progress::Streaming) {
        more.edited_at_ms = Some(now_ms);
    }
    if interrupts && before == Progress::Streaming {
        *progress = Progress::Interrupted { at_ms: now_ms };
    } else if body.is_some() && !interrupts {
        match before {
            Progress::Streaming => *progress = Progress::Finished { at_ms: now_ms },
            Progress::Interrupted { at_ms } => *progress = Progress::Finished { at_ms },
            Progress::Whole | Progress::Finished { .. } => more.edited_at_ms = Some(now_ms),
        }
    }
    let ends_streaming = before == Progress::Streaming && (interrupts || body.is_some());
    message.body = body.unwrap_or_else(|| message.body.clone());
    ends_streaming
}

impl Model {
    /// A message that commands may act on: it is shown, and not hidden from the user.
    pub(super) fn visible_message(
        &self,
        user: Option<&UserId>,
        id: &ConversationId,
        seq: u64,
    ) -> Result<&Message, Rejection> {
        let conversation = &self.conversations[id];
        let message = conversation.messages[conversation.soft_deleted_seq..]
            .iter()
            .find(|message| message.seq == seq);
        message
            .filter(|message| {
                is_visible(
                    &with_retention(message, conversation.lifetimes()),
                    self.visibility_time_ms(),
                )
            })
            .filter(|_| user.is_none_or(|user| seq > self.hidden_to(user, id)))
            .ok_or_else(|| Rejection::NotFound("message".to_owned()))
    }

    pub(super) fn check_root(
        &self,
        sender: &UserId,
        id: &ConversationId,
        root: u64,
    ) -> Result<(), Rejection> {
        let conversation = &self.conversations[id];
        // Messages purged after delivery still exist on the devices.
        let on_devices = self.hidden_to(sender, id).max(conversation.tail_at_deletion as u64) + 1
            ..=conversation.soft_deleted_seq as u64;
        if matches!(conversation.retention, Retention::UntilDelivered { .. })
            && on_devices.contains(&root)
        {
            return Ok(());
        }
        if let Ok(message) = self.visible_message(Some(sender), id, root) {
            return if message.thread().is_some() { Err(bad_request()) } else { Ok(()) };
        }
        let mut replies = self.stored_replies(id, root);
        replies.retain(|seq| {
            *seq > self.hidden_to(sender, id).max(conversation.soft_deleted_seq as u64)
        });
        let may_have_reply_on_device =
            matches!(conversation.retention, Retention::UntilDelivered { .. })
                && !on_devices.is_empty()
                && (conversation.tail_at_deletion as u64 + 1
                    ..=conversation.soft_deleted_seq as u64)
                    .contains(&root);
        let sees_reply =
            replies.iter().any(|seq| self.visible_message(Some(sender), id, *seq).is_ok());
        let is_allowed = sees_reply || may_have_reply_on_device || replies.len() >= REPLY_LOOKBACK;
        if is_allowed && self.threads.supports_stops { Ok(()) } else { Err(no_root()) }
    }

    pub(super) fn stored_replies(&self, id: &ConversationId, root: u64) -> Vec<u64> {
        let stored = self.threads.stored.range((id.clone(), 0)..(id.clone(), usize::MAX));
        let messages = stored.map(|(_, index)| &self.conversations[id].messages[*index]);
        messages.filter(|it| it.thread() == Some(root)).map(|it| it.seq).collect()
    }

    /// Posts, then restores the sender's read position if it skipped unread messages.
    pub(super) fn post_keeping_unread(&mut self, post: Command) -> Outcome {
        if self.safeguards.are_active {
            return self.command(post);
        }
        let Command::Post { user, .. } = post.clone() else { unreachable!("a post") };
        let read_in = |(id, conversation): (&ConversationId, &super::Conversation)| {
            Some((
                id.clone(),
                (conversation.members.get(&user)?.1, conversation.messages.len() as u64),
            ))
        };
        let before: BTreeMap<_, _> = self.conversations.iter().filter_map(read_in).collect();
        let reply = self.command(post)?;
        if let Reply::Sent { conversation: id, seq, .. } = &reply
            && let Some(&(read, tail)) = before.get(id)
            && read.max(self.conversations[id].tail_at_deletion as u64) < tail
            && tail < *seq
        {
            self.live(id)?.members.get_mut(&user).unwrap().1 = read;
            let own = self.threads.own_unread.entry((user, id.clone())).or_default();
            own.push(*seq);
            own.drain(..own.len().saturating_sub(MAX_OWN_UNREAD));
        }
        Ok(reply)
    }

    pub(super) fn is_own_unread(&self, user: &UserId, id: &ConversationId, seq: u64) -> bool {
        let own = self.threads.own_unread.get(&(user.clone(), id.clone()));
        own.is_some_and(|own| own.contains(&seq))
    }

    pub(super) fn amend(&mut self, versioned: VersionedEdit) -> Outcome {
        let VersionedEdit { end, version, follows, restarts, mentioned } = versioned;
        if mentioned.as_ref().is_some_and(|it| it.users.len() > MAX_MENTIONS) {
            return Err(too_large());
        }
        let StreamingEnd { edit: amendment, so_far, replaces_shown, is_final, .. } = end;
        let Amendment {
            actor,
            conversation: id,
            seq,
            client_id,
            attempt,
            asked,
            body,
            data,
            interrupts,
        } = amendment;
        if body.iter().chain(&so_far).any(|body| body.len() > MAX_BODY_BYTES) {
            return Err(too_large());
        }
        data.as_ref().map_or(Ok(()), |data| self.check_message_data(data))?;
        if body.is_none() && (mentioned.is_some() || data.is_none() && !interrupts) {
            return Err(bad_request());
        }
        let is_text = body.as_ref().is_some_and(|body| str::from_utf8(body).is_ok());
        if restarts && (interrupts || is_final || !is_text) {
            return Err(bad_request());
        }
        let keeps_text = body.is_none() && data.is_none();
        let user = if let Actor::User(user) = &actor { Some(user) } else { None };
        let requester = user.cloned().unwrap_or_else(UserId::feed);
        let request = Request::Amend(id.clone(), seq, body.clone(), data.clone(), interrupts);
        let request = asked.map_or(request, Request::Asked);
        let request = if restarts { Request::Restart(Box::new(request)) } else { request };
        if let Some(outcome) = self.deduplicate(&requester, &client_id, &request, attempt) {
            return outcome;
        }
        self.live(&id)?;
        let only_stops = is_final && body.is_none() && data.is_none();
        if let Some(user) = user {
            self.role(user, &id)?;
            if !only_stops {
                self.check_contributor(user, &id)?;
            }
        }
        self.check_not_importing(&id)?;
        let message = self.visible_message(user, &id, seq)?;
        if user.is_some_and(|user| {
            let is_reserved =
                message.is_system() && self.safeguards.are_active && !self.governed.by_backend;
            (*user != message.sender || is_reserved && !only_stops)
                && !(only_stops && self.may_stop(user, &id, message))
        }) {
            return Err(forbidden());
        }
        if mentioned.as_ref().is_some_and(|it| it.all)
            && !message.more.as_ref().is_some_and(|it| it.extras.mention_all)
        {
            user.map_or(Ok(()), |user| self.check_mention_of_all(user, &id))?;
        }
        if restarts {
            user.map_or(Ok(()), |user| self.check_writer(user, &id))?;
            let tone = message.more.as_ref().map(|more| more.extras.tone);
            if matches!(tone, Some(Tone::System | Tone::Notice)) {
                return Err(bad_request());
            }
        }
        let followed = follows.and_then(|it| Some(self.remembered(&requester, &it)?.number));
        let (current, before) = (
            self.version_of(&id, seq),
            (message.clone(), self.version_of(&id, seq), self.field_versions(&id, seq)),
        );
        let replaced = [body.is_some() || interrupts, data.is_some()];
        let replaces_nothing_newer = self.safeguards.are_active
            && user.is_some()
            && !self.governed.by_backend
            && version < Some(current)
            && (0..2)
                .all(|field| !replaced[field] || Some(before.2[field]) <= version.max(followed));
        if version.is_some()
            && ![version, followed].contains(&Some(current))
            && !replaces_nothing_newer
        {
            return Err(Rejection::Outdated);
        }
        let was_streaming = message.progress() == Progress::Streaming;
        let body = match message.progress() {
            _ if !interrupts => body,
            Progress::Streaming => body.or(so_far),
            Progress::Interrupted { .. } if is_final => body,
            _ => return Err(bad_request()),
        };
        let differs = body.as_ref().is_some_and(|body| !body.starts_with(&message.body));
        let is_stopped = !restarts && self.threads.stopped.contains(&(id.clone(), seq));
        if is_stopped && only_stops {
            let reply =
                Reply::Revised { seq: user.map_or(0, |user| self.tail(user)), at_ms: self.now_ms };
            return self.record_request(requester, client_id, request, attempt, reply);
        }
        if is_stopped && body.is_some() && !(user.is_none() && (differs || is_final)) {
            return Err(forbidden());
        }
        let replaces = self.threads.supports_stops && (replaces_shown || differs);
        if !keeps_text && (replaces || restarts || !was_streaming) {
            self.is_allowed(&actor, &id, Permission::Edit)?;
        }
        self.governed.record_change(&id, seq);
        let (at_ms, event, index) = (self.now_ms, self.next_event_position(), seq as usize - 1);
        let conversation = self.live(&id)?;
        conversation.changes.extend(event.map(|event| (index, event)));
        let message = &mut conversation.messages[index];
        let earlier_ms = message.more.as_ref().and_then(|more| more.edited_at_ms);
        let has_body = body.is_some();
        let ends_streaming =
            edit(message, body, interrupts || is_stopped, replaces, at_ms) && !restarts;
        let restarted_ms = restarts.then(|| at_ms.max(earlier_ms.map_or(0, |ms| ms + 1)));
        if restarts {
            let more = message.more.get_or_insert_default();
            (more.edited_at_ms, more.extras.progress) = (restarted_ms, Progress::Streaming);
        }
        if let Some(it) = mentioned {
            let extras = &mut message.more.get_or_insert_default().extras;
            (extras.mentions, extras.mention_all) = (it.users, it.all);
        }
        if let Some(data) = data {
            message.more.get_or_insert_default().extras.data = data;
        }
        if is_final && !matches!(message.progress(), Progress::Whole | Progress::Streaming) {
            self.threads.stopped.insert((id.clone(), seq));
        }
        if restarts {
            self.threads.stopped.remove(&(id.clone(), seq));
            self.threads.stored.insert((id.clone(), index));
        }
        self.finish_edit(&id, before, has_body, restarts);
        self.notify_of_revision(&id, index, ends_streaming);
        let seq = user.map_or(0, |user| self.tail(user));
        self.record_request(requester, client_id, request, attempt, Reply::Revised { seq, at_ms })?;
        Ok(Reply::Revised { seq, at_ms: restarted_ms.unwrap_or(at_ms) })
    }

    /// Notifies members and the feed of a revision. `ends_streaming` marks the end of a streaming message.
    pub(super) fn notify_of_revision(
        &mut self,
        id: &ConversationId,
        index: usize,
        ends_streaming: bool,
    ) {
        let reference = Reference::Revision(id.clone(), index);
        for (member, _) in self.members(id) {
            self.notify(&member, reference.clone());
        }
        self.emit_event(if ends_streaming {
            Event::Finished(reference)
        } else {
            Event::Queued(reference)
        });
    }

    /// Counts the stored replies of each thread.
    pub(super) fn recount_replies(&mut self) {
        let Self { threads: Threads { stored, last, .. }, conversations, .. } = self;
        stored.retain(|(id, index)| !conversations[id].messages[*index].is_recalled());
        for ((id, root), last) in last {
            let messages = &mut conversations.get_mut(id).unwrap().messages;
            let own = stored.range((id.clone(), 0)..(id.clone(), usize::MAX));
            let count = own.filter(|(_, index)| messages[*index].thread() == Some(*root)).count();
            let first = &mut messages[*root as usize - 1];
            if !first.is_recalled() {
                first.more.get_or_insert_default().extras.replies =
                    Replies { count: count as u64, last: *last };
            }
        }
    }

    /// The messages of a conversation that were ever replied to in a thread.
    pub(crate) fn roots(&self, id: &ConversationId) -> Vec<u64> {
        self.threads.last.keys().filter(|(of, _)| of == id).map(|(_, root)| *root).collect()
    }

    /// How many replies in a thread are neither recalled nor past their own lifetime. The conversation's retention ends
    /// the first message before them.
    pub(crate) fn reply_count(&self, id: &ConversationId, root: u64, now_ms: u64) -> u64 {
        let messages = self.conversations[id].messages.iter();
        messages.filter(|it| it.thread() == Some(root) && is_visible(it, now_ms)).count() as u64
    }

    /// The stored messages that are streaming, with their sequences and times.
    pub(crate) fn streaming(&self) -> Vec<(ConversationId, u64, u64)> {
        let streaming = |(id, index): &(ConversationId, usize)| {
            let message = &self.conversations[id].messages[*index];
            (message.progress() == Progress::Streaming).then(|| {
                (
                    id.clone(),
                    message.seq,
                    message.more.as_ref().and_then(|it| it.edited_at_ms).unwrap_or(message.at_ms),
                )
            })
        };
        self.threads.stored.iter().filter_map(streaming).collect()
    }

    /// The messages whose changes are in a user's queue, each with whether this device has yet to acknowledge one.
    pub(crate) fn changes_for(
        &self,
        user: &UserId,
        device: &DeviceId,
    ) -> BTreeMap<(&ConversationId, u64), bool> {
        let record = &self.users[user];
        let acknowledged = record.trimmed.max(record.devices[device].1 as usize);
        // A long backlog is not scanned.
        let is_long = record.queue.len() - acknowledged > 1_000;
        let changes =
            record.queue.iter().enumerate().filter_map(|(item, reference)| match reference {
                Reference::Revision(id, index) => {
                    Some(((id, *index as u64 + 1), item >= acknowledged || is_long))
                }
                _ => None,
            });
        let mut all = BTreeMap::new();
        // The newest change decides.
        all.extend(changes);
        all
    }
}
