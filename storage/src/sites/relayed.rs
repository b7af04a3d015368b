//! Applies a site's request at its hub, with the rights of the person who made it.
//!
//! The site's position advances in the same command, also on a refusal. So each request is decided once, however late it comes.

mod changes;

use serde::{Deserialize, Serialize};

use super::copies::{self, NewCopy};
use super::registry::{self, Secret, Site, SiteState};
use super::{
    Action, Content, Lost, MessageId, NewGroup, Origin, Outcome, Position, Request, Text,
    advance_logical_time, gap, keys, rejection_of, require,
};
use crate::command::{Attempt, Reach, Rejection, Reply};
use crate::conversations::create::{self, NewConversation};
use crate::conversations::direct::Direct as _;
use crate::conversations::{ConversationKind, Creation, Details};
use crate::files::{FileCopy, Holder, awaited};
use crate::governance::{Governance, GovernanceLookup as _};
use crate::imports::record::check_not_held;
use crate::members::query::MemberLookup as _;
use crate::members::rights::{
    Action as Right, Rights as _, decision_context, permit_revision, permit_system_revision,
};
use crate::members::{Role, consent};
use crate::messages::revise::{recall, visible_message};
use crate::messages::send::check_content;
use crate::messages::{Extras, Message, MessageDetails, Tone};
use crate::model::{ClientId, ConversationId, SiteId, UserId};
use crate::planted::Bug;
use crate::retention::Retention;
use crate::store::keys::with_number;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::tx::{Head, Refusal, Tx};
use crate::users::access::AccessLookup as _;
use crate::users::query::DeletionLookup as _;
use crate::{Fault, legal_holds, planted, reactions};

/// The payload of a `Command::FromSite`. It is rejected as `Changed` unless the site has this credential and position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relayed {
    pub site: SiteId,
    pub key: Secret,
    pub after: Position,
    pub request: Request,
    /// What the hub's policies and filter have decided. A refused request is not run.
    pub verdict: Option<Outcome>,
}

impl Relayed {
    pub(crate) fn reach(&self) -> Reach<'_> {
        match &self.request.action {
            Action::Create(group) => Reach::Users(group.members.len() + 1),
            Action::Change(change) => change.reach(&self.request.conversation),
            _ => Reach::Members(&self.request.conversation),
        }
    }
}

pub(crate) fn apply(tx: &mut Tx<'_>, relayed: Relayed) -> Result<Reply, Refusal> {
    let Relayed { site: name, key, after, request, verdict } = relayed;
    let is_next =
        |it: &Site| (it.state, it.key, it.position) == (SiteState::Joined, Some(key), after);
    let mut site = registry::site(tx, &name)?.filter(is_next).ok_or(Rejection::Changed)?;
    let position = request.advance(after);
    let Request { user, conversation, at_ms, action, lost } = request;
    if let Action::Recover(message) = action {
        gap::recover(tx, (&name, site), (&user, &conversation, at_ms), message)?;
        return Ok(Reply::Done);
    }
    let writer = Writer { site: (&name, &site), user: &user, id: &conversation, at_ms };
    let outcome = match verdict {
        _ if planted::is(Bug::PositionWithoutWrite) && position.count.is_multiple_of(23) => None,
        // The first outcome is forgotten, so the site asks what became of the message.
        _ if writer.is_repeated(tx, &action)? => Some(Outcome::Adjusted),
        Some(Outcome::Refused { .. }) => verdict,
        _ if matches!(action, Action::Send { .. })
            && !conversation.is_derived()
            && tx.head(&conversation)?.is_none() =>
        {
            Some(Outcome::Lost)
        }
        _ => match rejection_of(writer.run(tx, action))? {
            Ok(is_whole) => verdict.or((!is_whole).then_some(Outcome::Adjusted)),
            Err(why) => {
                let is_gone = tx.deletion(&user)?.is_some()
                    || tx.head(&conversation)?.is_some_and(|head| head.deleted);
                Some(Outcome::Refused { reason: why.to_string(), keeps_text: !is_gone })
            }
        },
    };
    if let Some(lost) = lost {
        let _ = rejection_of(writer.preserve(tx, *lost))?;
    }
    if let Some(outcome) = outcome {
        site.refused += u64::from(outcome != Outcome::Adjusted);
        let (key, now_ms) = (with_number(keys::outcomes(&name), position.count), tx.now_ms());
        metadata::put_value(tx, key, Some(&(now_ms, outcome)))?;
    }
    (site.position, site.written_ms) = (position, site.written_ms.max(at_ms));
    registry::put(tx, &name, &site)?;
    Ok(Reply::Done)
}

