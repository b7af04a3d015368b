//! Decides whether a provider's account is admitted, and which user it is.
//!
//! The first sign-in binds the account's issuer and `sub` to a user. So a renamed account keeps its user, and one that
//! takes over a name does not get that name's user.

use roost_api::Removed;
use roost_api::pages::WebPage;
use roost_api::sign_in::{SignInProvider, SignedIn};
use roost_config::auth::{Provenance, SignInMethod};
use roost_config::quote::excerpt;
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_storage::model::{DeviceId, UserId};
use roost_storage::users::SignInChange;

use super::claims::Claims;
use super::discovery::Endpoints;
use super::prompt::{Attempt, Verdict};
use super::session::{self, Session};
use super::settings::{self, DEFAULT_SESSION_S, Stored};
use super::{binding, hash_text, newcomer, oidc, record, refuse, spelling};
use crate::SignIn;
use crate::needs::Admin;
use crate::needs::convert::user_id;
use crate::needs::errors::error;
use crate::needs::users::providers::Naming;

const TAKEN: &str = "Your user name is not available here. Ask your administrator for help.";

/// The user ID for an account's first sign-in.
fn proposed_user(
    provider: &SignInProvider,
    claims: &Claims,
    account: u128,
) -> Result<UserId, ErrorBody> {
    let Some(name) = &provider.user_claim else {
        return user_id(claims.sub()).or_else(|_| user_id(&format!("account-{account:032x}")));
    };
    let unusable = |problem: &str| {
        let advice =
            format!("The sign-in service did not send a usable `{name}`. Tell your administrator.");
        let why = format!("the claim `{name}` of {} {problem}", claims.describe());
        refuse(ErrorCode::Forbidden, &why, &advice).because(Reason::ClaimMissing)
    };
    let id = claims.text(name).ok_or_else(|| claims.missing(name))?;
    if name == "email" && claims.is_email_verified() == Some(false) {
        return Err(unusable("is not verified"));
    }
    user_id(id).map_err(|_| unusable("is longer than a user ID"))
}

/// The user of an account, which is bound to one if it is new.
async fn user_of(
    service: &SignIn,
    provider: &SignInProvider,
    claims: &Claims,
) -> Result<UserId, ErrorBody> {
    let (sub, naming) = (claims.sub(), Naming::of(provider));
    let account =
        naming.account(claims.text(&naming.claim).ok_or_else(|| claims.missing(&naming.claim))?);
    let former = settings::former_namings(service, &naming)?;
    let former = former.iter().filter_map(|it| Some(it.account(claims.text(&it.claim)?)));
    let accounts: Vec<_> = std::iter::once(account).chain(former).collect();
    let bound = || {
        let accounts = accounts.clone();
        service.reads.view(move |view| {
            accounts.into_iter().find_map(|it| view.bound_user(it).transpose()).transpose()
        })
    };
    // A site knows its people by the accounts that they have at its hub.
    let at_hub = service.reads.view(|view| view.hub_bindings()).await?;
    if let Some((user, _)) = at_hub.iter().find(|(_, it)| accounts.contains(it)) {
        return Ok(user.clone());
    }
    if let Some(user) = bound().await? {
        return Ok(user);
    }
    let proposed = proposed_user(provider, claims, account)?;
    let standing = newcomer::standing(service, &proposed).await?;
    let mut namesakes = Vec::new();
    if !standing.is_in_use && standing.obstacle.is_none() {
        namesakes = spelling::namesakes(service, &proposed).await?;
        // Subjects that differ in case are different accounts.
        namesakes.retain(|(_, it)| provider.user_claim.is_some() || !it.has_account);
    }
    let is_ambiguous =
        namesakes.len() > 1 && namesakes.iter().all(|(_, it)| !it.record.is_released);
    let namesake = namesakes.into_iter().max_by_key(|(_, it)| it.record.is_released);
    let spelled = match namesake {
        Some(_) => format!(
            "whose ID differs from \"{}\" only in letter case, and ",
            excerpt(proposed.as_str())
        ),
        None => String::new(),
    };
    let (user, standing) = namesake.unwrap_or((proposed, standing));
    let taken = |problem: &str| {
        refuse(
            ErrorCode::Forbidden,
            &binding::refusal(&claims.describe(), &user, &format!("{spelled}{problem}")),
            TAKEN,
        )
        .because(Reason::UserTaken)
    };
    if service.reads.read_inline(|view| view.is_stranger(&user))? {
        return Err(taken(
            "which does not belong to this site; `roost site add` at the hub changes that",
        ));
    }
    if let Some(problem) = standing.obstacle {
        return Err(taken(problem));
    }
    let is_bearer =
        user.as_str() == sub && service.auth().verifier.accepts_issuer(&provider.issuer);
    // A `sub` that equals a backend's ID is more likely a coincidence.
    let is_meant = provider.user_claim.is_some()
        || standing.is_imported
        || standing.record.is_released
        || is_bearer && standing.predates_bindings;
    let is_taken_at_hub = !standing.record.is_released && at_hub.iter().any(|(it, _)| *it == user);
    let problem = binding::obstacle((&user, &standing), is_bearer, service.unix_ms())
        .or(is_taken_at_hub.then_some("which somebody else has at the hub"))
        .or((standing.is_in_use && !is_meant).then_some("which is in use"))
        .or(is_ambiguous.then_some("which is one of several such users"));
    if problem.is_none() {
        record::commit(service, &user, SignInChange::Bind(account)).await?;
    }
    // The same account may just have signed in at another node.
    let problem = problem.unwrap_or("which another account has");
    bound().await?.ok_or_else(|| taken(&binding::with_remedy(problem)))
}

