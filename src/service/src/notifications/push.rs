//! Derives push notifications for offline devices from the feed.
//!
//! A device is not notified of what it has acknowledged, or what its user has read elsewhere. [`grace`](super::grace)
//! decides when.

use std::ops::RangeInclusive;
use std::time::Duration;

use data_encoding::HEXLOWER;
use roost_protocol::{CompactString, SetPush};
use roost_storage::Fault;
use roost_storage::members::MemberChange;
use roost_storage::messages::{Message, Progress};
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::queues::{Item, ItemContent};
use roost_storage::store::{MetadataKey, View};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::rule;
use crate::conversations::conversation_kind_out;
use crate::policies::{Policies, PushTokens};
use crate::profiles::stored::decode_profile;
use crate::webhooks::batch::Source;

/// The webhook kinds that select notifications, previews and names.
pub(crate) const KINDS: [&str; 3] = roost_api::webhooks::PUSH_KINDS;
/// How old a message is before a user with a foreground connection is notified of it.
pub(crate) const ACK_GRACE: Duration = Duration::from_secs(5);
/// Time for clients to reconnect after this node starts.
pub const RECONNECT_GRACE: Duration = Duration::from_secs(10);
/// Members per scan.
const MEMBERS_PER_SCAN: usize = 250;
/// Events per scan for the next one of a large conversation.
const EVENTS_PER_SCAN: usize = 100;
/// Characters of a preview.
const PREVIEW_CHARS: usize = 120;

/// A device's push registration, stored as a metadata record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushToken {
    /// The token that the push service issued.
    #[serde(with = "crate::settings::long_text")]
    pub token: CompactString,
    /// The service, by the application's own name for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<CompactString>,
}

impl PushToken {
    pub fn of(request: SetPush) -> Option<Self> {
        let SetPush { token, service, .. } = request;
        token.filter(|token| !token.is_empty()).map(|token| Self { token, service })
    }

    /// The token in a device's record, unless another device registered it later: one of the same user, or under
    /// [`PushTokens::Exclusive`] any.
    pub fn read(
        view: &View<'_>,
        policy: PushTokens,
        (user, device): (&UserId, &DeviceId),
        record: &[u8],
    ) -> Result<Option<Self>, Fault> {
        if view.is_push_token_taken(user, device, record)?
            && (policy == PushTokens::Exclusive
                || view.push_token_holder(user, record)?.as_ref() != Some(device))
        {
            return Ok(None);
        }
        Ok(serde_json::from_slice(record).ok())
    }

    /// Makes an event of some fields, for the device that has this token.
    pub(crate) fn event(&self, id: &str, to: (&UserId, &DeviceId), mut fields: Value) -> Value {
        fields["id"] = id.into();
        fields["kind"] = "push".into();
        fields["user"] = to.0.as_str().into();
        fields["device"] = to.1.as_str().into();
        fields["token"] = self.token.as_str().into();
        if let Some(service) = &self.service {
            fields["service"] = service.as_str().into();
        }
        fields
    }
}

/// The content and audience of a webhook's notifications.
#[derive(Debug, Clone, Copy)]
pub struct Style {
    preview: bool,
    context: bool,
    tokens: PushTokens,
    /// Whether [badges](super::badges) are recorded. Before all nodes can, each read withdraws notifications.
    has_badges: bool,
    /// Whether the members of large conversations are left to the [backlog](super::backlog).
    skips_large: bool,
}

impl Style {
    pub(crate) fn new(kinds: &[String], policies: &Policies) -> Self {
        let [_, preview, context] = KINDS.map(|request| kinds.iter().any(|kind| kind == request));
        Self::showing(preview, context, policies, true)
    }

    pub fn showing(preview: bool, context: bool, policies: &Policies, has_badges: bool) -> Self {
        Self {
            preview,
            context: context || preview,
            tokens: policies.push_tokens,
            has_badges,
            skips_large: false,
        }
    }

    pub(crate) fn without_large(self) -> Self {
        Self { skips_large: true, ..self }
    }
}

/// A notification, still without its badge.
#[derive(Debug)]
pub struct Notice {
    pub user: UserId,
    pub device: DeviceId,
    pub conversation: ConversationId,
    /// The message's sequence.
    pub(crate) seq: u64,
    /// When the message ends, in milliseconds since the Unix epoch.
    pub expires_at_ms: Option<u64>,
    /// When the message is [`ACK_GRACE`] old, in milliseconds since the Unix epoch.
    pub(crate) due_ms: u64,
    pub event: Value,
}

/// The result of one scan.
#[derive(Debug, Default)]
pub(crate) struct Notices {
    pub(crate) found: Vec<Notice>,
    /// Users whose unread count may be lower, and from when on, in milliseconds since the Unix epoch.
    pub(crate) badge_checks: Vec<(UserId, u64)>,
    /// The member after whom the next scan resumes.
    pub(crate) next: Option<UserId>,
    /// Whether the members were passed over, because they are many.
    pub(crate) is_large: bool,
}

