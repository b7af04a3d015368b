//! A user belongs to the way in which somebody first signed in: one account at a provider, or invitations. Another account
//! gets it only after `roost sign-in release`.

use roost_config::quote::excerpt;
use roost_protocol::ErrorBody;
use roost_storage::Fault;
use roost_storage::model::UserId;
use roost_storage::store::View;
use roost_storage::users::SignInChange;
use sha2::{Digest as _, Sha256};

use super::newcomer::Standing;
use super::record;
use crate::Service;

/// Stands for an issuer and a subject. It is stored, so it must not change.
pub(super) fn account_of(issuer: &str, sub: &str) -> u128 {
    let hash = Sha256::new_with_prefix(issuer).chain_update([0]).chain_update(sub).finalize();
    hash.first_chunk().map_or(0, |bytes| u128::from_be_bytes(*bytes))
}

/// The account of a user who signs in with invitations. No issuer has this name.
fn invited_account(user: &UserId) -> u128 {
    account_of("roost invitation", user.as_str())
}

/// Whether a user is bound to an account at a provider.
pub(crate) fn has_account(view: &View<'_>, user: &UserId) -> Result<bool, Fault> {
    Ok(view.binding(user)?.is_some_and(|account| account != invited_account(user)))
}

/// Binds a user to its invitations, unless it has an account.
pub(super) async fn bind_invited(service: &Service, user: &UserId) -> Result<(), ErrorBody> {
    if service.reads.read_inline(|view| view.binding(user))?.is_none() {
        record::commit(service, user, SignInChange::Bind(invited_account(user))).await?;
    }
    Ok(())
}

/// Why a new account may not have a user, in words that follow the ID. `is_bearer` says that the ID is the account's `sub`, and
/// that `token_jwks` accepts its tokens: before they were bound, it may have been this account that connected.
pub(super) fn obstacle(
    (user, standing): (&UserId, &Standing),
    is_bearer: bool,
    now_ms: u64,
) -> Option<&'static str> {
    match standing.binding {
        Some(account) if account == invited_account(user) => Some("which an invited person has"),
        Some(_) => Some("which another account has"),
        None if standing.record.is_released => None,
        None if standing.record.is_invited(now_ms) => Some("which an invited person has"),
        None if is_bearer && standing.predates_bindings => None,
        None => standing.has_signed_in.then_some("which somebody has signed in as"),
    }
}

/// The log's line for an account that is refused a user.
pub(super) fn refusal(sub: &str, user: &UserId, problem: &str) -> String {
    let (sub, user) = (excerpt(sub), excerpt(user.as_str()));
    format!("the account \"{sub}\" cannot be the user \"{user}\", {problem}")
}

/// Adds the remedy to an [`obstacle`].
pub(super) fn with_remedy(problem: &str) -> String {
    format!(
        "{problem}; if it is the same person, `roost sign-in release` lets the next account have it"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_of_an_account_does_not_change() {
        assert_eq!(
            account_of("https://id.example", "ann"),
            0xef5e_352d_5603_301c_9ea6_0c40_ad0a_12be
        );
    }
}
