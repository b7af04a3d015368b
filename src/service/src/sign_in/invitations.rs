//! Invitations: links that sign one device in, once. A link's secret names its user, whose record has the hash of it.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use roost_api::Removed;
use roost_api::sign_in::{Invitation, Invitations, Invitee, NewInvitations, SignedIn};
use roost_config::auth::{LEEWAY_MS, Rights, SignInMethod};
use roost_config::quote::excerpt;
use roost_protocol::limits::MAX_NAME_BYTES;
use roost_protocol::{ErrorBody, ErrorCode, build};
use roost_storage::model::{DeviceId, UserId};
use roost_storage::version;

use super::record::{self, Open, Record};
use super::session::{self, INVITED_SESSION_MS, Session};
use super::{hash_text, list, newcomer, random_text, refuse, settings};
use crate::convert::user_id;
use crate::errors::{bad_request, error, field};
use crate::limits::{MAX_INVITATIONS_PER_USER, MAX_INVITEES, check_text};
use crate::policies::rates::Allowance;
use crate::{Admin, Authenticated, Service};

/// How long an administrator's invitation is valid.
const INVITATION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// The same for a user's link to a further device.
const DEVICE_LINK_MS: u64 = 15 * 60 * 1_000;
/// How long the attempt that has used an invitation may be repeated.
const REPEAT_MS: u64 = 60 * 1_000;
/// Invitations of one request that are written at a time.
const CONCURRENCY: usize = 64;

/// A person whom an administrator may invite.
struct Checked {
    user: UserId,
    name: String,
    /// Whether nobody has signed in as this user yet.
    is_unused: bool,
}

async fn check(service: &Service, invitee: Invitee, may_exist: bool) -> Result<Checked, ErrorBody> {
    let user = field("user", user_id(&invitee.user))?;
    check_text("name", invitee.name.as_deref(), MAX_NAME_BYTES)?;
    let standing = newcomer::standing(service, &user).await?;
    let shown = excerpt(user.as_str());
    if let Some(problem) = standing.obstacle {
        return Err(bad_request(format!("nobody can be invited as \"{shown}\", {problem}")));
    }
    if standing.is_suspended {
        return Err(bad_request(format!(
            "the user \"{shown}\" is suspended; see `roost user unsuspend`"
        )));
    }
    let is_new = !standing.is_in_use && !standing.has_conversations;
    if is_new && invitee.user.trim() != invitee.user {
        return Err(bad_request(format!("the ID \"{shown}\" begins or ends with a space")));
    }
    let name = invitee.name.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
    let name = name.or(standing.profile.name.map(String::from)).unwrap_or_else(|| user.to_string());
    let is_unused = is_new || standing.record.unused_name == Some(hash_text(&name));
    if !is_unused && !may_exist {
        let message = format!(
            "the user \"{shown}\" exists, and an invitation gives access to its messages. Choose another ID, or confirm that it is the same person (--existing)"
        );
        return Err(error(ErrorCode::AlreadyExists, message));
    }
    Ok(Checked { user, name, is_unused })
}

/// Stores an invitation with a new secret, and returns its link.
async fn add(
    service: &Service,
    (user, url): (&UserId, &str),
    open: &Open,
    mut prepare: impl FnMut(&mut Record),
) -> Result<Invitation, ErrorBody> {
    let random = URL_SAFE_NO_PAD.encode(rand::random::<[u8; 16]>());
    let secret = format!("{}.{random}", URL_SAFE_NO_PAD.encode(user.as_str()));
    record::change(service, user, |record| {
        prepare(record);
        let excess = (record.invitations.len() + 1).saturating_sub(MAX_INVITATIONS_PER_USER);
        record.invitations.drain(..excess);
        record.invitations.push(Open { secret: hash_text(&secret), ..open.clone() });
        Ok(())
    })
    .await?;
    let url = format!("{url}/chat#invitation={secret}");
    Ok(build!(Invitation { user: user.to_string(), url, expires_at_ms: open.expires_at_ms }))
}

/// An invitation that the caller makes at this time, without its secret.
fn open(by: &Authenticated, now_ms: u64, valid_ms: u64) -> Open {
    Open {
        secret: String::new(),
        created_at_ms: now_ms,
        expires_at_ms: now_ms + valid_ms,
        issuers: by.issuers_of_offspring(now_ms),
        method: SignInMethod::Invitation,
        from: None,
        session_ends_ms: None,
        used_by: None,
    }
}

impl Service {
    /// The time of a new invitation, which every later sign-out ends, and the address for its link.
    async fn begin_invitation(
        &self,
        by: &Authenticated,
        default_url: String,
    ) -> Result<(u64, String), ErrorBody> {
        let now_ms = self.unix_ms();
        let settings = settings::fresh(self).await?;
        self.require_version(version::SIGN_IN)?;
        by.check_for_change(self)?;
        Ok((now_ms, settings.map_or(default_url, |it| it.settings.url)))
    }

