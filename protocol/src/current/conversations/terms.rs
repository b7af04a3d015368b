//! A conversation's permissions.

use serde::{Deserialize, Serialize};

use crate::wire::fields::{Fields, Refusal};
use crate::wire::serialize::text_enum;
use crate::wire::value::Value;

text_enum! {
    /// Who may do something in a conversation.
    Who {
        /// All members.
        #[default]
        Members = "members",
        /// Its owner and admins.
        Admins = "admins",
    }
}

text_enum! {
    /// How much history a new member sees.
    Past {
        /// All of it.
        #[default]
        All = "all",
        /// Messages sent after joining.
        Joined = "joined",
    }
}

/// Who may make a user a member: `added` (the default), only those who may add members; `anyone`, also the user itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Joining {
    /// Only those who may add members.
    Added,
    /// Also the user itself, by `join`.
    Anyone,
}

/// Who has a permission. A backend always has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Allowed {
    Members,
    /// The owner and admins.
    Admins,
    /// No member.
    Backend,
}

#[cfg(feature = "schema")]
crate::impl_schema!(Allowed, "Who", crate::wire::schema::one_of(["members", "admins", "backend"]));

impl Allowed {
    /// The value with this text.
    pub fn from_text(text: &str) -> Option<Self> {
        match text {
            "members" => Some(Self::Members),
            "admins" => Some(Self::Admins),
            "backend" => Some(Self::Backend),
            _ => None,
        }
    }
}

