//! Lists official accounts' followers and their pending replies, and binds them to users.

use roost_api::Removed;
use roost_api::wechat::{self as api, Binding, Followers, FollowersQuery};
use roost_cluster::SubmitError;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::command::{Command, Rejection};
use roost_storage::model::{DeviceId, UserId};
use roost_storage::store::View;
use roost_storage::wechat::{Link, Linking};

use super::account::Account;
use super::compose::Backlog;
use super::follower::Follower;
use crate::WeChat;
use crate::needs::Backend;
use crate::needs::convert::user_id;
use crate::needs::errors::{bad_request, error, field, submit_error};
use crate::needs::reads::page_limit;

/// A follower as the API shows it; `None` for one who is not this account's, has left or was deleted.
pub(crate) fn shown(
    view: &View<'_>,
    account: &Account,
    (device, link): (&DeviceId, &Link),
    now_ms: u64,
) -> Result<Option<api::Follower>, Fault> {
    let (Some(user), Some(openid)) = (&link.user, account.openid(device)) else { return Ok(None) };
    let Some(record) = view.device(user, device)? else { return Ok(None) };
    let follower = Follower::of(Some(link));
    let (allowance, window_ends_at_ms) = follower.allowance(now_ms).unzip();
    Ok(Some(api::Follower {
        openid: openid.to_owned(),
        user: user.to_string(),
        device: device.to_string(),
        bound: user.as_str() != device.as_str(),
        allowance: allowance.unwrap_or(0),
        window_ends_at_ms,
        held: follower.held(now_ms),
        waiting: Backlog::read(view, (user, &account.user), record.cursor, now_ms)?.len() as u32,
    }))
}

/// A user's device as a follower, if it is one.
///
/// # Errors
/// A [`Fault`] of the store.
pub fn follower_of(
    view: &View<'_>,
    user: &UserId,
    device: &DeviceId,
    now_ms: u64,
) -> Result<Option<api::Follower>, Fault> {
    let Some(link) = view.link(device)?.filter(|link| link.user.as_ref() == Some(user)) else {
        return Ok(None);
    };
    let account = Account::all(view)?.into_iter().find(|account| account.openid(device).is_some());
    account.map_or(Ok(None), |account| shown(view, &account, (device, &link), now_ms))
}

impl WeChat {
    /// The account as of now, and the time in milliseconds since the Unix epoch.
    async fn official_account(&self, name: &str) -> Result<(Account, u64), ErrorBody> {
        self.read_barrier().await?;
        Ok((Account::read(self, name)?, self.cluster().unix_ms()))
    }

    /// A page of an account's followers.
    pub async fn list_followers(
        &self,
        _: &Backend,
        name: &str,
        query: FollowersQuery,
    ) -> Result<Followers, ErrorBody> {
        let limit = page_limit(query.limit)?;
        let (account, now) = self.official_account(name).await?;
        let after =
            field("after", query.after.map(|openid| account.follower(&openid)).transpose())?;
        let read = self.reads.view(move |view| {
            let mut links =
                view.links(&account.prefix(), after.as_ref().map(|(device, _)| device), limit + 1)?;
            let (more, mut followers) = (links.len() > limit, Vec::new());
            links.truncate(limit);
            for (device, link) in &links {
                let is_wanted =
                    |it: &api::Follower| !query.held || it.held.is_some() && it.waiting > 0;
                followers.extend(shown(view, &account, (device, link), now)?.filter(is_wanted));
            }
            let next = links.last().filter(|_| more).and_then(|(device, _)| account.openid(device));
            Ok(Followers { followers, more, next: next.map(str::to_owned) })
        });
        read.await
    }

    /// One follower.
    pub async fn follower(
        &self,
        _: &Backend,
        name: &str,
        openid: &str,
    ) -> Result<api::Follower, ErrorBody> {
        let (account, now) = self.official_account(name).await?;
        let (device, _) = account.follower(openid)?;
        let read = self.reads.view(move |view| {
            view.link(&device)?
                .map_or(Ok(None), |link| shown(view, &account, (&device, &link), now))
        });
        read.await?.ok_or_else(no_follower)
    }

    /// Makes a follower a device of a user, from the end of that user's queue on.
    pub async fn bind_follower(
        &self,
        by: &Backend,
        name: &str,
        openid: &str,
        binding: Binding,
    ) -> Result<api::Follower, ErrorBody> {
        let user = field("user", user_id(&binding.user))?;
        let (account, _) = self.official_account(name).await?;
        if user == account.user {
            return Err(bad_request("`user`: this is the user that followers talk to"));
        }
        self.relink(&account.follower(openid)?.0, |_| Ok(Some(user.clone()))).await?;
        tracing::info!(
            by = by.user.as_str(),
            account = name,
            user = user.as_str(),
            "bound a follower"
        );
        self.follower(by, name, openid).await
    }

    /// Gives a follower back to its own user.
    pub async fn unbind_follower(
        &self,
        _: &Backend,
        name: &str,
        openid: &str,
    ) -> Result<Removed, ErrorBody> {
        let (device, own) = self.official_account(name).await?.0.follower(openid)?;
        let is_deleted =
            || Ok::<_, ErrorBody>(self.reads.read_inline(|view| view.deletion(&own))?.is_some());
        let owner = |linked_user: Option<&UserId>| {
            linked_user.ok_or_else(no_follower)?;
            Ok((!is_deleted()?).then(|| own.clone()))
        };
        self.relink(&device, owner).await?;
        Ok(Removed { deleted: true })
    }

    /// Gives a follower's device to the user that `owner` names, given its current one. Its windows stay as they are.
    async fn relink(
        &self,
        device: &DeviceId,
        owner: impl Fn(Option<&UserId>) -> Result<Option<UserId>, ErrorBody>,
    ) -> Result<(), ErrorBody> {
        let deadline = self.deadline();
        loop {
            let expected = self.reads.read_inline(|view| view.link(device))?;
            let linked_user = expected.as_ref().and_then(|link| link.user.as_ref());
            let user = owner(linked_user)?;
            if user.as_ref() == linked_user {
                return Ok(());
            }
            let link = user.map(|user| Follower::of(expected.as_ref()).moved().link(Some(user)));
            let linking =
                Linking { device: device.clone(), expected, link, cursor: u64::MAX, message: None };
            match self.submit(Command::Link(Box::new(linking)), deadline).await {
                Err(SubmitError::Rejected(Rejection::Changed)) => self.read_barrier().await?,
                result => return result.map(drop).map_err(|why| submit_error(&why)),
            }
        }
    }
}

fn no_follower() -> ErrorBody {
    error(ErrorCode::NotFound, "follower not found")
}