/// When a message has been complete for [`ACK_GRACE`], in milliseconds since the Unix epoch.
fn due_ms(message: &Message) -> u64 {
    let at_ms = match message.progress() {
        Progress::Finished { at_ms } | Progress::Interrupted { at_ms } => at_ms,
        _ => message.at_ms,
    };
    at_ms.saturating_add(ACK_GRACE.as_millis() as u64)
}

/// Whether an event triggers its message's notification: the send, or the end of streaming.
fn notifies(event: &ItemContent) -> bool {
    match event {
        ItemContent::Message { message, .. } => {
            message.notifies() && message.progress() == Progress::Whole
        }
        ItemContent::Finished { message, .. } => {
            message.notifies()
                && !(matches!(message.progress(), Progress::Interrupted { .. })
                    && message.body.is_empty()
                    && message.files().is_empty())
        }
        _ => false,
    }
}

/// Whether an event concerns all members of a conversation that has a stream.
fn is_large(view: &View<'_>, event: &ItemContent) -> bool {
    match event {
        ItemContent::Message { conversation, .. } | ItemContent::Finished { conversation, .. } => {
            notifies(event) && view.has_stream(conversation)
        }
        ItemContent::Recalled { conversation, .. }
        | ItemContent::Conversation { conversation, .. } => view.has_stream(conversation),
        _ => false,
    }
}

/// Scans a bounded number of these events. Returns the first one of a large conversation, or as `Err` the last one
/// scanned.
pub(crate) fn next_large(
    view: &View<'_>,
    events: RangeInclusive<u64>,
    now_ms: u64,
) -> Result<Result<u64, u64>, Fault> {
    let (mut after, last) = (events.start().saturating_sub(1), *events.end());
    // The first event usually matches, so read it alone first.
    for max in [1, EVENTS_PER_SCAN] {
        for item in view.queue_page(&UserId::feed(), after, max, now_ms)?.items {
            if item.seq <= last && is_large(view, &item.content) {
                return Ok(Ok(item.seq));
            }
            after = item.seq;
        }
    }
    Ok(Err(if after < *events.start() { last } else { after }))
}

/// The notifications that an event causes for some of its conversation's members. `seq` is its feed position.
pub(crate) fn notices_for_event(
    view: &View<'_>,
    source: &Source,
    seq: u64,
    after: Option<&UserId>,
    style: Style,
    now_ms: u64,
) -> Result<Notices, Fault> {
    let Some(item) = event(view, seq, now_ms)? else { return Ok(Notices::default()) };
    let id = source.event_id(seq);
    let mut context = EventContext { view, id: &id, style, now_ms, notices: Notices::default() };
    let is_skipped = style.skips_large && is_large(view, &item.content);
    context.notices.is_large = is_skipped;
    let notifies = notifies(&item.content);
    let badge_checks = match item.content {
        ItemContent::Message { conversation, message }
        | ItemContent::Finished { conversation, message } => {
            if notifies && !is_skipped {
                let members = context.members(&conversation, after)?;
                // Only members have preferences, so this page covers the page of members.
                let preferences =
                    view.preferences_of_members(&conversation, after, MEMBERS_PER_SCAN)?;
                let members = members.into_iter().map(|user| {
                    let preference_index =
                        preferences.binary_search_by(|(member, _)| member.cmp(&user));
                    (user, preference_index.is_ok_and(|index| preferences[index].1.is_quiet))
                });
                context.notify_members(&conversation, &message, members)?;
            }
            // Sending marks all earlier messages as read.
            vec![message.sender]
        }
        ItemContent::Read { conversation, user, seq } if !style.has_badges => {
            let fields = json!({ "conversation": conversation, "withdrawn": seq });
            context.notify_devices(&user, (&conversation, seq, false), &fields, || Ok(true))?;
            Vec::new()
        }
        ItemContent::Member { change: MemberChange::Joined, .. } => Vec::new(),
        ItemContent::Read { user, .. } | ItemContent::Member { user, .. } => vec![user],
        ItemContent::Recalled { conversation, .. }
        | ItemContent::Conversation { conversation, .. }
            if !is_skipped =>
        {
            context.members(&conversation, after)?
        }
        _ => Vec::new(),
    };
    context.notices.badge_checks.extend(badge_checks.into_iter().map(|user| (user, now_ms)));
    Ok(context.notices)
}

/// The notifications of an event for one user's devices, as far as they are still wanted.
pub(crate) fn notices_for_user(
    view: &View<'_>,
    source: &Source,
    seq: u64,
    user: &UserId,
    style: Style,
    now_ms: u64,
) -> Result<Vec<Notice>, Fault> {
    let id = source.event_id(seq);
    let mut context = EventContext { view, id: &id, style, now_ms, notices: Notices::default() };
    if let Some(
        ItemContent::Message { conversation, message }
        | ItemContent::Finished { conversation, message },
    ) = event(view, seq, now_ms)?.map(|item| item.content).filter(notifies)
    {
        let member = (user.clone(), view.is_quiet(&conversation, user)?);
        context.notify_members(&conversation, &message, [member].into_iter())?;
    }
    Ok(context.notices.found)
}

