//! What an administrator does at a hub: invites sites, changes their people, resumes and revokes them.

use roost_api::Removed;
use roost_api::sites::{
    LostChoice, NewSiteInvitation, ResumeQuery, SiteCopy, SiteInvitation, SiteLeavers, SitePeople,
    SiteStatus,
};
use roost_exchange::hub::{self, Estimate};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::model::{SiteId, UserId};
use roost_storage::retention::Retention;
use roost_storage::sites::{Choice, MAX_LISTED, MAX_SITE_PEOPLE, Place, Site, SiteChange};

use crate::Sites;
use crate::needs::Admin;
use crate::needs::convert::user_id;
use crate::needs::errors::{bad_request, error};
use crate::needs::limits::check_count;
use crate::needs::settings::active;
use crate::secrets::{Invitation, hash, join_urls, site_id};

const INVITATION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
const DEFAULT_WARN_AFTER_MS: u64 = 60 * 60 * 1_000;
const MIN_WARN_AFTER_MS: u64 = 10_000;

fn user_ids(users: &[String]) -> Result<Vec<UserId>, ErrorBody> {
    check_count("`users`", users.len(), MAX_SITE_PEOPLE)?;
    users.iter().map(|user| user_id(user)).collect()
}

impl Sites {
    pub(crate) async fn change(&self, site: &SiteId, change: SiteChange) -> Result<(), ErrorBody> {
        self.commit_all(vec![Command::Site { site: site.clone(), change: Box::new(change) }]).await
    }

    /// A site's record, with every change that was acknowledged before the call.
    pub(crate) async fn fresh(&self, name: &SiteId) -> Result<Option<Site>, ErrorBody> {
        self.core.read_barrier().await?;
        self.core.reads.read_inline(|view| view.site(name))
    }

    /// Creates a site if it is new, and replaces its invitation.
    pub async fn invite(
        &self,
        _: &Admin,
        name: &str,
        request: NewSiteInvitation,
    ) -> Result<SiteInvitation, ErrorBody> {
        let site = site_id(name)?;
        let known = self.fresh(&site).await?.map(|it| it.warn_after_ms);
        let warn_after_ms = request.warn_after_ms.or(known).unwrap_or(DEFAULT_WARN_AFTER_MS);
        if warn_after_ms < MIN_WARN_AFTER_MS {
            return Err(bad_request("`warn_after_ms` must be at least 10 seconds"));
        }
        if known.is_none() {
            self.check_retentions().await?;
        }
        let urls = match &active::load(&self.core)?.sign_in_url {
            _ if !request.urls.is_empty() => request.urls,
            Some(url) => vec![url.clone()],
            None => self.core.client_addresses().map(|(_, at)| format!("https://{at}")).collect(),
        };
        let urls = join_urls(urls.iter().map(String::as_str))?;
        let (secret, expires_ms) = (rand::random(), self.now_ms() + INVITATION_MS);
        let invitation = hash(&secret);
        self.change(&site, SiteChange::Invite { invitation, expires_ms, warn_after_ms }).await?;
        let invitation = Invitation { urls, site, secret }.to_string();
        Ok(SiteInvitation { invitation, expires_at_ms: expires_ms })
    }

    /// Refuses a first site while some messages go once this cluster's devices have them. A hub's `apply` refuses new such retentions.
    async fn check_retentions(&self) -> Result<(), ErrorBody> {
        let mut after = None;
        while self.core.reads.read_inline(|view| view.place())? == Place::Alone {
            let page = self.core.reads.view(move |view| {
                let mut ids = view.stored_conversations(after.as_ref(), MAX_LISTED)?;
                for id in &ids {
                    let retention = view.conversation(id)?.map(|record| record.retention);
                    if matches!(retention, Some(Retention::UntilDelivered { .. })) {
                        return Ok(Err(bad_request(format!(
                            "a cluster with sites has no `until_delivered` retention, but {id} has"
                        ))));
                    }
                }
                Ok(Ok(ids.pop()))
            });
            after = page.await??;
            if after.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Adds people, and says how much that copies.
    pub async fn add_people(
        &self,
        _: &Admin,
        name: &str,
        people: SitePeople,
    ) -> Result<SiteCopy, ErrorBody> {
        let (site, users) = (site_id(name)?, user_ids(&people.users)?);
        if self.fresh(&site).await?.is_none() {
            return Err(error(
                ErrorCode::NotFound,
                "site not found; run this at the hub, where `roost site status` lists the sites",
            ));
        }
        let (of, new, now_ms) = (site.clone(), users.clone(), self.now_ms());
        let estimate = self.core.reads.view(move |view| {
            Ok(match view.check_site_people(&of, &new)? {
                Ok(()) => Ok(hub::estimate(view, &of, &new, now_ms)?),
                Err(why) => Err(why),
            })
        });
        let Estimate { conversations, messages, bytes, is_partial } =
            estimate.await?.map_err(|why| crate::submit_error(&why.into()))?;
        if !people.dry_run {
            self.change(&site, SiteChange::Add(users)).await?;
        }
        Ok(SiteCopy { conversations, messages, bytes, is_partial })
    }

    /// Removes people. The site drops what only they could read.
    pub async fn remove_people(
        &self,
        _: &Admin,
        name: &str,
        people: SiteLeavers,
    ) -> Result<SiteStatus, ErrorBody> {
        self.change_and_show(name, SiteChange::Remove(user_ids(&people.users)?)).await
    }

    /// Continues a site after a restore of the hub, and clears its findings about a clone or a new installation.
    pub async fn resume(
        &self,
        _: &Admin,
        name: &str,
        query: ResumeQuery,
    ) -> Result<SiteStatus, ErrorBody> {
        let choice = query.lost.map(|choice| match choice {
            LostChoice::Trust => Choice::Trust,
            LostChoice::Discard => Choice::Discard,
        });
        self.change_and_show(name, SiteChange::Resume(choice)).await
    }

    /// Ends a site's credential and invitation.
    pub async fn revoke(&self, _: &Admin, name: &str) -> Result<SiteStatus, ErrorBody> {
        self.change_and_show(name, SiteChange::Revoke).await
    }

    /// Removes the record of a revoked site.
    pub async fn forget(&self, _: &Admin, name: &str) -> Result<Removed, ErrorBody> {
        self.change(&site_id(name)?, SiteChange::Forget).await?;
        Ok(Removed { deleted: true })
    }

    async fn change_and_show(
        &self,
        name: &str,
        change: SiteChange,
    ) -> Result<SiteStatus, ErrorBody> {
        self.change(&site_id(name)?, change).await?;
        let site = self.own_status().await?.sites.into_iter().find(|site| site.name == name);
        site.ok_or_else(|| error(ErrorCode::NotFound, "site not found"))
    }
}
