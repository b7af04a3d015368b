//! The model's notes: each goes with what it is about.

use std::collections::BTreeMap;

use bytes::Bytes;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::limits::{MAX_NOTE_BYTES, MAX_SETTINGS};
use roost_storage::model::{DeviceId, UserChange, UserId};
use roost_storage::note::About;
use roost_storage::version;

use super::feed::Event;
use super::{Model, not_yet, too_large};

#[derive(Debug, Default)]
pub(super) struct Notes {
    /// Whether rules are in force that know any.
    pub(super) are_known: bool,
    all: BTreeMap<About, Bytes>,
    /// When each was last set, since version 13.
    times: BTreeMap<About, u64>,
    /// How often a setting changed, under rules that count it.
    pub(super) settings_version: Option<u64>,
}

impl Notes {
    pub(super) fn raise_rules(&mut self, version: u32) {
        self.are_known |= version >= version::METADATA;
        self.settings_version =
            self.settings_version.or((version >= version::CONDITIONS).then_some(0));
    }

    /// Refuses what rules without notes refuse.
    pub(super) fn known(&self) -> Result<(), Rejection> {
        if self.are_known { Ok(()) } else { Err(not_yet()) }
    }
}

impl Model {
    pub(super) fn note(&mut self, about: About, value: Option<Bytes>) -> Outcome {
        self.notes.known()?;
        if value.as_ref().is_some_and(|value| value.len() > MAX_NOTE_BYTES) {
            return Err(too_large());
        }
        let is_setting = |about: &&About| matches!(about, About::Setting(_));
        let is_new = is_setting(&&about) && value.is_some() && !self.notes.all.contains_key(&about);
        if is_new && self.notes.all.keys().filter(is_setting).count() == MAX_SETTINGS {
            return Err(too_large());
        }
        if about == About::Oldest && !self.lets_go {
            return Err(not_yet());
        }
        if matches!(about, About::WebhookBacklog(_)) {
            self.large.done()?;
        }
        let is_of_webhook =
            matches!(about, About::Webhook(_) | About::WebhookDrops(_) | About::WebhookBacklog(_));
        if is_of_webhook || matches!(about, About::Badge(..)) {
            self.reach.known()?;
        }
        if !self.is_there(&about) {
            let what = if is_of_webhook { "webhook" } else { "device" };
            return Err(Rejection::NotFound(what.to_owned()));
        }
        if let (About::Device(user, device), Some(token)) = (&about, &value)
            && self.reach.is_known
        {
            self.reach.push_owners.insert(token.clone(), (user.clone(), device.clone()));
        }
        if let About::User(user) | About::Queue(user) = &about {
            self.check_there([user])?;
            self.users.entry(user.clone()).or_default();
        }
        if matches!(about, About::Setting(_)) && self.notes.all.get(&about) != value.as_ref() {
            self.notes.settings_version = self.notes.settings_version.map(|version| version + 1);
        }
        if let About::User(user) = &about {
            self.uploads.profiles.remove(user);
            self.report_profile(user, value.as_ref());
        }
        if self.links.knows_media {
            self.notes.times.insert(about.clone(), self.now_ms);
        }
        match value {
            Some(value) => drop(self.notes.all.insert(about, value)),
            None => drop(self.notes.all.remove(&about)),
        }
        Ok(Reply::Done)
    }

    pub(super) fn expire_token(&mut self, user: UserId, device: DeviceId, at_ms: u64) -> Outcome {
        if !self.links.knows_media {
            return Err(not_yet());
        }
        let about = About::Device(user, device);
        if self.notes.all.contains_key(&about) && self.notes.times.get(&about) > Some(&at_ms) {
            return Err(Rejection::Changed);
        }
        self.note(about, None)
    }

    /// Tells the feed if a user's profile is about to change.
    pub(super) fn report_profile(&mut self, user: &UserId, new: Option<&Bytes>) {
        if self.threads.is_known && self.notes.all.get(&About::User(user.clone())) != new {
            self.corrections.profiles.remove(user);
            self.report(Event::User(user.clone(), UserChange::Profile));
        }
    }

    fn is_there(&self, about: &About) -> bool {
        match about {
            About::Setting(_)
            | About::User(_)
            | About::Queues
            | About::Queue(_)
            | About::Oldest => true,
            About::Webhook(id) | About::WebhookDrops(id) | About::WebhookBacklog(id) => {
                self.feed.webhooks.contains_key(id)
            }
            About::Device(user, device) | About::Badge(user, device, _) => {
                self.users.get(user).is_some_and(|user| user.devices.contains_key(device))
            }
        }
    }

    /// Lets go of notes about what is no longer there.
    pub(super) fn forget_notes(&mut self) {
        let mut notes = std::mem::take(&mut self.notes.all);
        notes.retain(|about, _| self.is_there(about));
        self.notes.all = notes;
    }

    pub(super) fn forget_about(&mut self, all: &[About]) {
        self.notes.all.retain(|about, _| !all.contains(about));
    }

    pub(crate) fn notes(&self) -> &BTreeMap<About, Bytes> {
        &self.notes.all
    }
}
