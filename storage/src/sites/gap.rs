//! The messages that were written at a hub after its backup, and that a site still has.
//!
//! A site could forge them, so the restored hub's administrator chooses whether they return. Those that were written at a site
//! come from that site's outbox.

use serde::{Deserialize, Serialize};

use super::copies::{self, NewCopy};
use super::registry::{self, Site, SiteState};
use super::relayed::{check_text, open_direct};
use super::{
    Action, MessageId, Origin, Recovered, Request, Want, mirror, outbox, rejection_of, require,
    require_users, wants,
};
use crate::Fault;
use crate::command::Rejection;
use crate::files::query::FileLookup as _;
use crate::files::{FileCopy, awaited};
use crate::imports::record::check_not_held;
use crate::messages::revise::recall;
use crate::messages::{Message, NOTICE_TYPE};
use crate::model::{ConversationId, SiteId, UserId};
use crate::store::View;
use crate::store::apply::restored;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::users::query::DeletionLookup as _;

/// Messages that are read at a time.
const STEP: u64 = 100;

/// Where a hub's backup ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cutoff {
    /// The time of its last entry, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The number in the ID of its next group.
    pub next_number: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Choice {
    /// The site sends them to the hub.
    Trust,
    /// The site recalls them.
    Discard,
}

/// What a restored hub has yet to settle with one site. No state goes down meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub cutoff: Cutoff,
    /// How many the site has, less those that have returned; `None` until it has said so.
    pub messages: Option<u64>,
    pub choice: Option<Choice>,
}

/// One of these messages at a site. They sort in the order of their arrival.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LostMessage {
    /// By the site's clock, in milliseconds since the Unix epoch.
    pub arrived_ms: u64,
    pub conversation: ConversationId,
    pub seq: u64,
}

impl Gap {
    /// The gap of the running restore. It includes one from an earlier restore that is still open.
    pub(super) fn of_restore(tx: &Tx<'_>, open: Option<Self>) -> Result<Self, Fault> {
        // The ledger already has the time of the restore's own entry.
        let own = Cutoff { at_ms: tx.hot.state.now_ms, next_number: restored::next_number(tx)? };
        Ok(Self { cutoff: open.map_or(own, |it| it.cutoff), messages: None, choice: None })
    }

    /// The gap without its count and the choice, which the site and the administrator must give again.
    pub(super) fn reopened(self) -> Self {
        Self { messages: None, choice: None, ..self }
    }

    /// Whether both are about one restore and one choice.
    pub fn matches(&self, other: &Self) -> bool {
        (self.cutoff, self.choice) == (other.cutoff, other.choice)
    }
}

/// Records the administrator's choice, which is required once the site has counted any message.
pub(super) fn choose(
    name: &SiteId,
    site: &mut Site,
    choice: Option<Choice>,
) -> Result<(), Rejection> {
    let Some(gap) = &mut site.gap else { return Ok(()) };
    gap.choice = choice.or(gap.choice);
    match gap.messages.filter(|_| gap.choice.is_none()) {
        Some(count) => Err(Rejection::BadRequest(format!(
            "site {name} has messages that were written here after the backup: {count}. It could have forged them. \
             `roost site resume {name} --trust` takes them back, and `--discard` removes them there"
        ))),
        None => Ok(()),
    }
}

/// Records how many messages a site has left. Without any the gap ends, and without a choice the site waits for one.
pub(super) fn record_count(site: &mut Site, told: Gap) {
    if site.gap.is_some_and(|gap| gap.matches(&told)) {
        site.gap = Some(told).filter(|it| it.messages != Some(0));
    }
    let lacks_choice = site.gap.is_some_and(|it| it.messages.is_some() && it.choice.is_none());
    if lacks_choice && site.state == SiteState::Joined {
        site.state = SiteState::Paused;
    }
}

