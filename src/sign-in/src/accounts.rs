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
use serde_json::{Map, Value};

use super::binding::{self, account_of};
use super::session::{self, Session};
use super::settings::{self, DEFAULT_SESSION_S};
use super::{hash_text, newcomer, oidc, record, refuse, spelling};
use crate::SignIn;
use crate::needs::Admin;
use crate::needs::convert::user_id;

pub(super) type Claims = Map<String, Value>;

const NOT_ADMITTED: &str = "Your account does not have access. Ask your administrator to add it.";
const TAKEN: &str = "Your user name is not available here. Ask your administrator for help.";

/// A claim by its name, or else by the path that its dots give.
fn claim<'a>(claims: &'a Claims, name: &str) -> Option<&'a Value> {
    let nested = || {
        let (first, rest) = name.split_once('.')?;
        claim(claims.get(first)?.as_object()?, rest)
    };
    claims.get(name).or_else(nested).filter(|value| !value.is_null())
}

fn text<'a>(claims: &'a Claims, name: &str) -> Option<&'a str> {
    claim(claims, name)?.as_str().filter(|text| !text.trim().is_empty())
}

/// Checks that an account is in one of these groups.
pub(super) fn check_groups(
    claims: &Claims,
    name: &str,
    allowed: &[String],
) -> Result<(), ErrorBody> {
    if allowed.iter().any(|group| group == "*") {
        return Ok(());
    }
    let sub = excerpt(text(claims, "sub").unwrap_or_default());
    let Some(groups) = claim(claims, name) else {
        let overflows = claims.get("_claim_names").is_some_and(|it| it.get(name).is_some())
            || claims.contains_key("hasgroups");
        let cause = match overflows {
            true => {
                "the provider replaced it by a marker, since there are too many groups; have it send only those for Roost"
            }
            false => "check --scopes and --groups-claim, and what the provider releases",
        };
        let advice =
            format!("The sign-in service did not send your `{name}`. Tell your administrator.");
        return Err(refuse(
            ErrorCode::Forbidden,
            &format!("the account \"{sub}\" has no claim `{name}`: {cause}"),
            &advice,
        )
        .because(Reason::ClaimMissing));
    };
    let groups = groups.as_array().map_or(std::slice::from_ref(groups), Vec::as_slice);
    if groups.iter().any(|group| allowed.iter().any(|it| group == it)) {
        return Ok(());
    }
    let why = format!(
        "the account \"{sub}\" is in none of {allowed:?}; its `{name}` has {}",
        excerpt(&Value::from(groups).to_string())
    );
    Err(refuse(ErrorCode::Forbidden, &why, NOT_ADMITTED).because(Reason::NotAdmitted))
}

/// The user ID for an account's first sign-in.
fn proposed_user(
    provider: &SignInProvider,
    claims: &Claims,
    account: u128,
) -> Result<UserId, ErrorBody> {
    let Some(name) = &provider.user_claim else {
        let sub = text(claims, "sub").unwrap_or_default();
        return user_id(sub).or_else(|_| user_id(&format!("account-{account:032x}")));
    };
    let unusable = |problem: &str| {
        let advice =
            format!("The sign-in service did not send a usable `{name}`. Tell your administrator.");
        refuse(ErrorCode::Forbidden, &format!("the claim `{name}` {problem}"), &advice)
            .because(Reason::ClaimMissing)
    };
    let is_unverified = |value: &Value| *value == false || *value == "false";
    if name == "email" && claims.get("email_verified").is_some_and(is_unverified) {
        return Err(unusable("is not verified"));
    }
    let id = text(claims, name).ok_or_else(|| unusable("is missing"))?;
    user_id(id).map_err(|_| unusable("is longer than a user ID"))
}

/// The user of an account, which is bound to one if it is new.
async fn user_of(
    service: &SignIn,
    provider: &SignInProvider,
    claims: &Claims,
) -> Result<UserId, ErrorBody> {
    let sub = text(claims, "sub").unwrap_or_default();
    let account = account_of(&provider.issuer, sub);
    let bound = || service.reads.view(move |view| view.bound_user(account));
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
            &binding::refusal(sub, &user, &format!("{spelled}{problem}")),
            TAKEN,
        )
        .because(Reason::UserTaken)
    };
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
    let problem = binding::obstacle((&user, &standing), is_bearer, service.unix_ms())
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
    returned: oidc::Return<'_>,
    device: Option<DeviceId>,
) -> Result<SignedIn, ErrorBody> {
    let stored = settings::fresh(service).await?;
    let claims = oidc::claims(service, stored.as_ref(), returned).await?;
    // The calls took time. A sign-out after this moment ends the token.
    let now_ms = service.unix_ms();
    service.read_barrier().await?;
    let (stored, provider, _) = oidc::provider_of(stored.as_ref(), returned.page)?;
    let allowed = if returned.page == WebPage::Chat { &provider.users } else { &provider.admins };
    check_groups(&claims, provider.groups_claim.as_deref().unwrap_or_default(), allowed)?;
    let user = user_of(service, provider, &claims).await?;
    let Some(device) = device else { return session::for_console(service, user, now_ms).await };

    let expires_at_ms = now_ms + provider.session_s.unwrap_or(DEFAULT_SESSION_S) * 1_000;
    let session = Session {
        user,
        device,
        method: SignInMethod::Provider,
        provenance: Provenance::default(),
        expires_at_ms,
    };
    let signed_in = session.sign(service, now_ms).await?;
    let names = ["name", "preferred_username", "nickname", "email", "sub"];
    let name = names.into_iter().find_map(|it| text(&claims, it)).unwrap_or_default();
    // A name that the person has chosen stays until the provider's changes.
    let name_hash = Some(hash_text(name));
    if record::read(service, &session.user).await?.1.provider_name != name_hash {
        newcomer::set_name(service, &session.user, name).await?;
    }
    record::change(service, &session.user, |it| {
        (it.provider_name, it.is_released, it.unused_name) = (name_hash.clone(), false, None);
        Ok(())
    })
    .await?;
    newcomer::join_groups(service, &session.user, &stored.settings.join).await;
    Ok(signed_in)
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_are_a_list_or_one_text_and_may_be_nested() {
        let is_admitted = |claims: Value, name: &str| {
            check_groups(claims.as_object().unwrap(), name, &["staff".to_owned()]).is_ok()
        };
        assert!(is_admitted(json!({ "groups": ["a", "staff"] }), "groups"));
        assert!(is_admitted(json!({ "groups": "staff" }), "groups"));
        assert!(is_admitted(json!({ "realm": { "roles": ["staff"] } }), "realm.roles"));
        assert!(is_admitted(
            json!({ "https://a.example/groups": ["staff"] }),
            "https://a.example/groups"
        ));
        for other in [
            json!("ex-staff"),
            json!("staff, a"),
            json!([["staff"]]),
            json!([]),
            json!(null),
            json!(true),
        ] {
            assert!(!is_admitted(json!({ "groups": other }), "groups"), "{other}");
        }
    }
}
