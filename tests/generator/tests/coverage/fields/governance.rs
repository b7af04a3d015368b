//! The fields that governed commands add. The others are drawn as in the commands that they extend.

use roost_generator::Kind;
use roost_storage::command::Command;
use roost_storage::conversations::ConversationKind;
use roost_storage::governance::{Allowed, Governance, MAX_LABEL_BYTES, MAX_SLOW_MS, Permission};
use roost_storage::messages::{MAX_SOURCES_BYTES, SOURCES_KEY};

use roost_storage::governance::Switch;
use roost_storage::legal_holds::{HoldSubject, MAX_HOLD_NOTE_BYTES};
use roost_storage::retention::Retention;
use roost_storage::users::UserKind;

use super::Seen;

impl Seen {
    pub(super) fn governed(&mut self, command: &Command) {
        match command {
            Command::ByBackend(inner) => variant!(
                self,
                "inner",
                Kind::of(inner.as_ref()),
                Kind::Send,
                Kind::Post,
                Kind::React,
                Kind::Leave,
                Kind::SetPreferences,
                _
            ),
            Command::CreateGoverned { creation, governance } => {
                self.flag("is direct", creation.kind == ConversationKind::Direct);
                self.governance(governance);
            }
            Command::Govern { actor, governance, .. } => {
                self.flag("by a backend", actor.user().is_none());
                self.governance(governance);
            }
            Command::EditVersion(it) => {
                self.maybe_number("version", it.version);
                self.flag("follows", it.follows.is_some());
                self.flag("restarts", it.restarts);
                self.maybe_flag("mentions all", it.mentioned.as_ref().map(|it| it.all));
                let sources = it.end.edit.data.as_ref().and_then(|data| data.get(SOURCES_KEY));
                self.text("sources", sources, MAX_SOURCES_BYTES);
            }
            other => unreachable!("{other:?} is not governed"),
        }
    }

    pub(super) fn administered(&mut self, command: &Command) {
        match command {
            Command::SetKind { user: _, kind } => {
                variant!(
                    self,
                    "kind",
                    kind,
                    None,
                    Some(UserKind::Bot),
                    Some(UserKind::Guest { until_ms: None }),
                    Some(_)
                );
            }
            Command::SetDefaultRetention(it) => {
                variant!(
                    self,
                    "retention",
                    it.retention,
                    Retention::Forever,
                    Retention::Ttl { .. },
                    _
                );
                self.flag("members_may_change", it.members_may_change);
            }
            Command::SetLegalHold { subject, note } => {
                variant!(
                    self,
                    "subject",
                    subject,
                    HoldSubject::User(_),
                    HoldSubject::Conversation(_)
                );
                self.text("note", note.as_ref(), MAX_HOLD_NOTE_BYTES);
            }
            other => unreachable!("{other:?} is no administrator's"),
        }
    }

    fn governance(&mut self, it: &Governance) {
        for permission in Permission::ALL {
            let who = it.controls.who(permission);
            variant!(
                self,
                "who",
                who,
                None,
                Some(Allowed::Members),
                Some(Allowed::Admins),
                Some(_)
            );
        }
        variant!(
            self,
            "slow_ms",
            it.controls.slow_ms,
            None,
            Some(0),
            Some(1..MAX_SLOW_MS),
            Some(MAX_SLOW_MS),
            Some(_)
        );
        for (name, switch) in
            ["listed", "archived", "notices", "quiet threads"].into_iter().zip(Switch::ALL)
        {
            self.maybe_flag(name, it.controls.switch(switch));
        }
        self.maybe_flag("managed", it.controls.managed);
        self.text("label", it.label.as_ref(), MAX_LABEL_BYTES);
        self.flag("has labels", !it.labels.is_empty());
    }
}
