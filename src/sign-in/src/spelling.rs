//! Finds the user whose ID differs from a new one only in letter case. IDs are case-sensitive, but people's logins and
//! addresses are not.

use roost_protocol::ErrorBody;
use roost_storage::Fault;
use roost_storage::conversations::Prefix;
use roost_storage::model::UserId;
use roost_storage::store::View;

use super::newcomer::{self, Standing};
use crate::SignIn;

/// The spellings that a search follows. Anybody can create more, by writing to them.
const MAX_SPELLINGS: usize = 64;

/// The other spellings of an ID that exist. It extends only prefixes that some user has, so it needs no index.
fn others(view: &View<'_>, id: &UserId) -> Result<Vec<UserId>, Fault> {
    let mut prefixes = vec![String::new()];
    for character in id.as_str().chars() {
        let mut cases = vec![
            character.to_string(),
            character.to_lowercase().collect(),
            character.to_uppercase().collect(),
        ];
        cases.sort_unstable();
        cases.dedup();
        let mut longer = Vec::new();
        for prefix in
            prefixes.iter().flat_map(|it| cases.iter().map(move |case| format!("{it}{case}")))
        {
            let is_used = || {
                let found = view.list_users(Prefix::Id(&prefix), &[], 1)?;
                Ok::<_, Fault>(!found.ids.is_empty() || found.next.is_some())
            };
            if longer.len() < MAX_SPELLINGS && (cases.len() == 1 || is_used()?) {
                longer.push(prefix);
            }
        }
        prefixes = longer;
    }
    Ok(prefixes.into_iter().filter_map(|it| UserId::new(it).ok()).filter(|it| it != id).collect())
}

/// The users in use whose IDs differ from this one only in letter case.
pub(super) async fn namesakes(
    service: &SignIn,
    id: &UserId,
) -> Result<Vec<(UserId, Standing)>, ErrorBody> {
    let (id, mut found) = (id.clone(), Vec::new());
    for other in service.reads.view(move |view| others(view, &id)).await? {
        let standing = newcomer::standing(service, &other).await?;
        if standing.is_in_use {
            found.push((other, standing));
        }
    }
    Ok(found)
}
