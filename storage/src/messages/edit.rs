//! Edits: a message's body or data changes, or a streaming message ends.

use std::collections::BTreeMap;

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::extras::Progress;
use super::limits::MAX_BODY_BYTES;
use super::model::{Amendment, Change, Message};
use super::revise::require_visible_message;
use super::send::check_message_data;
use super::stops::{StreamingEnd, is_stopped, may_stop};
use super::{conflicts, keys, regeneration};
use crate::command::{Fingerprint, Rejection, Reply};
use crate::legal_holds::{Loss, copies};
use crate::members::rights::{
    Action, check_visible, permit, permit_revision, permit_system_revision,
};
use crate::messages::{MAX_MENTIONS, Mentioned, mentions};
use crate::model::{ClientId, ConversationId, UserId};
use crate::store::apply::check_len;
use crate::store::apply::check_size;
use crate::store::dedup::{DedupKeyRef, DedupOutcome, fields_fingerprint};
use crate::store::metadata;
use crate::store::tx::{Admission, Refusal, Ticket, Tx};
use crate::{signals, version};

/// A change to a message; see [`Amendment`] and [`StreamingEnd`].
#[derive(Default)]
pub(crate) struct Edit {
    pub(crate) body: Option<Bytes>,
    pub(crate) data: Option<BTreeMap<CompactString, CompactString>>,
    pub(crate) interrupts: bool,
    pub(crate) replaces_shown: bool,
    pub(crate) is_final: bool,
    pub(crate) restarts: bool,
    /// Whether it only interrupts. A body is then the text so far, and not the editor's.
    pub(crate) keeps_text: bool,
    pub(crate) mentioned: Option<Mentioned>,
}

/// An edit that depends on the message's version, streams the message again, or changes whom it mentions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredEdit", into = "StoredEdit")]
pub struct VersionedEdit {
    pub end: StreamingEnd,
    /// The [version](Message::version) that the message must have. For a user, only what the edit replaces must be as it was then.
    pub version: Option<u64>,
    /// An earlier edit by the same actor. The version that it gave the message is accepted too.
    pub follows: Option<ClientId>,
    /// Whether the message streams again, starting with the edit's body.
    pub restarts: bool,
    /// Whom the message mentions from now on. Since version 22.
    pub mentioned: Option<Mentioned>,
}

#[derive(Serialize, Deserialize)]
struct StoredEdit(StreamingEnd, Option<u64>, Option<ClientId>, EditTail);

/// The first two variants encode like `restarts`, which was the last field.
#[derive(Serialize, Deserialize)]
enum EditTail {
    Plain,
    Restarts,
    Mentions(bool, Mentioned),
}

impl From<VersionedEdit> for StoredEdit {
    fn from(VersionedEdit { end, version, follows, restarts, mentioned }: VersionedEdit) -> Self {
        let tail = match mentioned {
            Some(mentioned) => EditTail::Mentions(restarts, mentioned),
            None if restarts => EditTail::Restarts,
            None => EditTail::Plain,
        };
        Self(end, version, follows, tail)
    }
}

impl From<StoredEdit> for VersionedEdit {
    fn from(StoredEdit(end, version, follows, tail): StoredEdit) -> Self {
        let (restarts, mentioned) = match tail {
            EditTail::Plain => (false, None),
            EditTail::Restarts => (true, None),
            EditTail::Mentions(restarts, mentioned) => (restarts, Some(mentioned)),
        };
        Self { end, version, follows, restarts, mentioned }
    }
}

impl VersionedEdit {
    /// An edit without a condition.
    pub fn new(end: StreamingEnd) -> Self {
        Self { end, version: None, follows: None, restarts: false, mentioned: None }
    }

    /// The state machine version that this value needs.
    pub(crate) fn required_version(&self) -> u32 {
        if self.mentioned.is_some() { version::CHANNELS } else { version::MESSAGE_VERSIONS }
    }

    /// The condition is left out: an earlier attempt may have reached a node that ignored it.
    pub(crate) fn fingerprint(&self) -> Fingerprint {
        let plain = self.end.edit.fingerprint();
        if self.restarts { fields_fingerprint(b"restart", &plain) } else { plain }
    }
}

pub(crate) fn amend(tx: &mut Tx<'_>, end: StreamingEnd) -> Result<Reply, Refusal> {
    amend_if_current(tx, VersionedEdit::new(end))
}