pub(super) async fn sign_in(
    service: &SignIn,
    stored: Option<&Stored>,
    returned: oidc::Return<'_>,
    device: Option<DeviceId>,
) -> Result<SignedIn, ErrorBody> {
    let claims = oidc::claims(service, stored, returned).await?;
    // The calls took time. A sign-out after this moment ends the token.
    let now_ms = service.unix_ms();
    service.read_barrier().await?;
    let (stored, provider, endpoints) = oidc::provider_of(stored, returned.page)?;
    let groups_claim = provider.groups_claim.as_deref().unwrap_or_default();
    match returned.page {
        WebPage::Chat => claims.check_groups(groups_claim, &provider.users)?,
        WebPage::Console => {
            claims.check_groups(
                provider.admins_claim.as_deref().unwrap_or(groups_claim),
                &provider.admins,
            )?;
        }
    }
    let user = user_of(service, provider, &claims).await?;
    let attempt = Attempt::of_verifier(returned.verifier);
    let credentials_not_asked =
        check_credentials(service, (stored, endpoints), (&user, device.as_ref()), &claims, attempt)
            .await?;
    let signed_in = match device {
        Some(device) if returned.page == WebPage::Chat => {
            let expires_at_ms = now_ms + provider.session_s.unwrap_or(DEFAULT_SESSION_S) * 1_000;
            let (method, provenance) = (SignInMethod::Provider, Provenance::default());
            let session = Session { user: user.clone(), device, method, provenance, expires_at_ms };
            session.sign(service, now_ms).await?
        }
        device => session::for_console(service, user.clone(), device, now_ms).await?,
    };
    follow_name(service, &user, &claims).await?;
    // A site's groups are its hub's.
    if returned.page == WebPage::Chat && !service.is_site()? {
        newcomer::join_groups(service, &user, &stored.settings.join).await;
    }
    Ok(SignedIn { credentials_not_asked, ..signed_in })
}

/// Refuses a session of the provider that must not be used any more. Returns whether it is used for lack of a better way.
async fn check_credentials(
    service: &SignIn,
    (stored, endpoints): (&Stored, &Endpoints),
    (user, device): (&UserId, Option<&DeviceId>),
    claims: &Claims,
    attempt: Attempt,
) -> Result<bool, ErrorBody> {
    let (access, is_device_signed_out) = service.reads.read_inline(|view| {
        let access = view.access(user)?;
        let Some(device) = device else { return Ok((access, false)) };
        let was_removed = view.signed_out_ms(user, device)?.is_some();
        Ok((
            access,
            view.device(user, device)?.map_or(was_removed, |it| access.has_signed_out(&it)),
        ))
    })?;
    let signed_out_ms = access.signed_out_ms.max(access.device_signed_out_ms);
    // A provider without `auth_time`, such as Google, has had its session in this browser since before the sign-out.
    let is_old_session = is_device_signed_out && attempt.is_silent() && stored.keeps_session();
    let authenticated_s = claims.authenticated_s().or(is_old_session.then_some(0));
    let is_able = endpoints.asks_credentials == Some(true);
    match attempt.judge(authenticated_s, signed_out_ms, is_able) {
        Verdict::Admitted => Ok(false),
        Verdict::AdmittedUnasked => Ok(true),
        Verdict::Refused(reason @ Reason::CredentialsNeeded) => {
            let advice = "You were signed out since you last gave your credentials. Sign in again.";
            Err(error(ErrorCode::Unauthorized, advice).because(reason))
        }
        Verdict::Refused(reason) => {
            settings::record_kept_session(service).await?;
            let why = format!(
                "the provider did not confirm that it asked {} for credentials",
                claims.describe()
            );
            let advice = "The sign-in service did not ask for your credentials. Sign out there, and start again.";
            Err(refuse(ErrorCode::Unauthorized, &why, advice).because(reason))
        }
    }
}

/// Gives a user the provider's name. One that the person has chosen stays until the provider's changes, and a login name
/// only stands in for a missing one.
async fn follow_name(service: &SignIn, user: &UserId, claims: &Claims) -> Result<(), ErrorBody> {
    let known = record::read(service, user).await?.1.provider_name;
    let present = newcomer::profile(service, user)?.name;
    let is_nameless = present.is_none_or(|name| name == claims.sub() || name == user.as_str());
    // Without `userinfo`, the name may be a lesser form of the known one.
    let may_change = is_nameless
        || known.is_none()
        || claims.userinfo_problem.as_ref().is_none_or(|it| !it.may_pass);
    let name = match claims.name() {
        Some(name) => Some(name).filter(|name| may_change && known != Some(hash_text(name))),
        None => is_nameless.then(|| claims.handle().unwrap_or(user.as_str()).to_owned()),
    };
    if let Some(name) = &name {
        newcomer::set_name(service, user, name).await?;
    }
    let provider_name = name.map(|name| hash_text(&name)).or(known);
    record::change(service, user, |it| {
        (it.provider_name, it.is_released, it.unused_name) = (provider_name.clone(), false, None);
        Ok(())
    })
    .await
}

impl SignIn {
    /// Signs a user out everywhere, and gives it to the next account that signs in with this ID.
    pub async fn release_user(&self, by: &Admin, user: &str) -> Result<Removed, ErrorBody> {
        let user = newcomer::existing_user(self, user).await?;
        record::change(self, &user, |it| {
            it.is_released = true;
            Ok(())
        })
        .await?;
        record::commit(self, &user, SignInChange::Unbind).await?;
        // Last, since the former account could sign in until now.
        self.revoke(by, user, None).await?;
        Ok(Removed { deleted: true })
    }
}
