//! Parses a conversation's permissions and labels. Where the input is unreliable, they become stricter.

use roost_protocol::limits::{MAX_LABEL_BYTES, MAX_SLOW_MS};
use roost_protocol::{Allowed, Past, Permission, Switch, Terms, Who, build};

use super::fields::{Fields, flag, text, whole, word};

/// Permissions that make a conversation read-only for ordinary members.
pub(super) fn read_only() -> Terms {
    let admins = Some(Who::Admins);
    build!(Terms { write: admins, add: admins, change: admins })
}

pub(super) fn label(f: &mut Fields<'_>) -> Option<String> {
    f.optional("label", text(MAX_LABEL_BYTES)).filter(|label| !label.is_empty())
}

pub(super) fn terms(f: &mut Fields<'_>) -> Terms {
    let mut terms = Terms::default();
    for &permission in Permission::ALL {
        let who = f.optional(permission.as_str(), word("`members`, `admins` or `backend`"));
        terms.set(
            permission,
            if f.is_bad(permission.as_str()) { Some(Allowed::Admins) } else { who },
        );
    }
    terms.history = f.optional("history", word("`all` or `joined`"));
    terms.join = f.optional("join", word("`added` or `anyone`")).filter(|_| !f.is_bad("join"));
    terms.slow_ms = f.optional("slow_ms", whole).filter(|ms| *ms > 0);
    f.check(terms.slow_ms <= Some(MAX_SLOW_MS), "slow_ms", "is more than a day");
    terms.slow_ms = terms.slow_ms.min(Some(MAX_SLOW_MS));
    terms.managed = (f.or_default("managed", flag) || f.is_bad("managed")).then_some(true);
    for &switch in Switch::ALL {
        let is_on = f.or_default(switch.as_str(), flag)
            || switch == Switch::Archived && f.is_bad("archived");
        terms.set_switch(switch, is_on.then_some(true));
    }
    // An unknown field may be a misspelling of any absent permission.
    if f.has_unknown() {
        for who in [&mut terms.write, &mut terms.add, &mut terms.change] {
            who.get_or_insert(Who::Admins);
        }
    }
    if f.is_bad("history") || terms.history.is_none() && f.has_unknown() {
        terms.history = Some(Past::Joined);
    }
    terms
}