/// An event of the feed, unless it was trimmed.
fn event(view: &View<'_>, seq: u64, now_ms: u64) -> Result<Option<Item>, Fault> {
    let page = view.queue_page(&UserId::feed(), seq - 1, 1, now_ms)?;
    Ok(page.items.into_iter().next().filter(|item| item.seq == seq))
}

struct EventContext<'a> {
    view: &'a View<'a>,
    id: &'a str,
    style: Style,
    now_ms: u64,
    notices: Notices,
}

impl EventContext<'_> {
    /// The next members of a conversation.
    fn members(
        &mut self,
        id: &ConversationId,
        after: Option<&UserId>,
    ) -> Result<Vec<UserId>, Fault> {
        let members = self.view.members_after(id, after, MEMBERS_PER_SCAN + 1)?;
        let more = members.len() > MEMBERS_PER_SCAN;
        let members: Vec<UserId> =
            members.into_iter().take(MEMBERS_PER_SCAN).map(|(user, _)| user).collect();
        self.notices.next = members.last().filter(|_| more).cloned();
        Ok(members)
    }

    /// Notifies members of a message; each comes with whether it has turned notifications off.
    fn notify_members(
        &mut self,
        conversation: &ConversationId,
        message: &Message,
        members: impl Iterator<Item = (UserId, bool)>,
    ) -> Result<(), Fault> {
        let (view, style, seq) = (self.view, self.style, message.seq);
        let Some(record) = view.conversation(conversation)? else { return Ok(()) };
        let mut fields = json!({
            "conversation": conversation, "seq": seq, "sender": message.sender,
            "at_ms": message.at_ms,
        });
        if let Some(thread) = message.thread() {
            fields["thread"] = thread.into();
        }
        let mut texts = vec![("preview", preview_text(message).filter(|_| style.preview))];
        if style.context {
            let profile = view.metadata(&MetadataKey::User(message.sender.clone()))?;
            let profile = profile.and_then(|metadata| decode_profile(&metadata));
            fields["conversation_kind"] = json!(conversation_kind_out(record.kind));
            texts.extend([
                ("sender_name", profile.and_then(|profile| profile.name).map(String::from)),
                ("conversation_name", record.name.clone()),
                ("content_type", message.content_type.as_deref().map(String::from)),
            ]);
        }
        for (name, text) in texts {
            if let Some(text) = text {
                fields[name] = text.into();
            }
        }
        let was_streaming = message.progress() != Progress::Whole;
        let (first, now_ms) = (self.notices.found.len(), self.now_ms);
        for (user, is_quiet) in members {
            if !rule::is_addressed(view, (conversation, message), (&user, is_quiet))? {
                continue;
            }
            if style.context {
                fields["mentioned"] = message.calls(&user).into();
            }
            let is_wanted =
                || rule::is_wanted(view, (conversation, &record), message, &user, now_ms);
            if self.notify_devices(&user, (conversation, seq, was_streaming), &fields, is_wanted)? {
                self.notices.badge_checks.extend(message.expires_at_ms.map(|ms| (user, ms)));
            }
        }
        for notice in &mut self.notices.found[first..] {
            (notice.expires_at_ms, notice.due_ms) = (message.expires_at_ms, due_ms(message));
        }
        Ok(())
    }

    /// Adds notifications for a user's devices that have a push token and have not acknowledged the message (or the end
    /// of its streaming). Returns whether there were any.
    fn notify_devices(
        &mut self,
        user: &UserId,
        (conversation, seq, was_streaming): (&ConversationId, u64, bool),
        fields: &Value,
        is_wanted: impl FnOnce() -> Result<bool, Fault>,
    ) -> Result<bool, Fault> {
        let (view, before) = (self.view, self.notices.found.len());
        let records = view.device_metadata(user)?;
        if records.is_empty() || !is_wanted()? {
            return Ok(false);
        }
        let awaits = if was_streaming { View::awaits_change } else { View::awaits };
        for (device, record) in records {
            if let Some(token) = PushToken::read(view, self.style.tokens, (user, &device), &record)?
                && awaits(view, user, &device, conversation, seq)?
            {
                let id = format!("{}-{}", self.id, device_hash(user, &device));
                let event = token.event(&id, (user, &device), fields.clone());
                let (user, conversation) = (user.clone(), conversation.clone());
                self.notices.found.push(Notice {
                    user,
                    device,
                    conversation,
                    seq,
                    expires_at_ms: None,
                    due_ms: 0,
                    event,
                });
            }
        }
        Ok(self.notices.found.len() > before)
    }
}

/// A short, stable identifier for a device.
fn device_hash(user: &UserId, device: &DeviceId) -> String {
    let hash = Sha256::new()
        .chain_update([u8::try_from(user.as_str().len()).unwrap_or(u8::MAX)])
        .chain_update(user.as_str())
        .chain_update(device.as_str())
        .finalize();
    HEXLOWER.encode(&hash[..8])
}

/// A text message's preview.
fn preview_text(message: &Message) -> Option<String> {
    Some(roost_search::body_text(message)?.chars().take(PREVIEW_CHARS).collect())
}
