//! Finds people by any word of their name, or by their ID: for users, for administrators, and as near matches.
//!
//! The [`index`] only proposes candidates. The store decides whether the reader may see each.

mod circle;
mod index;

use std::collections::BinaryHeap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_api::policies::{Directory, Whom};
use roost_api::sign_in::{People, PeopleQuery, Person};
use roost_protocol::limits::MAX_NAME_BYTES;
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_search::{NameMatch, NamePage, NameQuery};
use roost_storage::Fault;
use roost_storage::conversations::Prefix;
use roost_storage::limits::MAX_PAGE;
use roost_storage::model::UserId;
use roost_storage::store::View;

use self::circle::{Circle, FEW_USERS, MANY_USERS};
use self::index::Best;
pub(crate) use self::index::Index;
use crate::admin::demo_users;
use crate::convert::conversation_id;
use crate::directory::{bad_cursor, user_entry};
use crate::errors::{error, field};
use crate::limits::check_text;
use crate::policies::rates::Allowance;
use crate::policies::{may_find_profile, stored_in};
use crate::reads::{check_reader, page_limit};
use crate::{Authenticated, Backend, Service};

/// Candidates beyond a page's size, so that a few hidden ones need no second pass.
const SPARE_CANDIDATES: usize = 32;
/// The most candidates of one pass through the index.
const MAX_CANDIDATES: usize = 4_096;
/// Near matches for one text.
const MAX_SIMILAR: usize = 5;

type Position = NameMatch<String>;

/// The users of one page, and the next page's cursor.
type Found = (Vec<UserId>, Option<String>);

/// One page of a search.
pub(crate) struct Search {
    query: NameQuery,
    /// The users without a name who are candidates too.
    nameless: NamePage,
    after: Option<Position>,
    limit: usize,
}

impl Search {
    pub(crate) fn new(text: &str, after: Option<&str>, limit: usize) -> Result<Self, ErrorBody> {
        let decode = |cursor: &str| {
            let (rank, text, id) =
                serde_json::from_slice(&URL_SAFE_NO_PAD.decode(cursor).ok()?).ok()?;
            Some(NameMatch { rank, text, id })
        };
        let after = after.filter(|it| !it.is_empty()).map(|it| decode(it).ok_or_else(bad_cursor));
        let (query, nameless) = (NameQuery::new(text), NamePage::default());
        Ok(Self { query, nameless, after: after.transpose()?, limit })
    }

    /// Adds those of these users who have no name.
    fn include(&mut self, view: &View<'_>, users: Vec<UserId>) -> Result<(), Fault> {
        let mut nameless = Vec::new();
        for user in users {
            let entry = user_entry(view, user)?;
            nameless.extend(visible_name(&entry.profile).is_none().then_some(entry.id));
        }
        self.nameless = NamePage::of(nameless.iter().map(|id| (id.as_str(), id.as_str())));
        Ok(())
    }

