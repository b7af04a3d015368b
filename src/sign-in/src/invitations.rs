//! Invitations: links that sign one device in, once. A link's secret names its user, whose record has the hash of it.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use roost_api::Removed;
use roost_api::sign_in::{
    ExistingUser, Invitation, Invitations, Invitee, NewInvitations, SignedIn,
};
use roost_config::auth::{LEEWAY_MS, Provenance, Rights, SignInMethod};
use roost_config::quote::excerpt;
use roost_protocol::limits::MAX_NAME_BYTES;
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_storage::model::{DeviceId, UserId};

use super::record::{self, Open, Record};
use super::session::{self, INVITED_SESSION_MS, Session};
use super::{binding, hash_text, list, newcomer, random_text, refuse, settings, spelling};
use crate::SignIn;
use crate::needs::Admin;
use crate::needs::Authenticated;
use crate::needs::convert::user_id;
use crate::needs::errors::{bad_request, error, field};
use crate::needs::limits::{MAX_INVITATIONS_PER_USER, MAX_INVITEES, check_text};
use crate::needs::policies::rates::Allowance;

/// How long an administrator's invitation is valid.
const INVITATION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// The same for a user's link to a further device.
const DEVICE_LINK_MS: u64 = 15 * 60 * 1_000;
/// How long the attempt that has used an invitation may be repeated.
const REPEAT_MS: u64 = 60 * 1_000;
/// Invitations of one request that are written at a time.
const CONCURRENCY: usize = 64;
/// Existing users that a refusal names. A dry run has all.
const MAX_NAMED: usize = 6;

/// A person whom an administrator may invite.
struct Checked {
    user: UserId,
    name: String,
    /// The user's present name, if the invitation gives access to somebody's messages.
    owner: Option<String>,
}

async fn check(service: &SignIn, invitee: Invitee, as_guest: bool) -> Result<Checked, ErrorBody> {
    let user = field("user", user_id(&invitee.user))?;
    check_text("name", invitee.name.as_deref(), MAX_NAME_BYTES)?;
    let standing = newcomer::standing(service, &user).await?;
    let shown = excerpt(user.as_str());
    if let Some(problem) = standing.obstacle {
        return Err(bad_request(format!("nobody can be invited as \"{shown}\", {problem}")));
    }
    if !as_guest && standing.access.ends_ms().is_some_and(|ms| ms <= service.unix_ms()) {
        return Err(bad_request(format!(
            "the access of the guest \"{shown}\" has ended; see `roost user guest`"
        )));
    }
    if standing.access.suspended_at_ms.is_some() {
        return Err(bad_request(format!(
            "the user \"{shown}\" is suspended; see `roost user unsuspend`"
        )));
    }
    let is_new = !standing.is_in_use && !standing.has_conversations;
    if is_new && invitee.user.trim() != invitee.user {
        return Err(bad_request(format!("the ID \"{shown}\" begins or ends with a space")));
    }
    if !standing.is_in_use
        && let Some((other, _)) = spelling::namesakes(service, &user).await?.first()
    {
        return Err(bad_request(format!(
            "the ID \"{shown}\" differs only in letter case from the user \"{}\"; for the same person write it like that, and otherwise choose another ID",
            excerpt(other.as_str())
        )));
    }
    let present_name = standing.profile.name.map_or_else(|| user.to_string(), String::from);
    let name = invitee.name.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
    // A list that has an imported person's ID and name means that person.
    let is_imported = standing.is_imported && name.as_ref() == Some(&present_name) && !as_guest;
    let name = name.unwrap_or_else(|| present_name.clone());
    let is_repeat = (is_imported || standing.record.unused_name == Some(hash_text(&name)))
        && !standing.has_signed_in
        && standing.binding.is_none();
    Ok(Checked { user, name, owner: (!is_new && !is_repeat).then_some(present_name) })
}

/// Checks all people of a request.
async fn check_all(
    service: &SignIn,
    people: Vec<Invitee>,
    as_guests: bool,
) -> Result<Vec<Checked>, ErrorBody> {
    let (mut checked, mut spellings) = (Vec::<Checked>::new(), BTreeMap::<_, Vec<usize>>::new());
    for invitee in people {
        let person = check(service, invitee, as_guests).await?;
        let earlier = spellings.entry(person.user.as_str().to_lowercase()).or_default();
        for other in earlier.iter().map(|index| &checked[*index]) {
            let (first, second) = (excerpt(other.user.as_str()), excerpt(person.user.as_str()));
            if other.user == person.user {
                return Err(bad_request(format!("the ID \"{first}\" is given twice")));
            }
            // A backend may have made two such users.
            if other.owner.is_none() || person.owner.is_none() {
                return Err(bad_request(format!(
                    "the IDs \"{first}\" and \"{second}\" differ only in letter case"
                )));
            }
        }
        earlier.push(checked.len());
        checked.push(person);
    }
    Ok(checked)
}

