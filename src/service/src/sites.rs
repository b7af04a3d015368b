//! What the core does for sites: it checks their requests at a hub, and tells clients and operators how far they are.

use roost_api::filter::FilterKind;
use roost_api::sites::SiteErasure;
use roost_protocol as protocol;
use roost_protocol::limits::{MAX_NAME_BYTES, MAX_PICTURE_BYTES};
use roost_protocol::{
    AddMembers, ChangeConversation, CompactString, CreateConversation, Edit, ErrorBody, Profile,
    React, SendMessage, SetRelation, SiteProgress, Target, build,
};
use roost_storage::Fault;
use roost_storage::conversations::ConversationKind;
use roost_storage::messages::Tone;
use roost_storage::model::{SiteId, UserId};
use roost_storage::relations::RelationUpdate;
use roost_storage::sites::{
    Action, Change, MessageId, NewGroup, Outcome, Request, Site, SiteState, Text,
};
use roost_storage::store::View;

use crate::errors::bad_request;
use crate::files::attachment_out;
use crate::filter::question::Content;
use crate::filter::{self, Author, Rewrite};
use crate::limits::{check_data, check_text};
use crate::policies::{self, Policy, Whom};
use crate::profiles::stored::{decode_profile, encode_profile};
use crate::settings::active::Active;
use crate::{Core, Service};

/// What the policies and the filter say about a site's request.
#[derive(Debug)]
pub enum Check {
    /// `None` lets it pass as it is.
    Verdict(Option<Outcome>),
    /// It can only be decided once the site's earlier requests are applied.
    AfterEarlier,
}

/// Who may read whose profile.
#[derive(Debug, Clone, Copy)]
pub struct ProfileReaders(Whom);

impl ProfileReaders {
    pub fn of(view: &View<'_>) -> Result<Self, Fault> {
        Ok(Self(policies::stored_in(view)?.profile_readers))
    }

    pub fn are_everybody(self) -> bool {
        self.0 == Whom::Anyone
    }

    pub fn admit(self, view: &View<'_>, reader: &UserId, owner: &UserId) -> Result<bool, Fault> {
        policies::may_read_profile(
            view,
            policies::audience_of(view, reader, self.0)?,
            reader,
            owner,
        )
    }
}

impl Core {
    /// Checks a site's request as its user's own, except for the limits, which the site has enforced. It applies the filter's rewrite.
    ///
    /// # Errors
    /// If it cannot be decided now.
    pub async fn check_relayed(
        &self,
        (site, number): (&SiteId, u64),
        request: &mut Request,
        settings: &Active,
        has_earlier: bool,
    ) -> Result<Check, ErrorBody> {
        let client_id = format!("{site}-{number}").into();
        let refusal = match check(self, request, client_id, settings, has_earlier).await {
            Ok(Some(rewrite)) => return Ok(Check::Verdict(rewrite_with(rewrite, request))),
            Ok(None) => return Ok(Check::Verdict(None)),
            Err(Stop::AfterEarlier) => return Ok(Check::AfterEarlier),
            Err(Stop::Refused(why)) => why,
        };
        if refusal.code.retry() || refusal.code == protocol::ErrorCode::Internal {
            return Err(refusal);
        }
        Ok(Check::Verdict(Some(Outcome::Refused { reason: refusal.message, keeps_text: true })))
    }
}

enum Stop {
    Refused(ErrorBody),
    AfterEarlier,
}

impl From<ErrorBody> for Stop {
    fn from(why: ErrorBody) -> Self {
        Self::Refused(why)
    }
}

