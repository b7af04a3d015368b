//! Generates a conversation's switches, guests, the default retention and legal holds.

use compact_str::CompactString;
use roost_storage::command::Command;
use roost_storage::governance::{Controls, Switch};
use roost_storage::legal_holds::{HoldSubject, MAX_HOLD_NOTE_BYTES};
use roost_storage::retention::{DefaultRetention, Retention};
use roost_storage::users::UserKind;
use roost_storage::version;

use crate::Generator;

impl Generator {
    /// Whether to draw a value that needs the version with channels.
    pub(crate) fn channel_chance(&mut self, percent: u32) -> bool {
        match self.known.state_version >= version::CHANNELS {
            true => self.rng.chance(percent),
            false => self.options.state_version >= version::CHANNELS && self.invalid_chance(1),
        }
    }

    /// Archiving is rare, since it makes most commands fail.
    pub(crate) fn switches(&mut self, controls: &mut Controls) {
        for switch in Switch::ALL {
            if self.channel_chance(30) {
                controls.set_switch(
                    switch,
                    Some(self.rng.chance(if switch == Switch::Archived { 25 } else { 80 })),
                );
            }
        }
    }

    pub(crate) fn user_kind(&mut self, now_ms: u64) -> UserKind {
        let until_ms = self.rng.pick(&[None, Some(now_ms), Some(now_ms + 2_000), Some(u64::MAX)]);
        if self.rng.chance(25) { UserKind::Bot } else { UserKind::Guest { until_ms } }
    }

    /// Among other users' conversations, it is one that changes nothing for them.
    pub(crate) fn default_retention(&mut self) -> Command {
        let (retention, members_may_change) = match self.options.shared {
            true => (self.retention(), self.rng.chance(70)),
            false => (Retention::Forever, true),
        };
        Command::SetDefaultRetention(DefaultRetention { retention, members_may_change })
    }

    pub(crate) fn hold_note(&mut self) -> CompactString {
        self.text(MAX_HOLD_NOTE_BYTES).into()
    }

    pub(crate) fn legal_hold(&mut self) -> Command {
        let subject = match self.rng.chance(50) {
            true => HoldSubject::User(self.user()),
            false => HoldSubject::Conversation(self.conversation()),
        };
        Command::SetLegalHold { subject, note: self.maybe(45, Self::hold_note) }
    }
}
