//! The fields that governed commands add. The others are drawn as in the commands that they extend.

use roost_generator::Kind;
use roost_storage::command::Command;
use roost_storage::conversations::ConversationKind;
use roost_storage::governance::{Allowed, Governance, MAX_LABEL_BYTES, MAX_SLOW_MS, Permission};
use roost_storage::messages::{MAX_SOURCES_BYTES, SOURCES_KEY};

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
                let sources = it.end.edit.data.as_ref().and_then(|data| data.get(SOURCES_KEY));
                self.text("sources", sources, MAX_SOURCES_BYTES);
            }
            other => unreachable!("{other:?} is not governed"),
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
        self.maybe_flag("managed", it.controls.managed);
        self.text("label", it.label.as_ref(), MAX_LABEL_BYTES);
        self.flag("has labels", !it.labels.is_empty());
    }
}