/// Like [`amend`], with the resulting version in the reply.
pub(crate) fn amend_version(tx: &mut Tx<'_>, edit: VersionedEdit) -> Result<Reply, Refusal> {
    let (requester, client_id) = (edit.end.edit.requester(), edit.end.edit.client_id.clone());
    let reply = amend_if_current(tx, edit)?;
    let Reply::Revised { seq, at_ms } = reply else { return Ok(reply) };
    let accepted = tx.accepted_at(DedupKeyRef { sender: &requester, client_id: &client_id })?;
    Ok(Reply::Edited { seq, at_ms, version: accepted.map_or(0, Change::number) })
}

fn amend_if_current(tx: &mut Tx<'_>, versioned: VersionedEdit) -> Result<Reply, Refusal> {
    let fingerprint = versioned.fingerprint();
    let VersionedEdit { end, version, follows, restarts, mentioned } = versioned;
    check_size("mentions", mentioned.as_ref().map_or(0, |it| it.users.len()), MAX_MENTIONS)?;
    let keeps_text = end.only_interrupts();
    let only_stops = end.is_final && keeps_text;
    let StreamingEnd { edit: requested, so_far, replaces_shown, is_final } = end;
    check_len("bytes of the body", so_far.as_ref(), MAX_BODY_BYTES)?;
    let requester = requested.requester();
    let Amendment { actor, conversation, seq, client_id, attempt, body, data, interrupts, .. } =
        requested;
    check_len("bytes of the body", body.as_ref(), MAX_BODY_BYTES)?;
    data.as_ref().map_or(Ok(()), |data| check_message_data(tx, data))?;
    if mentioned.is_some() && body.is_none() {
        return Err(Rejection::BadRequest("`mentions` goes with a `body`".to_owned()).into());
    }
    if body.is_none() && data.is_none() && !interrupts {
        return Err(Rejection::BadRequest("an edit needs `body` or `data`".to_owned()).into());
    }
    let is_text = body.as_ref().is_some_and(|body| str::from_utf8(body).is_ok());
    if restarts && (!is_text || interrupts || is_final) {
        let reason = "`streaming` goes with text, and with neither `interrupted` nor `final`";
        return Err(Rejection::BadRequest(reason.to_owned()).into());
    }
    let key = DedupKeyRef { sender: &requester, client_id: &client_id };
    let ticket = match tx.admit(key, fingerprint, attempt)? {
        Admission::Duplicate(reply) => return Ok(reply),
        Admission::New(ticket) => ticket,
    };
    let user = actor.user();
    let action = if only_stops { Action::Stop } else { Action::Finish };
    let (head, role) = permit(tx, user, &conversation, action)?;
    let old = require_visible_message(tx, &conversation, &head, seq)?;
    check_visible(tx, user, (&conversation, &head), seq)?;
    if let Some(user) = user
        && !(only_stops && may_stop(tx, user, &conversation, &old)?)
    {
        permit_revision((user, role), &old.sender, Action::Edit)?;
        permit_system_revision(tx, role, &old, Action::Edit)?;
    }
    let mentions_all = old.more.as_ref().is_some_and(|more| more.extras.mention_all);
    if mentioned.as_ref().is_some_and(|it| it.all && !mentions_all) {
        permit(tx, user, &conversation, Action::MentionAll)?;
    }
    if restarts {
        permit(tx, user, &conversation, Action::Write)?;
        if old.is_system() {
            return Err(Rejection::BadRequest("a `system` message cannot stream".to_owned()).into());
        }
    }
    if let Some(version) = version.filter(|version| *version != old.version()) {
        let earlier =
            follows.as_ref().map(|client_id| DedupKeyRef { sender: &requester, client_id });
        let accepted = earlier.map(|key| tx.accepted_at(key)).transpose()?.flatten();
        // A backend's condition is on the whole message, since it may compute one field from the other.
        let compares_fields = !tx.before(version::SAFE_DEFAULTS)
            && user.is_some()
            && !tx.ledger.by_backend
            && version < old.version();
        let is_current = if compares_fields {
            let known = version.max(accepted.map_or(0, Change::number));
            let changed = conflicts::versions(tx, &conversation, &old)?;
            (body.is_none() && !interrupts || changed.body <= known)
                && (data.is_none() || changed.data <= known)
        } else {
            accepted.is_some() && accepted == old.changed
        };
        if !is_current {
            return Err(Rejection::Outdated.into());
        }
    }
    let is_streaming = old.progress() == Progress::Streaming;
    // The sender of an interrupted message may still be writing.
    let stops_late = is_final && matches!(old.progress(), Progress::Interrupted { .. });
    if interrupts && !is_streaming && !stops_late {
        return Err(Rejection::BadRequest("this message is not streaming".to_owned()).into());
    }
    let body = body.or(so_far.filter(|_| interrupts && is_streaming));
    edit(
        tx,
        (user, ticket),
        (&conversation, &old),
        Edit { body, data, interrupts, replaces_shown, is_final, restarts, keeps_text, mentioned },
    )
}

