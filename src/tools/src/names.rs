//! Shows the users whom a command names, and says so if a user or a conversation is unknown.
//!
//! A token that may not read the lists gets the plain IDs.

use std::fmt::Display;

use reqwest::Method;
use roost_api::conversations::CONVERSATIONS_PATH;
use roost_api::directory::{
    ConversationEntries, MAX_LOOKUPS, USER_LOOKUPS_PATH, UserLookup, UserState, UserStatus,
    UserStatuses,
};
use roost_api::escape;
use roost_client::ClientError;
use roost_client::protocol::ErrorCode;
use roost_storage::model::ConversationId;

use super::api::{Api, ApiError};
use super::exit::{Cause, Failure};
use super::output::{name, note, text};
use super::progress::Progress;
use super::target::Target;

/// The unknown users whom a refusal names.
const MAX_NAMED: usize = 10;

/// Near matches of a conversation, by name and again by key.
const MAX_SIMILAR: usize = 5;

/// A person as "Ann Lee (ann)".
pub(crate) fn label(id: &str, known_as: Option<&str>) -> String {
    match known_as.filter(|it| *it != id) {
        Some(known_as) => format!("{} ({})", text(known_as), name(id)),
        None => name(id).into_owned(),
    }
}

/// A user whom a command names.
pub(crate) struct Named(pub(crate) UserStatus);

impl Named {
    pub(crate) async fn look_up(api: &Api, user: impl Display) -> anyhow::Result<Self> {
        let found = look_up_all(api, [user.to_string().as_str()], true).await?.pop();
        found.ok_or_else(|| anyhow::anyhow!("invalid response from the node"))
    }

    /// Looks a user up, and warns if that may be the wrong one.
    pub(crate) async fn checked(api: &Api, user: impl Display) -> anyhow::Result<Self> {
        let named = Self::look_up(api, user).await?;
        named.doubt().inspect(|doubt| note!("warning: {doubt}"));
        Ok(named)
    }

    pub(crate) fn label(&self) -> String {
        label(&self.0.id, self.0.name.as_deref()) + &self.mark()
    }

    /// What follows the name of a guest or a bot.
    pub(crate) fn mark(&self) -> String {
        self.0.kind.map(|kind| format!(" [{}]", kind.as_str())).unwrap_or_default()
    }

    pub(crate) fn is_unknown(&self) -> bool {
        self.0.state == UserState::Unknown
    }

    /// Why this may not be the user who is meant.
    pub(crate) fn doubt(&self) -> Option<String> {
        let id = name(&self.0.id);
        let similar: Vec<_> =
            self.0.similar.iter().map(|it| label(&it.id, it.name.as_deref())).collect();
        match self.0.state {
            UserState::Unknown => Some(format!("there is no user {id}{}", suggestion(&similar))),
            UserState::Named if !similar.is_empty() => {
                Some(format!("nobody has used the ID {id} yet{}", suggestion(&similar)))
            }
            UserState::Deleted => Some(format!("{id} was deleted")),
            _ => None,
        }
    }
}

fn suggestion(similar: &[String]) -> String {
    if similar.is_empty() {
        String::new()
    } else {
        format!(". Did you mean {}?", similar.join(", or "))
    }
}

/// Whether the token may not look users up, or the node is still of a release that cannot.
fn is_unavailable(why: &ApiError) -> bool {
    why.is_not_found() || matches!(why, ApiError::Refused { code, .. } if code == "forbidden")
}

/// The users in the same order.
pub(crate) async fn look_up_all(
    api: &Api,
    ids: impl IntoIterator<Item = &str>,
    wants_similar: bool,
) -> anyhow::Result<Vec<Named>> {
    let (ids, mut all) = (Vec::from_iter(ids.into_iter().map(str::to_owned)), Vec::new());
    let progress =
        (ids.len() > MAX_LOOKUPS).then(|| Progress::new("looking up users", ids.len() as u64));
    for ids in ids.chunks(MAX_LOOKUPS) {
        let request = UserLookup { users: ids.to_vec(), exact: !wants_similar, local: false };
        let statuses =
            match api.submit::<UserStatuses>(Method::POST, USER_LOOKUPS_PATH, &request).await {
                Ok(found) => found.users,
                Err(why) if !why.downcast_ref().is_some_and(is_unavailable) => return Err(why),
                // The command's own request tells whether the token suffices.
                Err(_) => {
                    let assumed =
                        |id| UserStatus { id, state: UserState::Active, ..UserStatus::default() };
                    request.users.into_iter().map(assumed).collect()
                }
            };
        all.extend(statuses.into_iter().map(Named));
        progress.iter().for_each(|it| it.add(ids.len() as u64));
    }
    progress.iter().for_each(Progress::finish);
    Ok(all)
}

/// Fails unless all users who are to be added exist, and then names the first that do not. `advice` ends the error.
pub(crate) async fn require_known(api: &Api, users: &[&str], advice: &str) -> anyhow::Result<()> {
    let named = look_up_all(api, users.iter().copied(), false).await?;
    let unknown: Vec<_> = users.iter().zip(named).filter(|(_, it)| it.is_unknown()).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    for (user, _) in unknown.iter().take(MAX_NAMED) {
        Named::checked(api, user).await?;
    }
    let (count, all) = (unknown.len(), users.len());
    let message = format!("nobody was added, since {count} of {all} users are unknown; {advice}");
    Err(Failure::new(Cause::Refused, message).into())
}

/// If a command has failed since its conversation is unknown, says which ones may be meant.
pub(crate) async fn suggest_conversations<T>(
    target: &Target,
    id: &ConversationId,
    outcome: anyhow::Result<T>,
) -> anyhow::Result<T> {
    let is_missing = |why: &anyhow::Error| {
        why.downcast_ref().is_some_and(ApiError::is_not_found)
            || matches!(why.downcast_ref(), Some(ClientError::Refused(it)) if it.code == ErrorCode::NotFound)
    };
    let api = outcome.as_ref().is_err_and(is_missing).then(|| target.api());
    let Some(Ok(api)) = api else { return outcome };
    let mut similar = Vec::new();
    for filter in ["prefix", "name_prefix", "key_prefix"] {
        let typed = escape(id.as_str().trim_start_matches('#'));
        let path = format!("{CONVERSATIONS_PATH}?limit={MAX_SIMILAR}&{filter}={typed}");
        let Ok(page) = api.fetch::<ConversationEntries>(Method::GET, &path).await else {
            return outcome;
        };
        for it in page.conversations {
            if it.id == id.as_str() {
                // Something in it was missing.
                return outcome;
            }
            let shown = label(&it.id, it.name.as_deref().or(it.key.as_deref()));
            similar.extend((!similar.contains(&shown)).then_some(shown));
        }
    }
    let hint = if similar.is_empty() {
        "; `roost group find` lists them".to_owned()
    } else {
        suggestion(&similar)
    };
    note!("there is no conversation {}{hint}", name(id.as_str()));
    outcome
}