async fn check(
    service: &Service,
    Request { user, conversation: id, action, .. }: &Request,
    client_id: CompactString,
    settings: &Active,
    has_earlier: bool,
) -> Result<Option<Rewrite>, Stop> {
    let conversation = CompactString::from(id.as_str());
    // Only the filter is told of sequences.
    let seq_of = |message: Option<&MessageId>| {
        let Some(message) = message.filter(|_| settings.filter.is_some()) else { return Ok(None) };
        match service.reads.read_inline(|view| view.seq_of(id, message))? {
            None if has_earlier => Err(Stop::AfterEarlier),
            seq => Ok(seq),
        }
    };
    let authorize = async |policy: Policy<'_>| match policy
        .authorize_reach(service, &settings.policies, user)
        .await
    {
        Err(_) if has_earlier => Err(Stop::AfterEarlier),
        result => Ok(result.map(drop)?),
    };
    if !action.files().is_empty() {
        // The quota counts the files of the earlier requests once those are applied.
        if has_earlier {
            return Err(Stop::AfterEarlier);
        }
        service.check_announced(user, action.files())?;
    }
    let (kind, content): (_, Box<dyn Content + Send>) = match action {
        Action::Nothing | Action::Recall(_) | Action::Erased(_) => return Ok(None),
        // The hub had accepted it before its restore.
        Action::Recover(_) => return Ok(None),
        Action::Send { peer, content, .. } => {
            let to_peer = peer.as_ref().map(|peer| Target::User(peer.as_str().into()));
            let target = to_peer.unwrap_or(Target::Conversation(conversation));
            let mut send = build!(SendMessage { target, client_id });
            authorize(Policy::Direct(&send)).await?;
            let Some(content) = content.as_ref().filter(|_| settings.filter.is_some()) else {
                return Ok(None);
            };
            let Text { body, mentions, mention_all, data, .. } = content.text.clone();
            (send.body, send.data, send.mention_all) = (body.into(), data, mention_all);
            send.mentions = mentions.into_iter().map(Into::into).collect();
            (send.content_type, send.ttl_ms) = (content.content_type.clone(), content.ttl_ms);
            send.silent = content.tone == Tone::Silent;
            send.reply_to = seq_of(content.reply_to.as_ref())?;
            send.thread = seq_of(content.thread.as_ref())?;
            let files = content.files.iter().map(|it| attachment_out(&it.file)).collect();
            (FilterKind::Message, Box::new(WithFiles(send, files)))
        }
        Action::Edit(message, Text { body, data, .. }) => {
            let seq = seq_of(Some(message))?.unwrap_or(0);
            let (body, data) = (Some(body.clone().into()), Some(data.clone()));
            let data = data.filter(|data| !data.is_empty());
            (FilterKind::Edit, Box::new(build!(Edit { conversation, seq, client_id, body, data })))
        }
        Action::React { id, reaction, on } => {
            let (seq, reaction) = (seq_of(Some(id))?.unwrap_or(0), reaction.clone());
            (FilterKind::Reaction, Box::new(build!(React { conversation, seq, reaction, on: *on })))
        }
        Action::Create(group) => {
            let creation = creation(group, client_id);
            authorize(Policy::Creation(&creation)).await?;
            (FilterKind::Conversation, Box::new(creation))
        }
        Action::Change(change) => match &**change {
            Change::Add(users) => {
                let members = users.iter().map(|user| user.as_str().into()).collect();
                authorize(Policy::Add(&build!(AddMembers { conversation, members }))).await?;
                return Ok(None);
            }
            Change::Describe { name, picture, data, .. } => {
                let (name, picture, data) = (name.clone(), picture.clone(), data.clone());
                let change = build!(ChangeConversation { conversation, name, picture, data });
                (FilterKind::Conversation, Box::new(change))
            }
            Change::Profile(stored, _) => {
                let profile = stored.as_deref().map(profile_of).transpose()?.unwrap_or_default();
                authorize(Policy::Profiles(&profile)).await?;
                (FilterKind::Profile, Box::new(profile))
            }
            Change::Relate(other, RelationUpdate { contact, text, .. }) => {
                let (user, contact, text) = (other.as_str().into(), *contact, text.clone());
                let relation = build!(SetRelation { user, contact, text });
                authorize(Policy::Relation(&relation)).await?;
                (FilterKind::Relation, Box::new(relation))
            }
            _ => return Ok(None),
        },
    };
    let content: (_, &dyn Content) = (kind, &*content);
    match filter::applicable(settings, Some(Author::User), Some(content)) {
        Some(filter) => Ok(filter::ask(service, filter, user, content).await?),
        None => Ok(None),
    }
}