    /// Invites people, or none if one of them is refused. `default_url` applies if no address is configured.
    pub async fn invite(
        &self,
        by: &Admin,
        request: NewInvitations,
        default_url: String,
    ) -> Result<Invitations, ErrorBody> {
        let people = match (request.csv_base64, request.people) {
            (Some(csv), people) if people.is_empty() => list::read(&csv)?,
            (None, people) if !people.is_empty() => people,
            _ => return Err(bad_request("give either `people` or `csv_base64`")),
        };
        if people.len() > MAX_INVITEES {
            let message =
                format!("at most {MAX_INVITEES} people can be invited at a time; split the list");
            return Err(error(ErrorCode::TooLarge, message));
        }
        let (now_ms, url) = self.begin_invitation(by, default_url).await?;
        let (mut checked, mut users) = (Vec::new(), BTreeSet::new());
        for invitee in people {
            if !users.insert(invitee.user.clone()) {
                return Err(bad_request(format!(
                    "the ID \"{}\" is given twice",
                    excerpt(&invitee.user)
                )));
            }
            checked.push(check(self, invitee, request.existing).await?);
        }
        let (open, url) = (&open(by, now_ms, INVITATION_MS), url.as_str());
        let invite = |Checked { user, name, is_unused }| async move {
            let unused_name = is_unused.then(|| hash_text(&name));
            let mut invitation =
                add(self, (&user, url), open, |it| it.unused_name.clone_from(&unused_name)).await?;
            newcomer::set_name(self, &user, &name).await?;
            invitation.name = name;
            Ok::<_, ErrorBody>(invitation)
        };
        let invitations =
            stream::iter(checked).map(invite).buffered(CONCURRENCY).try_collect().await?;
        Ok(build!(Invitations { invitations, advice: settings::advice_for(self, url)? }))
    }

    /// A link that signs a further device of the caller in, for no longer than a provider has admitted the caller.
    pub async fn invite_own_device(
        &self,
        by: &Authenticated,
        default_url: String,
    ) -> Result<Invitation, ErrorBody> {
        let (method, device) = session::person(by)?;
        self.rate_limiters.take_fixed(&by.user, Allowance::DeviceLinks)?;
        let (now_ms, url) = self.begin_invitation(by, default_url).await?;
        let ends_ms = by.expires_at_ms - LEEWAY_MS;
        let open = Open {
            method,
            from: Some(device.clone()),
            session_ends_ms: (method == SignInMethod::Provider).then_some(ends_ms),
            ..open(by, now_ms, DEVICE_LINK_MS.min(ends_ms.saturating_sub(now_ms)))
        };
        let mut invitation = add(self, (&by.user, &url), &open, |_| ()).await?;
        let profile = newcomer::standing(self, &by.user).await?.profile;
        invitation.name = profile.name.map_or_else(|| by.user.to_string(), String::from);
        Ok(invitation)
    }

    /// Ends a user's open invitations.
    pub async fn cancel_invitations(&self, _: &Admin, user: &str) -> Result<Removed, ErrorBody> {
        let user = newcomer::existing_user(self, user).await?;
        let cancel = |it: &mut Record| {
            it.invitations.clear();
            Ok(Removed { deleted: true })
        };
        record::change(self, &user, cancel).await
    }
}

/// Uses an invitation up, and signs a device in.
pub(super) async fn redeem(
    service: &Service,
    secret: &str,
    attempt: Option<&str>,
    device: DeviceId,
) -> Result<SignedIn, ErrorBody> {
    let ended = |why: &str| {
        let advice = "This invitation was already used, or has ended. Ask for a new one.";
        refuse(ErrorCode::Unauthorized, why, advice)
    };
    let user = secret.split_once('.').and_then(|(user, _)| URL_SAFE_NO_PAD.decode(user).ok());
    let user = user.and_then(|bytes| user_id(std::str::from_utf8(&bytes).ok()?).ok());
    let user = user.ok_or_else(|| ended("the invitation is malformed"))?;
    let attempt = attempt.map_or_else(random_text, str::to_owned);
    let (hash, attempt) = (hash_text(secret), hash_text(&format!("{device} {attempt}")));
    let now_ms = service.unix_ms();
    let settings = settings::fresh(service).await?;
    let open = record::change(service, &user, |record| {
        let found = record.invitations.iter_mut().find(|it| it.secret == hash);
        let open = found.ok_or_else(|| {
            ended("the invitation is unknown, has expired, or a restore has ended it")
        })?;
        if open.used_by.as_ref().is_some_and(|it| *it != attempt) {
            return Err(ended("the invitation was already used"));
        }
        // An administrator's invitation comes from no device, so only a sign-out of all ends it.
        let none = DeviceId::new("invitation").expect("a short name");
        let made_by = (&user, Some(open.from.as_ref().unwrap_or(&none)));
        session::check_access(service, made_by, Rights::User, (open.created_at_ms, &open.issuers))?;
        service
            .settings
            .get()
            .revocations
            .check_user_token(open.created_at_ms)
            .map_err(|why| ended(&why.message))?;
        (open.used_by, record.unused_name) = (Some(attempt.clone()), None);
        open.expires_at_ms = open.expires_at_ms.min(now_ms + REPEAT_MS);
        Ok(open.clone())
    });
    let Open { method, issuers, session_ends_ms, .. } = open.await?;
    let expires_at_ms = session_ends_ms.unwrap_or(now_ms + INVITED_SESSION_MS);
    let session = Session { user, device, method, issuers, expires_at_ms };
    let signed_in = session.sign(service, now_ms).await?;
    newcomer::join_groups(
        service,
        &session.user,
        &settings.map(|it| it.settings.join).unwrap_or_default(),
    )
    .await;
    Ok(signed_in)
}