/// Takes a message back from a trusted site. A site that brings more than it has counted needs a new choice.
pub(super) fn recover(
    tx: &mut Tx<'_>,
    (name, site): (&SiteId, Site),
    written: (&UserId, &ConversationId, u64),
    message: Recovered,
) -> Result<(), Refusal> {
    let gap = site.gap.filter(|it| it.choice == Some(Choice::Trust)).ok_or(Rejection::Changed)?;
    if rejection_of(store(tx, name, written, message))? == Ok(true) {
        let gap = match gap.messages {
            Some(left @ 1..) => Gap { messages: Some(left - 1), ..gap },
            _ => gap.reopened(),
        };
        registry::put(tx, name, &Site { gap: Some(gap), ..site })?;
    }
    Ok(())
}

/// Stores a site's copy at the hub, and returns whether it is new there. A deletion since the restore still holds.
fn store(
    tx: &mut Tx<'_>,
    site: &SiteId,
    (sender, id, written_at_ms): (&UserId, &ConversationId, u64),
    Recovered { seq, hash, peer, mut content }: Recovered,
) -> Result<bool, Refusal> {
    if let Some(peer) = peer
        && tx.head(id)?.is_none()
    {
        let is_person = |user| registry::was_person(tx, site, user);
        require(is_person(sender)? || is_person(&peer)?, "neither belongs to the site")?;
        require_users(tx, [sender])?;
        open_direct(tx, (sender, id), &peer)?;
    }
    let has_restarted = tx.require_conversation(id)?.recreated_after > 0
        && tx.conversation(id)?.is_some_and(|it| written_at_ms < it.created_at_ms);
    require(!has_restarted, "its conversation was deleted")?;
    check_not_held(tx, id)?;
    require(registry::has_member(tx, site, id)?, "none of the site's people is a member")?;
    let (at, message) = ((id, &SiteId::hub()), MessageId { place: SiteId::hub(), seq, hash });
    if let Some(known) = copies::find(tx, at, &message)? {
        // Another site has brought it back, which had not heard of the recall.
        if content.is_none()
            && let Some(old) = mirror::shown(tx, id, known.seq)?.filter(|it| it.origin().is_some())
        {
            recall(tx, id, &old, old.recalled())?;
        }
        return Ok(false);
    }
    let deletion = tx.deletion(sender)?;
    require(deletion.as_ref().is_none_or(|it| it.keeps_messages), "its sender was deleted")?;
    let author = deletion.as_ref().map_or(sender, |it| &it.successor);
    require_users(tx, deletion.is_none().then_some(sender))?;
    if let Some(content) = &mut content {
        check_text(tx, &content.text, Some(content))?;
        awaited::check(&content.files)?;
        for file in std::mem::take(&mut content.files) {
            if rejection_of(awaited::check_reader(tx, sender, &file))?.is_ok() {
                content.files.push(file);
            }
        }
    }
    let at_ms = tx.now_ms();
    let origin = Origin { id: message, written_at_ms: written_at_ms.min(at_ms), is_refused: false };
    let copy = NewCopy { sender: author, origin, content, source: site, at_ms, hidden_to: 0 };
    copies::append(tx, at, copy)?;
    Ok(true)
}

/// Recalls a site's copy. If another site brings the message back, it arrives as a new one.
pub(super) fn discard(tx: &mut Tx<'_>, id: &ConversationId, seq: u64) -> Result<(), Fault> {
    let Some(old) = mirror::shown(tx, id, seq)? else { return Ok(()) };
    recall(tx, id, &old, old.recalled())?;
    copies::forget(tx, id, &old)
}

/// When a copy was written, if that was at the hub.
fn written_at_hub(message: &Message) -> Option<u64> {
    message.origin().filter(|it| it.id.place == SiteId::hub()).map(|it| it.written_at_ms)
}