/// Applies an authorized edit, unless the message was stopped. The reply names the item in the editor's queue, if a user
/// edits.
pub(super) fn edit(
    tx: &mut Tx<'_>,
    (user, ticket): (Option<&UserId>, Ticket),
    (conversation, old): (&ConversationId, &Message),
    Edit { body, data, interrupts, replaces_shown, is_final, restarts, keeps_text, mentioned }: Edit,
) -> Result<Reply, Refusal> {
    let edited_at_ms = old.more.as_ref().and_then(|more| more.edited_at_ms);
    // Each run of a streaming message has its own time.
    let at_ms = tx.now_ms().max(edited_at_ms.filter(|_| restarts).map_or(0, |ms| ms + 1));
    let is_stopped = !restarts && is_stopped(tx, conversation, old)?;
    let extends_text = body.as_ref().is_none_or(|body| body.starts_with(&old.body));
    // A stop also blocks a backend from appending, since it may be the streaming writer. It can still replace the text.
    if is_stopped && body.is_some() && (user.is_some() || extends_text && !is_final) {
        return Err(Rejection::stopped().into());
    }
    let is_repeated_stop = is_stopped && body.is_none() && data.is_none();
    let is_replaced = (replaces_shown || !extends_text) && !tx.before(version::STOPS);
    // Writing a streamed message, or cutting it short, is part of sending it.
    let continues = old.progress() == Progress::Streaming && !is_replaced && !restarts;
    if user.is_some() && !continues && !keeps_text {
        permit(tx, user, conversation, Action::Edit)?;
    }
    let progress = match old.progress() {
        _ if restarts => Progress::Streaming,
        Progress::Streaming if interrupts => Progress::Interrupted { at_ms },
        Progress::Streaming if body.is_some() => Progress::Finished { at_ms },
        Progress::Interrupted { at_ms } if body.is_some() && !interrupts && !is_stopped => {
            Progress::Finished { at_ms }
        }
        same => same,
    };
    let ends_streaming = old.progress() == Progress::Streaming && progress != Progress::Streaming;
    let mut new = Message { changed: tx.logical_time(), ..old.clone() };
    if !tx.before(version::METADATA) {
        let more = new.more.get_or_insert_default();
        // The final body of a streamed message is not marked as an edit if it extends the streamed text.
        if body.is_some() && (is_replaced || restarts || progress == more.extras.progress) {
            more.edited_at_ms = Some(at_ms);
        }
        more.extras.progress = progress;
        if let Some(data) = data {
            more.extras.data = data;
        }
        if let Some(Mentioned { users, all }) = mentioned.clone() {
            (more.extras.mentions, more.extras.mention_all) = (users, all);
        }
    }
    let has_result = body.is_some() || ends_streaming;
    if let Some(body) = body {
        new.body = body;
    }
    if !tx.before(version::SAFE_DEFAULTS) && !is_repeated_stop {
        if restarts {
            regeneration::save(tx, conversation, old)?;
        } else if has_result {
            regeneration::settle(tx, conversation, &mut new)?;
        }
        conflicts::record(tx, conversation, old, &new)?;
    }
    if mentioned.is_some() && !is_repeated_stop {
        mentions::record(tx, conversation, &new)?;
    }
    // The text of a streamed message that only grows is not lost.
    let [old_data, new_data] = [old, &new].map(|it| it.more.iter().flat_map(|it| &it.extras.data));
    if !(ends_streaming && extends_text || old.body == new.body) || old_data.ne(new_data) {
        copies::keep(tx, conversation, [old], Loss::Edited)?;
    }
    let slot = tx.conversation_slot(conversation)?;
    tx.load_members(slot)?;
    let editor_slot = user.map(|user| tx.user_slot(user)).transpose()?;
    if ends_streaming {
        metadata::put(tx, signals::keys::streaming(conversation, old.seq), None)?;
    }
    if restarts {
        metadata::put_value(tx, signals::keys::streaming(conversation, old.seq), Some(&at_ms))?;
        metadata::put(tx, keys::stopped(conversation, old.seq), None)?;
    }
    if is_final && new.has_stopped_streaming() {
        metadata::put_value(tx, keys::stopped(conversation, old.seq), Some(&()))?;
    }
    Ok(tx.write(|to| {
        if ends_streaming {
            to.finish(slot, old, new);
        } else if !is_repeated_stop {
            to.revise(slot, old, new);
        }
        let seq = editor_slot.map_or(0, |editor_slot| to.tail(editor_slot));
        to.record_request(ticket, DedupOutcome::Revised { seq });
        Reply::Revised { seq, at_ms }
    }))
}