/// A send whose files the hub has no records of yet.
struct WithFiles(SendMessage, Vec<protocol::Attachment>);

impl Content for WithFiles {
    fn is_visible(&self) -> bool {
        self.0.is_visible() || !self.1.is_empty()
    }

    fn filter_payload(&self) -> serde_json::Value {
        self.0.filter_payload()
    }

    fn announced_files(&self) -> &[protocol::Attachment] {
        &self.1
    }
}

/// A site's stored profile, if a request could have set it.
fn profile_of(stored: &[u8]) -> Result<Profile, ErrorBody> {
    let profile = decode_profile(stored).filter(|it| encode_profile(it) == stored);
    let profile = profile.ok_or_else(|| bad_request("the profile is malformed"))?;
    check_text("name", profile.name.as_deref(), MAX_NAME_BYTES)?;
    check_text("picture", profile.picture.as_deref(), MAX_PICTURE_BYTES)?;
    check_data(&profile.data)?;
    Ok(profile)
}

fn creation(
    NewGroup { header, members }: &NewGroup,
    client_id: CompactString,
) -> CreateConversation {
    let mut creation = build!(CreateConversation { client_id });
    creation.members = members.iter().map(|user| user.as_str().into()).collect();
    creation.kind = match header.kind {
        ConversationKind::Direct => protocol::ConversationKind::Direct,
        ConversationKind::Group => protocol::ConversationKind::Group,
        ConversationKind::Channel => protocol::ConversationKind::Channel,
    };
    // A hub takes nothing else of a direct conversation.
    if header.kind != ConversationKind::Direct {
        creation.name = header.name.as_deref().map(Into::into);
        (creation.picture, creation.data) = (header.picture.clone(), Some(header.data.clone()));
    }
    creation
}

fn rewrite_with(Rewrite { body, content_type }: Rewrite, request: &mut Request) -> Option<Outcome> {
    match &mut request.action {
        Action::Send { content: Some(content), .. } => {
            content.text.body = body;
            content.content_type = content_type.or(content.content_type.take());
        }
        Action::Edit(_, text) => text.body = body,
        _ => return None,
    }
    Some(Outcome::Adjusted)
}

impl Service {
    /// How far the hub has this site's writes; `None` unless this cluster is a site.
    pub fn site_progress(&self) -> Option<Box<SiteProgress>> {
        // The log's time is at most that of any later write.
        let now_ms = self.cluster.store().now_ms() + 1;
        let (name, relayed_to_ms) =
            self.reads.read_inline(|view| view.relayed_to_ms(now_ms)).ok()??;
        Some(Box::new(build!(SiteProgress { name: name.as_str().into(), relayed_to_ms })))
    }
}

/// A hub's sites that hold or have held copies.
fn with_copies(view: &View<'_>) -> Result<Vec<(SiteId, Site)>, Fault> {
    Ok(view.sites()?.into_iter().filter(|(_, site)| site.contact.at_ms > 0).collect())
}

/// How far each of them has heard of deletions.
pub(crate) fn erasure(
    view: &View<'_>,
    deadline_ms: u64,
    now_ms: u64,
) -> Result<Vec<SiteErasure>, Fault> {
    let events = view.queue_bounds(&UserId::feed())?.tail;
    let mut all = Vec::new();
    for (name, Site { state, settled, contact, .. }) in with_copies(view)? {
        let is_behind =
            contact.cursor < events || !view.erasures_after(contact.erasures)?.is_empty();
        all.push(SiteErasure {
            name: name.to_string(),
            heard_before_ms: settled.at_ms,
            overdue: is_behind && now_ms.saturating_sub(settled.at_ms) > deadline_ms,
            revoked: state == SiteState::Revoked,
        });
    }
    Ok(all)
}
