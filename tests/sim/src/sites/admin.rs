//! The hub's administrator, who creates the users and joins the sites, and then changes members and people at random.
//!
//! It deletes no user and no conversation, and hides no past. So whatever the hub has accepted is still there at the end.

use std::time::Duration;

use roost_storage::Fault;
use roost_storage::command::{Actor, Command};
use roost_storage::members::MuteOrBan;
use roost_storage::model::{SiteId, UserId};
use roost_storage::sites::{Link, Secret, SiteChange};
use roost_storage::store::{MetadataKey, View};
use roost_storage::users::AccessChange;
use sha2::{Digest as _, Sha256};
use tokio::time::sleep;

use super::Company;
use super::plan::{FIRST_PEOPLE, HUB, SITES, USERS};
use crate::backend::Backend;
use crate::epilogue::user;
use crate::random::Random;
use crate::trace::Trace;

/// A group with fewer members loses none, since the last one's departure would delete it.
const MIN_MEMBERS: usize = 3;

struct Admin {
    hub: Backend,
    /// Each site's backend, its link, and its first people.
    sites: Vec<(Backend, Link, Vec<UserId>)>,
    pause_ms: u64,
    random: Random,
    trace: Trace,
}

pub(super) fn start(company: &mut Company, mut random: Random) {
    let mut sites = Vec::new();
    for (site, plan) in company.sites.iter().zip(&company.plan.sites) {
        let (place, key) = (&site.place, secret(&mut random));
        let link = Link::new(place.name.clone(), String::new(), key, plan.warn_after_ms);
        let people = place.users[..FIRST_PEOPLE].iter().copied().map(user).collect();
        sites.push((place.world.backend.clone(), link, people));
    }
    let (world, pause_ms) = (&mut company.hub.world, company.plan.admin_pause_ms);
    let (hub, trace) = (world.backend.clone(), world.trace.clone());
    world.start(Admin { hub, sites, pause_ms, random, trace }.run());
}

/// Gives a user a profile with this name, which all sites hear of.
pub(super) fn set_profile(id: &str, name: &str) -> Command {
    let value = Some(format!(r#"{{"name":"{name}"}}"#).into());
    Command::SetMetadata { about: MetadataKey::User(user(id)), value }
}

fn secret(random: &mut Random) -> Secret {
    Sha256::digest(random.next().to_be_bytes()).into()
}

fn change_site(site: &SiteId, change: SiteChange) -> Command {
    Command::Site { site: site.clone(), change: Box::new(change) }
}

async fn commit(backend: &Backend, command: Command) {
    backend.retry_until_known(command).await.expect("the command is valid");
}

impl Admin {
    async fn run(mut self) {
        self.join_sites().await;
        let store = self.hub.store.clone();
        while !self.hub.stopping() {
            let command = store.view(|view| self.draw(view));
            if let Some(command) = command.expect("the reference store meets no fault") {
                self.trace.line(&format!("the administrator submits {command:?}"));
                // A change that is refused or lost is as good as any other.
                drop(self.hub.submit(command).await);
            }
            sleep(Duration::from_millis(self.random.within(1, self.pause_ms))).await;
        }
    }

    async fn join_sites(&mut self) {
        self.hub.ready().await;
        for name in USERS {
            commit(&self.hub, set_profile(name, name)).await;
        }
        for (backend, link, people) in &self.sites {
            let (invitation, warn_after_ms) = (secret(&mut self.random), link.warn_after_ms);
            let key = Sha256::digest(link.key).into();
            for change in [
                SiteChange::Invite { invitation, expires_ms: u64::MAX, warn_after_ms },
                SiteChange::Join { invitation, key, position: None },
                SiteChange::Add(people.clone()),
            ] {
                commit(&self.hub, change_site(&link.name, change)).await;
            }
            commit(backend, Command::JoinHub(Box::new(link.clone()))).await;
        }
    }

    fn draw(&mut self, view: &View<'_>) -> Result<Option<Command>, Fault> {
        let random = &mut self.random;
        let (name, on) = (*random.pick(&USERS), random.percent(50));
        let is_permanent = SITES.iter().chain([&HUB]).any(|(_, users)| users[0] == name);
        let (site, id) = (&random.pick(&self.sites).1.name, user(name));
        let suspend = |on| Command::ChangeAccess {
            user: id.clone(),
            change: AccessChange::Suspend(on),
            by_admin: true,
        };
        Ok(match random.within(0, 9) {
            0..3 if is_permanent => None,
            _ if view.access(&id)?.suspended_at_ms.is_some() => Some(suspend(false)),
            0 => Some(suspend(true)),
            1 => Some(change_site(site, SiteChange::Add(vec![id]))),
            2 => Some(change_site(site, SiteChange::Remove(vec![id]))),
            _ => self.draw_membership(view, id, on)?,
        })
    }

    /// Changes a user's place in one of anybody's groups.
    fn draw_membership(
        &mut self,
        view: &View<'_>,
        id: UserId,
        on: bool,
    ) -> Result<Option<Command>, Fault> {
        let mut groups = view.conversations_of(&user(self.random.pick(&USERS)), None, 100)?;
        groups.retain(|group| !group.is_direct());
        if groups.is_empty() {
            return Ok(None);
        }
        let (actor, conversation) = (Actor::Admin, self.random.pick(&groups).clone());
        let may_shrink = view.member_count(&conversation)? >= MIN_MEMBERS;
        let payload = match self.random.within(0, 9) {
            0..3 if may_shrink => {
                return Ok(Some(Command::RemoveMembers { actor, conversation, members: vec![id] }));
            }
            3..5 if may_shrink => MuteOrBan::Banned { on },
            5..7 => MuteOrBan::Muted { until_ms: if on { u64::MAX / 2 } else { 0 } },
            _ => return Ok(Some(Command::AddMembers { actor, conversation, members: vec![id] })),
        };
        Ok(Some(Command::Restrain { actor, conversation, user: id, payload }))
    }
}
