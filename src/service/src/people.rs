//! Finds people by any word of their name, or by their ID: for users, for administrators, and as near matches.

use std::sync::Arc;

use roost_api::policies::{Directory, GroupVisibility, Whom};
use roost_api::sign_in::{People, PeopleQuery, Person};
use roost_protocol::limits::MAX_NAME_BYTES;
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_search::{NamePage, is_visible_name};
use roost_storage::Fault;
use roost_storage::conversations::Prefix;
use roost_storage::limits::MAX_PAGE;
use roost_storage::model::UserId;
use roost_storage::store::View;
use roost_storage::users::UserKind;

use crate::admin::demo_users;
use crate::convert::conversation_id;
use crate::directory::user_entry;
use crate::errors::{error, field};
use crate::limits::check_text;
use crate::names::circle::{Circle, FEW_USERS, MANY_USERS};
use crate::names::{Found, Index, Named, Search, Source};
use crate::policies::rates::Allowance;
use crate::policies::{may_find_profile, policies_for};
use crate::profiles::stored::decode_profile;
use crate::reads::{check_reader, page_limit};
use crate::{Authenticated, Backend, Service};

/// Near matches for one text.
const MAX_SIMILAR: usize = 5;

pub(crate) const SOURCE: Source = Source { read: names, has_id_words: true };

fn names(view: &View<'_>, after: Option<&str>, limit: usize) -> Result<Named, Fault> {
    let profiles = view.profiles_after(after.and_then(|it| it.parse().ok()).as_ref(), limit)?;
    let name = |record: &[u8]| decode_profile(record)?.name.filter(|name| is_visible_name(name));
    Ok(profiles.into_iter().map(|(user, record)| (user.into(), name(&record))).collect())
}

/// Those of these users who have no name, and so are in no index.
fn nameless(view: &View<'_>, users: Vec<UserId>) -> Result<NamePage, Fault> {
    let mut nameless = Vec::new();
    for user in users {
        let entry = user_entry(view, user)?;
        nameless.extend(visible_name(&entry.profile).is_none().then_some(entry.id));
    }
    Ok(NamePage::of(nameless.iter().map(|id| (id.as_str(), id.as_str()))))
}

fn is_deleted(view: &View<'_>, user: &UserId) -> Result<bool, Fault> {
    Ok(view.deleted_to_ms(user)? == Some(u64::MAX))
}

/// Finds among all users that are not deleted. Those without a name are found if their ID has this prefix.
pub(crate) fn among_all(
    mut search: Search,
    (index, view): (&Index, &View<'_>),
    prefix: &str,
) -> Result<Found<UserId>, Fault> {
    search.further = nameless(view, view.list_users(Prefix::Id(prefix), &[], MAX_PAGE)?.ids)?;
    search.run(
        (index, view),
        None,
        || Ok(None),
        |user| Ok((!is_deleted(view, &user)?).then_some(user)),
    )
}

/// A profile's name, unless it shows nothing.
pub fn visible_name(profile: &roost_protocol::Profile) -> Option<String> {
    profile.name.as_deref().filter(|name| is_visible_name(name)).map(str::to_owned)
}

fn person(view: &View<'_>, user: UserId) -> Result<Person, Fault> {
    let entry = user_entry(view, user)?;
    let name = visible_name(&entry.profile).unwrap_or_else(|| entry.id.to_string());
    let (picture, kind) = (entry.profile.picture.map(String::from), entry.profile.kind);
    Ok(Person { user: entry.id.into(), name, picture, kind })
}

impl Service {
    /// A page of the people whose profiles a user may read, the best matches first.
    pub async fn people(
        &self,
        by: &Authenticated,
        query: PeopleQuery,
    ) -> Result<People, ErrorBody> {
        let PeopleQuery { name, conversation, after, limit } = query;
        check_text("name", name.as_deref(), MAX_NAME_BYTES)?;
        let conversation =
            field("conversation", conversation.as_deref().map(conversation_id).transpose())?;
        let name = name.unwrap_or_default();
        let mut search = Search::new(&name, after.as_deref(), page_limit(limit)?)?;
        self.rate_limiters.take_fixed(&by.user, Allowance::Searches)?;
        self.read_barrier().await?;
        let (reader, hub, now_ms) = (by.user.clone(), Arc::clone(&self.hub), self.unix_ms());
        let found = self.reads.view(move |view| {
            let policies = policies_for(view, &reader)?;
            let audience = policies.profile_readers;
            let narrow = |max_users| match audience {
                Whom::Anyone => Ok(None),
                _ => Circle::of_user(view, (&reader, audience == Whom::Shared), max_users),
            };
            let circle = match &conversation {
                Some(id) => match check_reader(view, id, Some(&reader))? {
                    Ok(()) => Some(Circle::of_conversation(view, id)?),
                    Err(_)
                        if policies.group_visibility == GroupVisibility::Members
                            || id.is_direct() =>
                    {
                        return Ok(Err(error(ErrorCode::NotFound, "conversation not found")));
                    }
                    Err(why) => return Ok(Err(why)),
                },
                None if policies.directory == Directory::Anyone => narrow(FEW_USERS)?,
                None => return Ok(Err(directory_off())),
            };
            if let Ok(user) = UserId::new(name.trim())
                && view.last_seen_ms(&user)?.is_some()
            {
                search.further = nameless(view, vec![user])?;
            }
            let show = |user: UserId| {
                let access = view.access(&user)?;
                let is_listed = match &conversation {
                    Some(id) => view.role_of(&user, id)?.is_some(),
                    None => demo_users::name(&user).is_none() && access.kind != Some(UserKind::Bot),
                };
                let is_shown = is_listed
                    && !access.is_locked_out(now_ms)
                    && !is_deleted(view, &user)?
                    && may_find_profile(view, audience, &reader, &user)?;
                is_shown.then(|| person(view, user)).transpose()
            };
            let (people, next) =
                search.run((&hub.people, view), circle, || narrow(MANY_USERS), show)?;
            Ok(Ok(People { people, next }))
        });
        found.await?
    }

    /// The users whom an administrator may have meant by a text that is nobody's ID.
    pub async fn similar_users(&self, _: &Backend, text: String) -> Result<Vec<UserId>, ErrorBody> {
        let (mut search, hub) = (Search::new(&text, None, MAX_SIMILAR + 1)?, Arc::clone(&self.hub));
        search.query = search.query.or_similar();
        let found = self.reads.view(move |view| {
            let prefix: String = text.trim().to_lowercase().chars().take(2).collect();
            let (mut users, _) = among_all(search, (&hub.people, view), &prefix)?;
            users.retain(|user| user.as_str() != text);
            users.truncate(MAX_SIMILAR);
            Ok(users)
        });
        found.await
    }
}

fn directory_off() -> ErrorBody {
    let message = "finding people is off; an administrator can run `roost policy directory=anyone`";
    error(ErrorCode::Forbidden, message).because(Reason::DirectoryOff)
}
