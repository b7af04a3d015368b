//! Policies: whom users may write to, add and see, and their rate limits.
//!
//! They are one replicated metadata record, which an administrator can change at runtime. They never restrict a backend.

pub(crate) mod stored;
mod blocks;
pub mod rates;
pub(crate) mod limits;
mod prices;
pub(crate) mod metering;
pub(crate) mod disk_shares;
mod presets;
mod admin;

use roost_protocol as protocol;
use roost_protocol::{
    AddMembers, CompactString, CreateConversation, Edit, ErrorBody, ErrorCode, Profile,
    SendMessage, SetPush, SetRelation, Target,
};
use roost_storage::Fault;
use roost_storage::command::Ground;
use roost_storage::model::UserId;
use roost_storage::relations::Contact;
use roost_storage::store::{MetadataKey, View};

use crate::Service;
use crate::conversations::change::details;
use crate::convert::{conversation_id, user_id, user_ids};
use crate::errors::{error, submit_error};
use roost_api::policies::GroupVisibility;

pub(crate) use roost_api::policies::{PolicySet as Policies, PushTokens, Recipients, Whom};

pub(crate) use self::blocks::{hide_read_marks, typing_audience};

/// The policies, by the same state as the records that they govern.
pub(crate) fn stored_in(view: &View<'_>) -> Result<Policies, Fault> {
    Ok(stored::decode(view.metadata(&MetadataKey::policies())?.as_ref()))
}

/// The policies for one user's reads. A guest sees only its own conversations and their members; `apply` restricts its writes.
pub(crate) fn policies_for(view: &View<'_>, user: &UserId) -> Result<Policies, Fault> {
    let mut policies = stored_in(view)?;
    policies.profile_readers = audience_of(view, user, policies.profile_readers)?;
    if view.access(user)?.is_guest() {
        policies.group_visibility = GroupVisibility::Members;
    }
    Ok(policies)
}

/// Whom a user sees under a policy.
pub(crate) fn audience_of(view: &View<'_>, user: &UserId, policy: Whom) -> Result<Whom, Fault> {
    Ok(if policy == Whom::Anyone && view.access(user)?.is_guest() { Whom::Shared } else { policy })
}

