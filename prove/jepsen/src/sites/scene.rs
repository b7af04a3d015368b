//! An episode while it runs: its people and conversations, and the record of what they do.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use anyhow::Context as _;
use parking_lot::Mutex;
use reqwest::Method;
use roost_checker::sites::{Episode, Stay};
use roost_client::protocol::Token;
use serde_json::{Value, json};

use super::faults::{Leaving, Theme};
use super::place::Place;
use super::{Company, finish, operator};

/// Someone at a site who only connects, and whose access the hub ends.
pub(super) struct Leaver {
    pub(super) site: &'static str,
    pub(super) user: String,
    pub(super) token: Token,
    pub(super) leaving: Leaving,
}

pub(super) struct Scene<'a> {
    pub(super) company: &'a Company,
    pub(super) number: u32,
    pub(super) theme: Theme,
    /// The group of all who write.
    pub(super) everybody: String,
    /// Their group for finding out whether the links are idle, which is not judged.
    pub(super) probes: String,
    pub(super) leavers: Vec<Leaver>,
    /// The hub's feed cursor from before the episode.
    pub(super) feed_start: String,
    pub(super) episode: Mutex<Episode>,
    next: AtomicU64,
}

pub(super) fn string(value: &Value, field: &str) -> anyhow::Result<String> {
    value[field].as_str().map(str::to_owned).with_context(|| format!("{value} has no {field}"))
}

impl<'a> Scene<'a> {
    /// Makes the people and their first groups, and waits until the sites have them.
    pub(super) async fn set_up(
        company: &'a Company,
        number: u32,
        theme: Theme,
    ) -> anyhow::Result<Self> {
        let hub = &company.hub;
        let mut scene = Self {
            company,
            number,
            theme,
            everybody: String::new(),
            probes: String::new(),
            leavers: Vec::new(),
            feed_start: string(&hub.call(Method::GET, "/v1/events", None).await?, "next")?,
            episode: Mutex::default(),
            next: AtomicU64::new(u64::from(number) * 1_000_000),
        };
        let writers: Vec<_> = company.places().map(|place| scene.person(place)).collect();
        scene.probes = scene.create_users(&writers).await?;
        for site in &company.sites {
            let mut people = vec![scene.person(&site.place)];
            for leaving in Leaving::ALL.into_iter().filter(|_| theme == Theme::Kills) {
                let user = format!("{}-{leaving:?}", people[0]).to_lowercase();
                let token = site.place.cluster.token(&user).await?.into();
                people.push(user.clone());
                scene.leavers.push(Leaver { site: site.place.name, user, token, leaving });
            }
            scene.create_users(&people).await?;
            operator::add_people(company, site, &people).await?;
            scene.episode.get_mut().people.insert(site.place.name.to_owned(), people);
        }
        scene.everybody = scene.create(hub, "group", company.places()).await?;
        scene.create(hub, "group", []).await?;
        for site in &company.sites {
            scene.create(hub, "group", [&site.place]).await?;
        }
        finish::await_idle(&scene).await.context("the sites do not get their people")?;
        Ok(scene)
    }

    /// The one who writes at a place.
    pub(super) fn person(&self, place: &Place) -> String {
        format!("{}-{}", place.name, self.number)
    }

    /// A number that the round has not had.
    pub(super) fn fresh(&self) -> u64 {
        self.next.fetch_add(1, Relaxed)
    }

    /// A backend's group creates its members. Returns its ID.
    async fn create_users(&self, users: &[String]) -> anyhow::Result<String> {
        let group =
            json!({ "kind": "group", "members": users, "client_id": self.fresh().to_string() });
        let created = self.company.hub.call(Method::POST, "/v1/conversations", Some(group)).await?;
        string(&created, "conversation")
    }

    /// Has a place's person start a conversation with those of other places. Returns its ID.
    pub(super) async fn create(
        &self,
        place: &Place,
        kind: &str,
        others: impl IntoIterator<Item = &'a Place>,
    ) -> anyhow::Result<String> {
        let owner = self.person(place);
        let mut members: Vec<_> = others.into_iter().map(|other| self.person(other)).collect();
        members.retain(|user| *user != owner);
        let fields =
            json!({ "kind": kind, "members": members, "client_id": self.fresh().to_string() });
        let request = Some(json!({ "create_conversation": fields }));
        let created = place.call(Method::POST, &requests_path(&owner), request).await?;
        let id = string(&created, "conversation")?;
        members.into_iter().chain([owner]).for_each(|user| self.record_stay(&id, user));
        Ok(id)
    }

    pub(super) fn record_stay(&self, id: &str, user: String) {
        self.episode.lock().stays.push(Stay { conversation: id.to_owned(), user, banned_us: None });
    }

    /// The conversations of which a user is or was a member.
    pub(super) fn conversations_of(&self, user: &str) -> Vec<String> {
        let episode = self.episode.lock();
        let own = episode.stays.iter().filter(|stay| stay.user == user);
        own.map(|stay| stay.conversation.clone()).collect()
    }
}

pub(super) fn requests_path(user: &str) -> String {
    format!("/v1/users/{user}/requests")
}