/// The refusal of users who exist, and whom the request has not confirmed.
fn unconfirmed(existing: &[ExistingUser]) -> ErrorBody {
    let describe = |ExistingUser { user, name, new_name, .. }: &ExistingUser| {
        format!(
            "\"{}\" (now \"{}\", invited as \"{}\")",
            excerpt(user),
            excerpt(name),
            excerpt(new_name)
        )
    };
    let mut named = existing.iter().take(MAX_NAMED).map(describe).collect::<Vec<_>>().join(", ");
    if existing.len() > MAX_NAMED {
        named = format!("{named} and {} more", existing.len() - MAX_NAMED);
    }
    let message = format!(
        "an invitation gives access to its user's messages, and these users exist: {named}. Choose another ID, or confirm each that is the same person (--confirm ID)"
    );
    error(ErrorCode::AlreadyExists, message)
}

/// Binds a user who has signed in with an invitation of release 0.1.5, before a change of the record forgets that.
async fn keep_binding(service: &SignIn, user: &UserId) -> Result<(), ErrorBody> {
    let (_, record) = record::read(service, user).await?;
    if record.is_invited(u64::MAX) && !record.is_released {
        binding::bind_invited(service, user).await?;
    }
    Ok(())
}

/// Stores an invitation with a new secret, and returns its link. The page reads the person's ID and name from it.
async fn add(
    service: &SignIn,
    (user, name, url): (&UserId, String, &str),
    open: &Open,
    mut prepare: impl FnMut(&mut Record),
) -> Result<Invitation, ErrorBody> {
    let random = URL_SAFE_NO_PAD.encode(rand::random::<[u8; 16]>());
    let id = URL_SAFE_NO_PAD.encode(user.as_str());
    let secret = if name == user.as_str() {
        format!("{id}.{random}")
    } else {
        format!("{id}.~{}.{random}", URL_SAFE_NO_PAD.encode(&name))
    };
    keep_binding(service, user).await?;
    record::change(service, user, |record| {
        prepare(record);
        let excess = (record.invitations.len() + 1).saturating_sub(MAX_INVITATIONS_PER_USER);
        record.invitations.drain(..excess);
        record.invitations.push(Open { secret: hash_text(&secret), ..open.clone() });
        Ok(())
    })
    .await?;
    let url = format!("{url}/chat#invitation={secret}");
    Ok(Invitation {
        user: user.to_string(),
        name,
        url,
        expires_at_ms: open.expires_at_ms,
        ..Default::default()
    })
}

/// An invitation that the caller makes at this time, without its secret.
fn open(by: &Authenticated, now_ms: u64, valid_ms: u64) -> Open {
    let Provenance { keys, issuers } = by.provenance(now_ms);
    Open {
        secret: String::new(),
        created_at_ms: now_ms,
        expires_at_ms: now_ms + valid_ms,
        issuers,
        keys,
        method: SignInMethod::Invitation,
        from: None,
        session_ends_ms: None,
        used_by: None,
    }
}

