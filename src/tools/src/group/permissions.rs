//! `roost group set`, `archive` and `unarchive`: change a conversation's settings.

use clap::Args;
use reqwest::Method;
use roost_api::conversations::{CONVERSATION_PATH, ChangeRequest, ConversationDetails};
use roost_protocol::{Allowed, Joining, Past, Permission, Switch};
use roost_storage::model::{ConversationId, UserId};
use serde_json::Value;

use crate::exit::{Cause, Failure};
use crate::output::{name, say};
use crate::target::Target;

/// Change a conversation's permissions, name, topic or other settings
///
/// What is not named stays as it is.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)))]
pub(super) struct Set {
    /// The conversation ID
    pub(super) conversation: ConversationId,
    /// Who may do what, such as recall=backend. ACTION is write, add, change, leave, remove, recall, edit, react, pin,
    /// attach, clear, delete or mention_all; WHO is members, admins or backend. Also join=anyone or join=added, and
    /// history=all or history=joined
    #[arg(value_name = "ACTION=WHO", value_parser = parse_term, group = "change")]
    permissions: Vec<Term>,
    /// With join=anyone: let users find it, and read it before they join
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", group = "change")]
    listed: Option<bool>,
    /// Leave a line in it when its members or its name change
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", group = "change")]
    notices: Option<bool>,
    /// Let a reply in a thread alert only those who take part
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", group = "change")]
    quiet_threads: Option<bool>,
    /// Its name
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, group = "change")]
    name: Option<String>,
    /// Its topic; an empty text removes it
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, group = "change")]
    topic: Option<String>,
    /// Make its owner a plain member, and let only the backend set permissions and roles
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", group = "change")]
    managed: Option<bool>,
    /// The minimum time between two messages of a member, such as 30s, or off
    #[arg(long, value_name = "TIME", value_parser = parse_interval, group = "change")]
    slow: Option<u64>,
    /// Its label in its members' lists; an empty text removes it
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, group = "change")]
    label: Option<String>,
    /// Set --label for this member only
    #[arg(long, value_name = "USER", requires = "label")]
    member: Option<UserId>,
    #[command(flatten)]
    pub(super) target: Target,
}

#[derive(Debug, Clone, Copy)]
enum Term {
    Permission(Permission, Allowed),
    Join(Joining),
    History(Past),
}

fn parse_term(text: &str) -> Result<Term, &'static str> {
    match text.split_once('=').ok_or("expected ACTION=WHO, such as recall=backend")? {
        ("join", "anyone") => Ok(Term::Join(Joining::Anyone)),
        ("join", "added") => Ok(Term::Join(Joining::Added)),
        ("join", _) => Err("join is anyone or added"),
        ("history", past) => {
            Past::from_text(past).map(Term::History).ok_or("history is all or joined")
        }
        (action, who) => Ok(Term::Permission(
            *Permission::ALL
                .iter()
                .find(|it| it.as_str() == action)
                .ok_or("unknown action; --help lists them")?,
            Allowed::from_text(who).ok_or("WHO is members, admins or backend")?,
        )),
    }
}

fn parse_interval(text: &str) -> Result<u64, String> {
    if matches!(text, "off" | "0") {
        Ok(0)
    } else {
        roost_config::duration::millis(text).map_err(|why| why.to_string())
    }
}

impl Set {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let mut change = ChangeRequest::default();
        for term in self.permissions {
            match term {
                Term::Permission(permission, who) => change.terms.set(permission, Some(who)),
                Term::Join(who) => change.terms.join = Some(who),
                Term::History(past) => change.terms.history = Some(past),
            }
        }
        change.terms.set_switch(Switch::Listed, self.listed);
        change.terms.set_switch(Switch::Notices, self.notices);
        change.terms.set_switch(Switch::QuietThreads, self.quiet_threads);
        change.name = self.name.map(Into::into);
        change.terms.managed = self.managed;
        change.terms.slow_ms = self.slow;
        let label = self.label.map(Into::into);
        match self.member {
            Some(member) => change.labels.extend(label.map(|label| (member.into(), label))),
            None => change.label = label,
        }
        let id = self.conversation.as_str();
        let (api, path) = (self.target.api()?, CONVERSATION_PATH.fill([&id]));
        if self.topic.is_some() || self.listed == Some(true) {
            let ConversationDetails { mut data, version, terms, .. } =
                api.fetch(Method::GET, &path).await?;
            if self.listed == Some(true)
                && change.terms.join.or(terms.join) != Some(Joining::Anyone)
            {
                return Err(Failure::new(
                    Cause::Usage,
                    "only an open conversation is listed; add join=anyone",
                )
                .into());
            }
            if let Some(topic) = self.topic {
                data.remove("topic");
                data.extend((!topic.is_empty()).then(|| ("topic".into(), topic.into())));
                (change.data, change.version) = (Some(data), Some(version));
            }
        }
        if api.submit::<Value>(Method::PATCH, &path, &change).await?["done"] == false {
            return Err(Failure::new(
                Cause::Refused,
                "somebody else has just changed it; try again",
            )
            .into());
        }
        say!("{} was changed", name(id));
        Ok(())
    }
}

#[derive(Debug, Args)]
pub(super) struct Archive {
    /// The conversation ID
    pub(super) conversation: ConversationId,
    #[command(flatten)]
    pub(super) target: Target,
}

impl Archive {
    pub(super) async fn run(self, is_archived: bool) -> anyhow::Result<()> {
        let (mut change, id) = (ChangeRequest::default(), self.conversation.as_str());
        change.terms.set_switch(Switch::Archived, Some(is_archived));
        self.target
            .api()?
            .submit::<Value>(Method::PATCH, &CONVERSATION_PATH.fill([&id]), &change)
            .await?;
        say!("{} is {}", name(id), if is_archived { "archived" } else { "no longer archived" });
        Ok(())
    }
}