/// The `policy` column of the table of operations, with the request that it governs.
#[derive(Clone, Copy)]
pub(crate) enum Policy<'a> {
    /// `direct`, for a message to a user.
    Direct(&'a SendMessage),
    /// `direct` for a direct conversation; else `groups` and `add`.
    Creation(&'a CreateConversation),
    Add(&'a AddMembers),
    /// `contact_requests`.
    Relation(&'a SetRelation),
    /// Only those who may send in a conversation edit there.
    Edits(&'a Edit),
    Profiles(&'a Profile),
    /// A push sender refuses tokens that it cannot use.
    PushToken(&'a SetPush),
}

fn is_direct(request: &CreateConversation) -> bool {
    request.kind == protocol::ConversationKind::Direct && details(request) == Default::default()
}

fn names_sender(request: &SetPush) -> bool {
    request.service.is_some() && request.token.as_ref().is_some_and(|token| !token.is_empty())
}

impl Policy<'_> {
    /// Whether it also applies to backends.
    pub(crate) fn governs_backends(self) -> bool {
        match self {
            Self::PushToken(request) => names_sender(request),
            Self::Direct(_)
            | Self::Creation(_)
            | Self::Add(_)
            | Self::Relation(_)
            | Self::Edits(_)
            | Self::Profiles(_) => false,
        }
    }

    /// The other users whom the request would create, if they do not exist.
    fn named(&self) -> &[CompactString] {
        match self {
            Self::Direct(SendMessage { target: Target::User(other), .. })
            | Self::Relation(SetRelation { user: other, .. }) => std::slice::from_ref(other),
            Self::Creation(request) => &request.members,
            Self::Add(request) => &request.members,
            _ => &[],
        }
    }

    /// Whether it may refuse the request under these policies.
    pub(crate) fn restricts(self, policies: &Policies) -> bool {
        self.restricts_audience(policies)
            || policies.recipients == Recipients::Known && !self.named().is_empty()
    }

    fn restricts_audience(self, policies: &Policies) -> bool {
        match self {
            Self::Relation(request) => {
                request.contact == Some(true) && policies.contact_requests != Whom::Anyone
            }
            Self::Direct(send) => {
                matches!(send.target, Target::User(_)) && policies.direct != Whom::Anyone
            }
            Self::Creation(request) if is_direct(request) => policies.direct != Whom::Anyone,
            Self::Creation(_) => (policies.groups, policies.add) != (Whom::Anyone, Whom::Anyone),
            Self::Add(_) => policies.add != Whom::Anyone,
            // A stop adds no content.
            Self::Edits(edit) => edit.body.is_some() || edit.data.is_some() || edit.streaming,
            Self::Profiles(_profile) => policies.profiles != Whom::Anyone,
            Self::PushToken(request) => names_sender(request),
        }
    }

    /// Decides a request that it [restricts](Self::restricts), by this node's store. Returns the facts that allow it, which
    /// must still be true when it is applied.
    ///
    /// # Errors
    /// `forbidden`, with what the user may not do; for an edit, what a `send` would be refused with.
    pub(crate) async fn authorize(
        self,
        service: &Service,
        policies: &Policies,
        user: &UserId,
    ) -> Result<Vec<Ground>, ErrorBody> {
        // The audience first: whom it excludes learns nothing about who exists.
        let preconditions = self.authorize_reach(service, policies, user).await?;
        if policies.recipients == Recipients::Known {
            check_exist(service, self.named()).await?;
        }
        Ok(preconditions)
    }

    /// [`Self::authorize`] for a request that creates no user.
    pub(crate) async fn authorize_reach(
        self,
        service: &Service,
        policies: &Policies,
        user: &UserId,
    ) -> Result<Vec<Ground>, ErrorBody> {
        match self.restricts_audience(policies) {
            true => self.authorize_audience(service, policies, user.clone()).await,
            false => Ok(Vec::new()),
        }
    }

    async fn authorize_audience(
        self,
        service: &Service,
        policies: &Policies,
        user: UserId,
    ) -> Result<Vec<Ground>, ErrorBody> {
        match self {
            Self::Relation(request) => {
                let (audience, other) = (policies.contact_requests, user_id(&request.user)?);
                let allowed = service.reads.view(move |view| {
                    Ok(match view.relation(&user, &other)?.contact {
                        Contact::Wanted | Contact::Yes => Some(Vec::new()),
                        _ => precondition(view, &user, audience, &other)?.map(|it| vec![it]),
                    })
                });
                let refusal = "this cluster does not let you send this user a contact request";
                allowed.await?.ok_or_else(|| forbidden_error(refusal))
            }
            Self::Direct(SendMessage { target: Target::User(other), .. }) => {
                authorize_recipients(service, policies, user, std::slice::from_ref(other), true)
                    .await
            }
            Self::Creation(request) if !is_direct(request) && policies.groups != Whom::Anyone => {
                Err(forbidden_error("only the backend may create groups in this cluster"))
            }
            Self::Creation(request) => {
                authorize_recipients(service, policies, user, &request.members, is_direct(request))
                    .await
            }
            Self::Add(request) => {
                authorize_recipients(service, policies, user, &request.members, false).await
            }
            Self::Profiles(_) => {
                Err(forbidden_error("only the backend may set profiles in this cluster"))
            }
            Self::Edits(edit) => {
                let (id, now_ms) =
                    (conversation_id(&edit.conversation)?, service.cluster.unix_ms());
                let preconditions = vec![Ground::Writer(id.clone())];
                let why =
                    service.reads.look_up(1, move |view| view.why_not_write(&user, &id, now_ms));
                why.await?.map_or(Ok(preconditions), |why| Err(submit_error(&why.into())))
            }
            Self::PushToken(request) => {
                service.features()?.check_push_token(request).map(|()| Vec::new())
            }
            Self::Direct(_) => Ok(Vec::new()),
        }
    }
}

fn forbidden_error(message: &str) -> ErrorBody {
    error(ErrorCode::Forbidden, message)
}

/// A user who exists stays in the store, so `apply` need not check this again.
async fn check_exist(service: &Service, users: &[CompactString]) -> Result<(), ErrorBody> {
    let users = user_ids(users)?;
    let is_one = users.len() <= 1;
    let unknown = move |view: &View<'_>| {
        for user in users {
            if !view.has_user(&user)? {
                return Ok(Some(user));
            }
        }
        Ok(None)
    };
    let reads = &service.reads;
    match if is_one { reads.read_inline(unknown)? } else { reads.view(unknown).await? } {
        Some(user) => Err(error(ErrorCode::NotFound, format!("recipients: user {user} not found"))),
        None => Ok(()),
    }
}

/// Checks that a user may message others directly, or add them to a conversation. Returns the preconditions.
async fn authorize_recipients(
    service: &Service,
    policies: &Policies,
    user: UserId,
    others: &[CompactString],
    is_direct: bool,
) -> Result<Vec<Ground>, ErrorBody> {
    let (audience, what) =
        if is_direct { (policies.direct, "write to") } else { (policies.add, "add") };
    let others = user_ids(others)?;
    let allowed = service.reads.look_up(others.len() as u64, move |view| {
        let mut preconditions = Vec::new();
        for other in others.iter().filter(|other| **other != user && audience != Whom::Anyone) {
            // An existing conversation may continue.
            let direct_id = if is_direct { view.direct(&user, other)? } else { None };
            let ground = match direct_id {
                Some(id) => Some(Ground::Shared(other.clone(), id)),
                None => precondition(view, &user, audience, other)?,
            };
            let Some(ground) = ground else { return Ok(None) };
            preconditions.push(ground);
        }
        Ok(Some(preconditions))
    });
    allowed
        .await?
        .ok_or_else(|| forbidden_error(&format!("this cluster does not let you {what} this user")))
}

/// The precondition that puts another user in `audience`. [`Whom::Anyone`] needs none.
fn precondition(
    view: &View<'_>,
    user: &UserId,
    audience: Whom,
    other: &UserId,
) -> Result<Option<Ground>, Fault> {
    Ok(match audience {
        Whom::Contacts | Whom::Shared if view.relation(user, other)?.contact == Contact::Yes => {
            Some(Ground::Contact(other.clone()))
        }
        Whom::Shared => view.shared(user, other)?.map(|id| Ground::Shared(other.clone(), id)),
        Whom::Anyone | Whom::Contacts | Whom::BackEnd => None,
    })
}

/// Filters users to those whose presence a user may see under this policy, keeping their order.
pub(crate) async fn visible(
    service: &Service,
    audience: Whom,
    user: &UserId,
    others: Vec<UserId>,
) -> Result<Vec<UserId>, ErrorBody> {
    let user = user.clone();
    service.reads.view(move |view| visible_in(view, audience, &user, others)).await
}

/// [`visible`] in one view.
pub(crate) fn visible_in(
    view: &View<'_>,
    audience: Whom,
    user: &UserId,
    others: impl IntoIterator<Item = UserId>,
) -> Result<Vec<UserId>, Fault> {
    let audience = audience_of(view, user, audience)?;
    let mut seen = Vec::new();
    for other in others {
        if view.relation(&other, user)?.blocks {
            continue;
        }
        let is_contact = || Ok::<_, Fault>(view.relation(user, &other)?.contact == Contact::Yes);
        let is_visible = other == *user
            || match audience {
                Whom::Anyone => true,
                Whom::Shared => is_contact()? || view.shares_by_consent(user, &other)?,
                Whom::Contacts => is_contact()?,
                Whom::BackEnd => false,
            };
        if is_visible {
            seen.push(other);
        }
    }
    Ok(seen)
}

/// Whether a user may read another's profile under this value of `profile_readers`.
pub(crate) fn may_read_profile(
    view: &View<'_>,
    audience: Whom,
    reader: &UserId,
    owner: &UserId,
) -> Result<bool, Fault> {
    // A message shows who wrote it.
    Ok(may_find_profile(view, audience, reader, owner)?
        || audience == Whom::Shared
            && !view.relation(owner, reader)?.blocks
            && view.sees_former_member(reader, owner)?)
}

/// Whether a search shows a profile: like [`may_read_profile`], without those who have only left messages behind.
pub(crate) fn may_find_profile(
    view: &View<'_>,
    audience: Whom,
    reader: &UserId,
    owner: &UserId,
) -> Result<bool, Fault> {
    if audience == Whom::Anyone || reader == owner {
        return Ok(true);
    }
    // A contact request shows who makes it.
    Ok(audience != Whom::BackEnd
        && !view.relation(owner, reader)?.blocks
        && (view.relation(reader, owner)?.contact == Contact::Wanted
            || precondition(view, reader, audience, owner)?.is_some()))
}