    /// Finds among all users that are not deleted. Those without a name are found if their ID has this prefix.
    pub(crate) fn among_all(
        mut self,
        (index, view): (&Index, &View<'_>),
        prefix: &str,
    ) -> Result<Found, Fault> {
        self.include(view, view.list_users(Prefix::Id(prefix), &[], MAX_PAGE)?.ids)?;
        self.run((index, view), None, || Ok(None), |_| Ok(true))
    }

    /// Checks candidates with `shows`, the best first. If the first ones do not fill the page, `narrow` may give a circle.
    fn run(
        mut self,
        (index, view): (&Index, &View<'_>),
        mut circle: Option<Circle>,
        narrow: impl FnOnce() -> Result<Option<Circle>, Fault>,
        shows: impl Fn(&UserId) -> Result<bool, Fault>,
    ) -> Result<Found, Fault> {
        let (mut users, mut last, mut narrow) = (Vec::new(), None, Some(narrow));
        let mut count = self.limit + SPARE_CANDIDATES;
        loop {
            let candidates = self.candidates((index, view), circle.as_ref(), count)?;
            let is_last_pass = candidates.len() < count;
            self.after = candidates.last().cloned();
            for candidate in candidates {
                let Ok(user) = UserId::new(&candidate.id) else { continue };
                if view.deleted_to_ms(&user)? == Some(u64::MAX) || !shows(&user)? {
                    continue;
                }
                if users.len() == self.limit {
                    return Ok((users, last.map(cursor)));
                }
                users.push(user);
                last = Some(candidate);
            }
            if is_last_pass {
                return Ok((users, None));
            }
            match narrow.take().filter(|_| circle.is_none()) {
                Some(narrow) => circle = narrow()?,
                None => count = MAX_CANDIDATES.min(8 * count),
            }
        }
    }

    fn candidates(
        &self,
        (index, view): (&Index, &View<'_>),
        circle: Option<&Circle>,
        count: usize,
    ) -> Result<Vec<Position>, Fault> {
        let admits = |id: &str| circle.map_or(Ok(true), |it| it.may_have(view, id));
        let (query, after) = (&self.query, self.after.as_ref());
        let mut best = Best { query, after, count, found: BinaryHeap::new() };
        best.add(&self.nameless, admits)?;
        index.visit(view, |page| best.add(page, admits))?;
        Ok(best.found.into_sorted_vec())
    }
}

/// It names only a person who was shown.
fn cursor(NameMatch { rank, text, id }: Position) -> String {
    URL_SAFE_NO_PAD.encode(serde_json::json!([rank, text, id]).to_string())
}

/// A profile's name, unless it shows nothing.
pub fn visible_name(profile: &roost_protocol::Profile) -> Option<String> {
    profile.name.as_deref().filter(|name| roost_search::is_visible_name(name)).map(str::to_owned)
}

fn person(view: &View<'_>, user: UserId) -> Result<Person, Fault> {
    let entry = user_entry(view, user)?;
    let name = visible_name(&entry.profile).unwrap_or_else(|| entry.id.to_string());
    Ok(Person { user: entry.id.into(), name, picture: entry.profile.picture.map(String::from) })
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
        let (reader, hub) = (by.user.clone(), Arc::clone(&self.hub));
        let found = self.reads.view(move |view| {
            let policies = stored_in(view)?;
            let audience = policies.profile_readers;
            let narrow = |max_users| match audience {
                Whom::Anyone => Ok(None),
                _ => Circle::of_user(view, (&reader, audience == Whom::Shared), max_users),
            };
            let circle = match &conversation {
                Some(id) => match check_reader(view, id, Some(&reader))? {
                    Ok(()) => Some(Circle::of_conversation(view, id)?),
                    Err(why) => return Ok(Err(why)),
                },
                None if policies.directory == Directory::Anyone => narrow(FEW_USERS)?,
                None => return Ok(Err(directory_off())),
            };
            if let Ok(user) = UserId::new(name.trim())
                && view.last_seen_ms(&user)?.is_some()
            {
                search.include(view, vec![user])?;
            }
            let shows = |user: &UserId| {
                let is_listed = match &conversation {
                    Some(id) => view.role_of(user, id)?.is_some(),
                    None => demo_users::name(user).is_none(),
                };
                Ok(is_listed
                    && may_find_profile(view, audience, &reader, user)?
                    && view.access(user)?.suspended_at_ms.is_none())
            };
            let (users, next) =
                search.run((&hub.people, view), circle, || narrow(MANY_USERS), shows)?;
            let people = users.into_iter().map(|user| person(view, user));
            Ok(Ok(People { people: people.collect::<Result<_, _>>()?, next }))
        });
        found.await?
    }

    /// The users whom an administrator may have meant by a text that is nobody's ID.
    pub async fn similar_users(&self, _: &Backend, text: String) -> Result<Vec<UserId>, ErrorBody> {
        let (mut search, hub) = (Search::new(&text, None, MAX_SIMILAR + 1)?, Arc::clone(&self.hub));
        search.query = search.query.or_similar();
        let found = self.reads.view(move |view| {
            let prefix: String = text.trim().to_lowercase().chars().take(2).collect();
            let (mut users, _) = search.among_all((&hub.people, view), &prefix)?;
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