impl SignIn {
    /// The time of a new invitation, which every later sign-out ends, and the address for its link.
    async fn begin_invitation(
        &self,
        by: &Authenticated,
        default_url: String,
    ) -> Result<(u64, String), ErrorBody> {
        let now_ms = self.unix_ms();
        let settings = settings::fresh(self).await?;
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
            (Some(csv), people) if people.is_empty() => list::people_in(csv)?,
            (None, people) if !people.is_empty() => people,
            _ => return Err(bad_request("give either `people` or `csv_base64`")),
        };
        if people.len() > MAX_INVITEES {
            let message =
                format!("at most {MAX_INVITEES} people can be invited at a time; split the list");
            return Err(error(ErrorCode::TooLarge, message));
        }
        let (now_ms, url) = self.begin_invitation(by, default_url).await?;
        let guest = request.guest.as_ref();
        guest.map(|it| self.check_guest(it)).transpose()?;
        let checked = check_all(self, people, guest.is_some()).await?;
        // With one person, the request itself names the user.
        let confirms_all = request.existing && checked.len() == 1;
        let confirmed = BTreeSet::from_iter(request.confirmed);
        let existing = checked.iter().filter_map(|it| {
            let name = it
                .owner
                .clone()
                .filter(|_| !confirms_all && !confirmed.contains(it.user.as_str()))?;
            Some(ExistingUser { user: it.user.to_string(), name, new_name: it.name.clone() })
        });
        let existing: Vec<_> = existing.collect();
        if request.dry_run {
            return Ok(Invitations { existing, ..Default::default() });
        }
        if !existing.is_empty() {
            return Err(unconfirmed(&existing));
        }
        // First, so that no link ever signs a guest in as a member.
        if let Some(guest) = guest {
            let users: Vec<_> = checked.iter().map(|it| it.user.clone()).collect();
            self.admit_guests(&users, guest).await?;
        }
        let (open, url) = (&open(by, now_ms, INVITATION_MS), url.as_str());
        let invite = |Checked { user, name, owner }| async move {
            let unused_name = owner.is_none().then(|| hash_text(&name));
            let prepare =
                |it: &mut Record| (it.unused_name, it.is_released) = (unused_name.clone(), false);
            let invitation = add(self, (&user, name, url), open, prepare).await?;
            newcomer::set_name(self, &user, &invitation.name).await?;
            Ok::<_, ErrorBody>(invitation)
        };
        let invitations =
            stream::iter(checked).map(invite).buffered(CONCURRENCY).try_collect().await?;
        Ok(Invitations {
            invitations,
            advice: settings::advice_for(self, url)?,
            ..Default::default()
        })
    }

    /// A link that signs a further device of the caller in, for no longer than a provider has admitted the caller.
    pub async fn invite_own_device(
        &self,
        by: &Authenticated,
        default_url: String,
    ) -> Result<Invitation, ErrorBody> {
        let (method, device) = session::person(by)?;
        self.rate_limiters().take_fixed(&by.user, Allowance::DeviceLinks)?;
        let (now_ms, url) = self.begin_invitation(by, default_url).await?;
        let ends_ms = by.expires_at_ms - LEEWAY_MS;
        let open = Open {
            method,
            from: Some(device.clone()),
            session_ends_ms: (method == SignInMethod::Provider).then_some(ends_ms),
            ..open(by, now_ms, DEVICE_LINK_MS.min(ends_ms.saturating_sub(now_ms)))
        };
        let profile = newcomer::profile(self, &by.user)?;
        let name = profile.name.map_or_else(|| by.user.to_string(), String::from);
        add(self, (&by.user, name, &url), &open, |_| ()).await
    }

    /// Ends a user's open invitations.
    pub async fn cancel_invitations(&self, _: &Admin, user: &str) -> Result<Removed, ErrorBody> {
        let user = newcomer::existing_user(self, user).await?;
        keep_binding(self, &user).await?;
        let cancel = |it: &mut Record| {
            let deleted = it.invitations.iter().any(|it| it.used_by.is_none());
            it.invitations.clear();
            Ok(Removed { deleted })
        };
        record::change(self, &user, cancel).await
    }
}

/// Uses an invitation up, and signs a device in. The settings were read after `now_ms`, so any later sign-out ends the token.
pub(super) async fn redeem(
    service: &SignIn,
    settings: Option<settings::Stored>,
    (secret, attempt): (&str, Option<&str>),
    (device, now_ms): (DeviceId, u64),
) -> Result<SignedIn, ErrorBody> {
    let ended = |why: &str| {
        let advice = "This invitation was already used, or has ended. Ask for a new one.";
        refuse(ErrorCode::Unauthorized, why, advice).because(Reason::InvitationEnded)
    };
    let user = secret.split_once('.').and_then(|(user, _)| URL_SAFE_NO_PAD.decode(user).ok());
    let user = user.and_then(|bytes| user_id(std::str::from_utf8(&bytes).ok()?).ok());
    let user = user.ok_or_else(|| ended("the invitation is malformed"))?;
    let attempt = attempt.map_or_else(random_text, str::to_owned);
    let (hash, attempt) = (hash_text(secret), hash_text(&format!("{device} {attempt}")));
    let open = record::change(service, &user, |record| {
        let found = record.invitations.iter_mut().find(|it| it.secret == hash);
        let open = found.ok_or_else(|| {
            ended("the invitation is unknown, has expired, or a restore has ended it")
        })?;
        if open.used_by.as_ref().is_some_and(|it| *it != attempt) {
            return Err(ended("the invitation was already used"));
        }
        let device_that_made_it = open.device();
        let made_by = (&user, Some(&device_that_made_it));
        session::check_access(
            service,
            made_by,
            Rights::User,
            (open.created_at_ms, open.provenance()),
        )?;
        if open.used_by.is_some() {
            // A repeat does not undo the device's sign-out.
            let used =
                ((open.expires_at_ms - REPEAT_MS).max(open.created_at_ms), open.provenance());
            session::check_access(service, (&user, Some(&device)), Rights::User, used)?;
        }
        service
            .settings()
            .get()
            .revocations
            .check_user_token(open.created_at_ms)
            .map_err(|why| ended(&why.message))?;
        (open.used_by, record.unused_name) = (Some(attempt.clone()), None);
        open.expires_at_ms = open.expires_at_ms.min(now_ms + REPEAT_MS);
        Ok(open.clone())
    });
    let open = open.await?;
    let expires_at_ms = open.session_ends_ms.unwrap_or(now_ms + INVITED_SESSION_MS);
    let session =
        Session { user, device, method: open.method, provenance: open.provenance(), expires_at_ms };
    let signed_in = session.sign(service, now_ms).await?;
    newcomer::join_groups(
        service,
        &session.user,
        &settings.map(|it| it.settings.join).unwrap_or_default(),
    )
    .await;
    Ok(signed_in)
}