macro_rules! permissions {
    (
        $($(#[$doc:meta])* $variant:ident $name:ident,)*
        ; $($(#[$switch_doc:meta])* $switch:ident $switch_name:ident,)*
    ) => {
        /// A setting of a conversation that is off until it is turned on.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Switch {
            $($(#[$switch_doc])* $switch,)*
        }

        impl Switch {
            pub const ALL: &[Self] = &[$(Self::$switch,)*];

            /// Its field in `terms`.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$switch => stringify!($switch_name),)* }
            }
        }

        /// What a conversation can allow to some of its members.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Permission {
            $($(#[$doc])* $variant,)*
        }

        impl Permission {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its field in `terms`.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => stringify!($name),)* }
            }
        }

        /// A conversation's permissions. An omitted one has its default.
        #[derive(Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = Terms))]
        struct WireTerms {
            $(
                $(#[$doc])*
                #[serde(default, skip_serializing_if = "Option::is_none")]
                #[cfg_attr(feature = "schema", schema(nullable = false))]
                $name: Option<Allowed>,
            )*
            /// What new members see: all messages, or those sent after they joined.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            #[cfg_attr(feature = "schema", schema(nullable = false))]
            history: Option<Past>,
            #[serde(default, skip_serializing_if = "Option::is_none")]
            #[cfg_attr(feature = "schema", schema(nullable = false))]
            join: Option<Joining>,
            /// Slow mode: the minimum time between two messages of a plain member, in milliseconds. 0 turns it off.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            #[cfg_attr(feature = "schema", schema(nullable = false))]
            slow_ms: Option<u64>,
            /// Whether it has no owner, and only the backend sets its permissions and roles.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            #[cfg_attr(feature = "schema", schema(nullable = false))]
            managed: Option<bool>,
            $(
                $(#[$switch_doc])*
                #[serde(default, skip_serializing_if = "Option::is_none")]
                #[cfg_attr(feature = "schema", schema(nullable = false))]
                $switch_name: Option<bool>,
            )*
        }

        impl From<Terms> for WireTerms {
            fn from(terms: Terms) -> Self {
                let Terms { history, join, slow_ms, managed, .. } = terms;
                Self { $($name: terms.who(Permission::$variant),)* history, join, slow_ms, managed, $($switch_name: terms.switch(Switch::$switch),)* }
            }
        }

        impl From<WireTerms> for Terms {
            fn from(wire: WireTerms) -> Self {
                let WireTerms { history, join, slow_ms, managed, .. } = wire;
                let mut terms = Self { history, join, slow_ms, managed, ..Self::default() };
                $(terms.set(Permission::$variant, wire.$name);)*
                $(terms.set_switch(Switch::$switch, wire.$switch_name);)*
                terms
            }
        }
    };
}

permissions! {
    /// Who writes: by default admins in a channel, and elsewhere members.
    Write write,
    /// Who adds members: by default admins in a channel, and elsewhere members.
    Add add,
    /// Who changes its name, picture and data: by default admins in a channel, and elsewhere members.
    Change change,
    /// Who leaves; members by default.
    Leave leave,
    /// Who removes other members; admins by default.
    Remove remove,
    /// Who recalls their own messages, or sends them with a lifetime; members by default.
    Recall recall,
    /// Who edits their own messages; members by default.
    Edit edit,
    /// Who reacts; members by default.
    React react,
    /// Who pins messages; by default as `change`.
    Pin pin,
    /// Who sends files; members by default.
    Attach attach,
    /// Who clears the history for themselves; members by default.
    Clear clear,
    /// Who deletes the history for everybody, by setting the retention; admins by default.
    Delete delete,
    /// Who mentions all members: by default admins in a channel, and elsewhere members.
    MentionAll mention_all,
    ;
    /// Whether users find it with `browse` and read it before they join, as long as `join` is `anyone`.
    Listed listed,
    /// Whether it is archived: nobody writes, edits, reacts, pins, changes its description, adds or joins.
    Archived archived,
    /// Whether a change of its members, owner or name leaves a system message.
    Notices notices,
    /// Whether a reply in a thread is silent, and alerts only those who take part.
    QuietThreads quiet_threads,
}

/// A conversation's permissions. [`Terms::who`] and [`Terms::set`] reach all of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "WireTerms", into = "WireTerms")]
#[non_exhaustive]
pub struct Terms {
    /// Who writes. In this field and the next two, `Admins` also stands for [`Allowed::Backend`].
    pub write: Option<Who>,
    /// Who adds members.
    pub add: Option<Who>,
    /// Who changes its name, picture and data.
    pub change: Option<Who>,
    /// What new members see: all messages, or those sent after they joined.
    pub history: Option<Past>,
    pub join: Option<Joining>,
    /// The minimum time between two messages of a plain member, in milliseconds. 0 turns slow mode off.
    pub slow_ms: Option<u64>,
    /// Whether it has no owner, and only the backend sets its permissions and roles.
    pub managed: Option<bool>,
    /// What the first three fields cannot express, by permission.
    pub(crate) others: [Option<Allowed>; Permission::ALL.len()],
    pub(crate) switches: [Option<bool>; Switch::ALL.len()],
}

#[cfg(feature = "schema")]
crate::impl_schema!(Terms as WireTerms);

impl Terms {
    /// Whether none is set.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }

    /// Who has a permission, if it is set.
    pub fn who(mut self, permission: Permission) -> Option<Allowed> {
        let other = self.others[permission as usize];
        match self.field(permission) {
            None => other,
            Some(None) => None,
            Some(Some(Who::Members)) => Some(Allowed::Members),
            Some(Some(Who::Admins)) => other.or(Some(Allowed::Admins)),
        }
    }

    pub fn set(&mut self, permission: Permission, mut who: Option<Allowed>) {
        if let Some(field) = self.field(permission) {
            *field = who.map(|it| if it == Allowed::Members { Who::Members } else { Who::Admins });
            who = who.filter(|it| *it == Allowed::Backend);
        }
        self.others[permission as usize] = who;
    }

    pub fn switch(&self, switch: Switch) -> Option<bool> {
        self.switches[switch as usize]
    }

    pub fn set_switch(&mut self, switch: Switch, on: Option<bool>) {
        self.switches[switch as usize] = on;
    }

    /// These terms with a switch turned on.
    #[must_use]
    pub fn with(mut self, switch: Switch) -> Self {
        self.set_switch(switch, Some(true));
        self
    }

    fn field(&mut self, permission: Permission) -> Option<&mut Option<Who>> {
        match permission {
            Permission::Write => Some(&mut self.write),
            Permission::Add => Some(&mut self.add),
            Permission::Change => Some(&mut self.change),
            _ => None,
        }
    }

    pub(crate) fn read(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let mut fields = Fields::new("terms", f.take("terms").unwrap_or(Value::Null))?;
        let mut terms = Self::default();
        for &permission in Permission::ALL {
            terms.set(permission, fields.optional_word(permission.as_str(), Allowed::from_text)?);
        }
        terms.history = fields.optional_word("history", Past::from_text)?;
        terms.join = fields.optional_word("join", |text| match text {
            "added" => Some(Joining::Added),
            "anyone" => Some(Joining::Anyone),
            _ => None,
        })?;
        for &switch in Switch::ALL {
            terms.set_switch(switch, fields.optional_flag(switch.as_str())?);
        }
        terms.slow_ms = fields.optional_u64("slow_ms")?;
        terms.managed = fields.optional_flag("managed")?;
        Ok(terms)
    }
}