/// Who wrote where, and when by the site's clock.
#[derive(Clone, Copy)]
struct Writer<'a> {
    site: (&'a SiteId, &'a Site),
    user: &'a UserId,
    id: &'a ConversationId,
    at_ms: u64,
}

fn forbidden(reason: &str) -> Refusal {
    Rejection::Forbidden(reason.to_owned()).into()
}

pub(super) fn check_text(
    tx: &Tx<'_>,
    text: &Text,
    content: Option<&Content>,
) -> Result<(), Rejection> {
    let Text { body, mentions, data, .. } = text;
    let extras = Extras { mentions: mentions.clone(), data: data.clone(), ..Extras::default() };
    let content_type = content.and_then(|it| it.content_type.as_deref());
    check_content(tx, body, content_type, content.and_then(|it| it.ttl_ms), &extras)
}

impl Writer<'_> {
    /// A site that joins again offers what it had not seen confirmed. A refusal would recall a message that the hub has.
    fn is_repeated(self, tx: &Tx<'_>, action: &Action) -> Result<bool, Fault> {
        let Action::Send { seq, hash, .. } = *action else { return Ok(false) };
        let id = MessageId { place: self.site.0.clone(), seq, hash };
        Ok(copies::find(tx, (self.id, &SiteId::hub()), &id)?.is_some())
    }

    /// Returns whether the request took effect as it was.
    fn run(self, tx: &mut Tx<'_>, action: Action) -> Result<bool, Refusal> {
        let is_change =
            matches!(action, Action::Edit(..) | Action::React { .. } | Action::Change(_));
        if is_change && self.at_ms <= self.site.1.replays_to_ms {
            return Err(forbidden(
                "it is older than what the hub had before the site joined again",
            ));
        }
        if action == Action::Nothing {
            return Ok(true);
        }
        self.check_person(tx)?;
        awaited::check(action.files())?;
        match action {
            Action::Nothing | Action::Recover(_) => {}
            Action::Send { seq, hash, peer, content } => {
                let id = MessageId { place: self.site.0.clone(), seq, hash };
                return self.send(tx, id, peer.as_ref(), content);
            }
            Action::Edit(id, text) => self.edit(tx, &id, text)?,
            Action::Recall(id) => {
                if let Some(old) = self.target(tx, &id)? {
                    self.permit_change(tx, &old, Right::Recall)?;
                    recall(tx, self.id, &old, old.recalled())?;
                }
            }
            Action::React { id, reaction, on } => {
                reactions::check_text(&reaction)?;
                self.permit(tx, Right::React)?;
                let old = self.target(tx, &id)?.ok_or_else(no_message)?;
                if tx.deletion(self.user)?.is_none() {
                    reactions::store(tx, (self.user, self.id), &old, (reaction, on), true)?;
                }
            }
            Action::Create(group) => self.create(tx, *group)?,
            // The recall follows, and may be refused.
            Action::Erased(id) if self.target(tx, &id)?.is_some() => {
                return Err(forbidden("its message was recalled before it left the site"));
            }
            Action::Erased(_) => {}
            Action::Change(change) => self.change(tx, *change)?,
        }
        Ok(true)
    }

    /// When it was written, between the site's last settled call and now.
    fn written_at_ms(self, tx: &Tx<'_>) -> u64 {
        self.at_ms.max(self.site.1.settled.at_ms).min(tx.now_ms())
    }

    fn check_person(self, tx: &Tx<'_>) -> Result<(), Refusal> {
        let access = tx.access(self.user)?;
        if !registry::was_person(tx, self.site.0, self.user)? {
            return Err(forbidden("this user does not belong to the site"));
        }
        // Only a site that was revoked meanwhile can have missed that.
        if tx.reuse(self.user)?.is_some_and(|it| self.site.1.settled.at_ms < it.deleted_at_ms) {
            return Err(forbidden("this user was deleted, and its name has a new owner"));
        }
        if access.suspended_at_ms.is_some_and(|since_ms| since_ms <= self.written_at_ms(tx)) {
            return Err(forbidden("this user is suspended"));
        }
        if access.ends_ms().is_some_and(|ends_ms| ends_ms <= self.written_at_ms(tx)) {
            return Err(forbidden("this guest's access has ended"));
        }
        Ok(())
    }

    /// Whether the user has left the conversation since the site was last settled.
    fn has_left_unheard(self, tx: &Tx<'_>) -> Result<bool, Fault> {
        let departure = tx.departure(self.user, self.id)?;
        Ok(departure.is_some_and(|it| it.number() >= self.site.1.settled.logical))
    }

    /// Checks a right. One who has left keeps a plain member's rights until the site is settled, unless banned.
    fn permit(self, tx: &Tx<'_>, right: Right) -> Result<(Head, Role), Refusal> {
        let Self { user, id, .. } = self;
        let head = tx.require_conversation(id)?;
        check_not_held(tx, id)?;
        let role = match tx.membership(user, id)? {
            Some(membership) => membership.role,
            None if tx.banned(id)?.contains(user) => return Err(Rejection::banned(user).into()),
            None if !self.has_left_unheard(tx)? => return Err(Rejection::NotAMember.into()),
            None if tx.muted_until_ms(id, user)? > tx.now_ms() => Role::Muted,
            None => Role::Member,
        };
        let controls = tx.controls(id)?;
        Ok((
            head,
            tx.permit_member((user, role), (id, &head, &controls), right, decision_context(tx))?,
        ))
    }

    fn permit_change(self, tx: &Tx<'_>, old: &Message, right: Right) -> Result<(), Refusal> {
        let (_, role) = self.permit(tx, right)?;
        let stand_in = tx.deletion(self.user)?.map(|it| it.successor);
        let user = stand_in.as_ref().filter(|it| **it == old.sender).unwrap_or(self.user);
        permit_revision((user, role), &old.sender, right)?;
        permit_system_revision(tx, role, old, right)
    }

    /// The message that a request names, unless it is gone. One that is hidden from the user is refused,
    /// except that leaving and joining again hides nothing until the site is settled.
    fn target(self, tx: &Tx<'_>, id: &MessageId) -> Result<Option<Message>, Refusal> {
        let Some(head) = tx.head(self.id)? else { return Ok(None) };
        let Some(copy) = copies::find(tx, (self.id, &SiteId::hub()), id)? else { return Ok(None) };
        let hidden_to = tx.pre_join_hidden_to(self.id, head.terms, self.user)?;
        match visible_message(tx, self.id, &head, copy.seq)? {
            Some(_) if copy.seq <= hidden_to && !self.has_left_unheard(tx)? => {
                Err(no_message().into())
            }
            message => Ok(message),
        }
    }

    fn send(
        self,
        tx: &mut Tx<'_>,
        id: MessageId,
        peer: Option<&UserId>,
        content: Option<Box<Content>>,
    ) -> Result<bool, Refusal> {
        let at = (self.id, &SiteId::hub());
        let deletion = tx.deletion(self.user)?;
        if deletion.as_ref().is_some_and(|it| !it.keeps_messages) {
            return Err(Rejection::NotFound("user".to_owned()).into());
        }
        if let Some(content) = &content {
            check_text(tx, &content.text, Some(content))?;
            require(
                matches!(content.tone, Tone::Normal | Tone::Silent),
                "a site sends no `system` message",
            )?;
        }
        if let Some(peer) = peer {
            open_direct(tx, (self.user, self.id), peer)?;
        }
        let (head, _) = self.permit(tx, Right::Write)?;
        let mut content = content;
        if let Some(content) = &mut content {
            if content.text.mention_all {
                self.permit(tx, Right::MentionAll)?;
            }
            if !content.files.is_empty() {
                self.permit(tx, Right::Attach)?;
                content.files.iter().try_for_each(|it| awaited::check_reader(tx, self.user, it))?;
            }
            if content.ttl_ms.is_some() && head.new_ttl_ms.is_none() {
                self.permit(tx, Right::Recall)?;
            }
            content.ttl_ms = content.ttl_ms.into_iter().chain(head.new_ttl_ms).min();
        }
        if tx.membership(self.user, self.id)?.is_some() {
            consent::give(tx, self.id, self.user)?;
        }
        let copy = NewCopy {
            sender: deletion.as_ref().map_or(self.user, |it| &it.successor),
            origin: Origin { id, written_at_ms: self.written_at_ms(tx), is_refused: false },
            content,
            source: self.site.0,
            at_ms: tx.now_ms(),
            hidden_to: tx.pre_join_hidden_to(self.id, head.terms, self.user)?,
        };
        Ok(copies::append(tx, at, copy)?)
    }

    /// Keeps a version of one of the site's messages that only the site has had, if a legal hold covers it.
    fn preserve(self, tx: &mut Tx<'_>, lost: Lost) -> Result<(), Refusal> {
        let Lost { id, text, content_type, loss } = lost;
        let found = copies::find(tx, (self.id, &SiteId::hub()), &id)?;
        let Some(message) = found else { return Ok(()) };
        if !legal_holds::covers(tx, self.id)?
            || !registry::was_person(tx, self.site.0, &message.sender)?
            || message.has_content() && message.body == text.body
            || legal_holds::copies::has_body(tx, self.id, message.seq, &text.body)?
        {
            return Ok(());
        }
        let content = Content { text, content_type, ..Content::default() };
        check_text(tx, &content.text, Some(&content))?;
        let Content { text: Text { body, mentions, mention_all, data, .. }, content_type, .. } =
            content;
        let origin = message.origin().cloned().map(Box::new);
        let extras = Extras { mentions, mention_all, data, origin, ..Extras::default() };
        let more = Some(Box::new(MessageDetails { extras, ..MessageDetails::default() }));
        let changed = tx.logical_time();
        let version = Message { body, content_type, expires_at_ms: None, changed, more, ..message };
        legal_holds::copies::add(tx, self.id, &version, loss)?;
        // The next version gets a higher number.
        advance_logical_time(tx);
        Ok(())
    }

    /// Runs a handler that makes a file a picture, and then has the site send its bytes.
    fn with_picture(
        self,
        tx: &mut Tx<'_>,
        (picture, holder): (Option<&FileCopy>, Holder),
        handler: impl FnOnce(&mut Tx<'_>) -> Result<Reply, Refusal>,
    ) -> Result<(), Refusal> {
        let source = (self.site.0, Some(self.user));
        let file = picture.map(|copy| awaited::expect(tx, copy, source)).transpose()?.flatten();
        handler(tx)?;
        Ok(file.map_or(Ok(()), |file| awaited::fetch(tx, &file, &holder))?)
    }

    fn edit(self, tx: &mut Tx<'_>, id: &MessageId, text: Text) -> Result<(), Refusal> {
        check_text(tx, &text, None)?;
        let old = self.target(tx, id)?.ok_or_else(no_message)?;
        // The message has usually come up with this text.
        if copies::text_of(&old) == text {
            return Ok(());
        }
        self.permit_change(tx, &old, Right::Edit)?;
        self.permit(tx, Right::Write)?;
        if text.mention_all && !copies::text_of(&old).mention_all {
            self.permit(tx, Right::MentionAll)?;
        }
        let is_edited = text.is_edited || text.body != old.body;
        Ok(copies::edit(tx, self.id, &old, Text { is_edited, ..text })?)
    }

    fn create(
        self,
        tx: &mut Tx<'_>,
        NewGroup { header, members }: NewGroup,
    ) -> Result<(), Refusal> {
        let mut others = Vec::new();
        for user in members.into_iter().filter(|user| user != self.user) {
            if tx.user(&user)?.is_some() && tx.deletion(&user)?.is_none() {
                others.push(user);
            }
        }
        if header.kind == ConversationKind::Direct {
            return open_direct(tx, (self.user, self.id), others.first().unwrap_or(self.user));
        }
        if tx.head(self.id)?.is_some() {
            return Ok(());
        }
        let is_valid = self.id.is_of_site(header.kind, tx.shard)
            && !matches!(header.retention, Retention::UntilDelivered { .. });
        require(is_valid, "no site creates such a conversation")?;
        let creation = Creation {
            owner: self.user.clone(),
            kind: header.kind,
            members: others,
            name: header.name,
            retention: header.retention,
            client_id: ClientId::new(self.id.as_str()).expect("IDs have one limit"),
            attempt: Attempt(0),
            by_back_end: false,
            details: Details {
                key: None,
                picture: header.picture,
                data: header.data,
                terms: header.terms,
            },
        };
        let governance = Governance { controls: header.controls, ..Governance::default() };
        let picture = (header.picture_file.as_ref(), Holder::Conversation(self.id.clone()));
        self.with_picture(tx, picture, |tx| {
            tx.ledger.relayed_id = Some(self.id.clone());
            let created = create::create_with_details(tx, creation, &governance);
            tx.ledger.relayed_id = None;
            created
        })
    }
}

/// Creates a user's direct conversation if the hub lacks it.
pub(super) fn open_direct(
    tx: &mut Tx<'_>,
    (user, id): (&UserId, &ConversationId),
    peer: &UserId,
) -> Result<(), Refusal> {
    if tx.head(id)?.is_some_and(|head| !head.deleted) {
        return Ok(());
    }
    let derived = ConversationId::direct(user, peer);
    if tx.user(peer)?.is_none() || create::direct_id(tx, derived, [user, peer])? != *id {
        return Err(forbidden("this conversation has to start at the hub"));
    }
    create::find_or_create_direct(tx, user, NewConversation::direct(user, peer))?;
    Ok(())
}

fn no_message() -> Rejection {
    Rejection::NotFound("message".to_owned())
}