impl View<'_> {
    /// A site's messages that a backup lacks, in their order. Recalled ones count, since another site may still show them.
    ///
    /// It leaves out the groups that the backup lacks too, and the lines about changes, which are lost themselves.
    pub fn lost_messages(&self, cutoff: Cutoff, now_ms: u64) -> Result<Vec<LostMessage>, Fault> {
        let mut all = Vec::new();
        for id in mirror::held_conversations(self)? {
            let is_unknown = id.hub_number().is_some_and(|number| number >= cutoff.next_number)
                || mirror::holding(self, &id)?.is_some_and(|it| it.is_orphan);
            if !is_unknown && !matches!(wants::of(self, &id)?, Some(Want::Drop(_))) {
                self.add_lost(&id, (cutoff, now_ms), &mut all)?;
            }
        }
        all.sort_unstable();
        Ok(all)
    }

    /// Reads a conversation backwards, up to a message that the backup has, and that had arrived by then.
    fn add_lost(
        &self,
        id: &ConversationId,
        (cutoff, now_ms): (Cutoff, u64),
        all: &mut Vec<LostMessage>,
    ) -> Result<(), Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(()) };
        for to in (record.gone_to() + 1..=record.tail).rev().step_by(STEP as usize) {
            let page = self.messages_to_copy((id, &record), to.saturating_sub(STEP - 1), to)?;
            for message in page.iter().rev() {
                match written_at_hub(message) {
                    Some(ms) if ms.max(message.at_ms) <= cutoff.at_ms => return Ok(()),
                    // It may have returned as the newest, after a refused recall.
                    Some(ms) if ms <= cutoff.at_ms => {}
                    Some(_) if self.is_recoverable(id, message, now_ms)? => all.push(LostMessage {
                        arrived_ms: message.at_ms,
                        conversation: id.clone(),
                        seq: message.seq,
                    }),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    fn is_recoverable(
        &self,
        id: &ConversationId,
        copy: &Message,
        now_ms: u64,
    ) -> Result<bool, Fault> {
        if !copy.is_recalled() {
            let is_line = copy.content_type.as_deref() == Some(NOTICE_TYPE);
            return Ok(copy.is_shown(now_ms) && !is_line);
        }
        // A discarded one has left the index.
        Ok(self.seq_of(id, &MessageId::of(copy, &SiteId::hub()))? == Some(copy.seq))
    }

    /// The request that brings a message back, with the files that this site has whole. `None` if it has expired meanwhile.
    pub fn recovery_of(
        &self,
        place: &SiteId,
        LostMessage { conversation: id, seq, .. }: &LostMessage,
        now_ms: u64,
    ) -> Result<Option<Request>, Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(None) };
        let stored = self.messages_to_copy((id, &record), *seq, *seq)?.pop();
        let Some(message) = stored.filter(|it| it.is_shown(now_ms) || it.is_recalled()) else {
            return Ok(None);
        };
        let mut content = copies::content_of(self, (id, place), &message, now_ms)?;
        if let Some(content) = &mut content {
            content.files = self.whole_files(std::mem::take(&mut content.files))?;
        }
        let MessageId { seq, hash, .. } = MessageId::of(&message, place);
        let peer = outbox::peer(self, &message.sender, id)?;
        let action = Action::Recover(Recovered { seq, hash, peer, content });
        let at_ms = written_at_hub(&message).unwrap_or(message.at_ms);
        Ok(Some(Request {
            user: message.sender,
            conversation: id.clone(),
            at_ms,
            action,
            lost: None,
        }))
    }

    /// The hub would remove any other from all sites, once this one says that it lacks the bytes.
    fn whole_files(&self, files: Vec<FileCopy>) -> Result<Vec<FileCopy>, Fault> {
        let is_whole = |id| Ok::<_, Fault>(self.live_file(id)?.is_some_and(|it| it.is_complete()));
        let mut whole = Vec::new();
        for FileCopy { file, thumbnail } in files {
            let has_thumbnail = thumbnail.as_ref().map_or(Ok(false), |it| is_whole(it.id))?;
            if is_whole(file.id)? {
                whole.push(FileCopy { file, thumbnail: thumbnail.filter(|_| has_thumbnail) });
            }
        }
        Ok(whole)
    }
}
