//! `roost group members`, `add`, `remove` and `role`.

use std::collections::HashSet;

use clap::Args;
use reqwest::Method;
use roost_api::conversations::{
    CONVERSATION_PATH, CONVERSATIONS_PATH, ConversationDetails, MEMBERS_PATH, MemberList,
    REMOVALS_PATH, ROLE_PATH,
};
use roost_api::directory::ConversationEntries;
use roost_api::{PathTemplate, escape};
use roost_client::protocol::MembersCount;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::{ConversationId, UserId};
use serde_json::Value;

use crate::api::Api;
use crate::directory::cell;
use crate::exit::{Cause, Failure};
use crate::names::{Named, look_up_all};
use crate::output::{json_line, name, note, print_table, say, time};
use crate::progress::Progress;
use crate::target::Target;

/// The unknown users whom a refusal names.
const MAX_NAMED: usize = 10;

/// List a conversation's members
///
/// Prints each member's ID and role, when they joined, and their name.
#[derive(Debug, Args)]
pub(super) struct Show {
    /// The conversation ID
    pub(super) conversation: ConversationId,
    /// Print the conversation with its members as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    pub(super) target: Target,
}

/// Add members to a group or a channel
///
/// If one of them is unknown, nobody is added.
#[derive(Debug, Args)]
pub(super) struct Add {
    #[command(flatten)]
    pub(super) change: Change,
    /// Also add users who do not exist yet
    #[arg(long)]
    new: bool,
}

#[derive(Debug, Args)]
pub(super) struct Change {
    /// The conversation ID
    pub(super) conversation: ConversationId,
    /// The members' user IDs
    #[arg(value_name = "USER", required = true)]
    members: Vec<UserId>,
    #[command(flatten)]
    pub(super) target: Target,
}

/// Set a member's role
///
/// A new owner makes the previous one an admin.
#[derive(Debug, Args)]
pub(super) struct SetRole {
    /// The conversation ID
    pub(super) conversation: ConversationId,
    /// The member's user ID
    user: UserId,
    /// The role
    #[arg(value_parser = ["owner", "admin", "member"])]
    role: String,
    #[command(flatten)]
    pub(super) target: Target,
}

impl SetRole {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let (api, path) = (self.target.api()?, ROLE_PATH.fill([&self.conversation, &self.user]));
        let user = Named::checked(&api, &self.user).await?;
        api.submit::<Value>(Method::PUT, &path, &serde_json::json!({ "role": self.role })).await?;
        say!("{} has the role {} in {}", user.label(), self.role, name(self.conversation.as_str()));
        Ok(())
    }
}

impl Show {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let path = CONVERSATION_PATH.fill([&self.conversation]);
        if self.json {
            // Print the node's response unchanged, whatever its version.
            return json_line(&api.fetch::<Value>(Method::GET, &path).await?);
        }
        let found: ConversationDetails = api.fetch(Method::GET, &path).await?;
        let named =
            look_up_all(&api, found.members.iter().map(|it| it.user.as_str()), false).await?;
        let rows = found.members.iter().zip(named).map(|(member, user)| {
            [
                name(&member.user).into_owned(),
                member.role.to_string(),
                time(member.joined_at_ms),
                cell(user.0.name.as_deref()) + &user.mark(),
            ]
        });
        print_table(["user", "role", "since", "name"], rows);
        Ok(())
    }
}

impl Add {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let (change, api) = (&self.change, self.change.target.api()?);
        if !self.new {
            let named = look_up_all(&api, change.members.iter().map(UserId::as_str), false).await?;
            let unknown: Vec<_> =
                change.members.iter().zip(named).filter(|(_, it)| it.is_unknown()).collect();
            for (user, _) in unknown.iter().take(MAX_NAMED) {
                Named::checked(&api, user).await?;
            }
            if !unknown.is_empty() {
                let (count, all) = (unknown.len(), change.members.len());
                let message = format!(
                    "nobody was added, since {count} of {all} users are unknown; --new adds them in advance"
                );
                return Err(Failure::new(Cause::Refused, message).into());
            }
        }
        let count = change.post(&api, MEMBERS_PATH).await?;
        say!("{} has {count} members", name(change.conversation.as_str()));
        Ok(())
    }
}

impl Change {
    /// Posts the members in pages, and returns how many the conversation then has.
    async fn post(&self, api: &Api, path: PathTemplate<1>) -> anyhow::Result<u64> {
        let (path, all) = (path.fill([&self.conversation]), self.members.len());
        let (progress, mut count) = (Progress::new("changing members", all as u64), 0);
        for (number, page) in self.members.chunks(MAX_MEMBERS_PER_COMMAND).enumerate() {
            let list = MemberList { members: page.iter().map(|it| it.as_str().into()).collect() };
            let changed = api.submit::<MembersCount>(Method::POST, &path, &list).await;
            let done = number * MAX_MEMBERS_PER_COMMAND;
            if changed.is_err() && done > 0 {
                note!("the first {done} of {all} users are done; it is safe to run this again");
            }
            count = changed?.members as u64;
            progress.add(page.len() as u64);
        }
        progress.finish();
        Ok(count)
    }

    pub(super) async fn remove(self) -> anyhow::Result<()> {
        let (api, id) = (self.target.api()?, self.conversation.as_str());
        let path = format!("{CONVERSATIONS_PATH}?limit=1&prefix={}", escape(id));
        let found = api.fetch::<ConversationEntries>(Method::GET, &path).await.ok();
        let before = found.and_then(|it| Some(it.conversations.first()?.member_count as u64));
        let count = self.post(&api, REMOVALS_PATH).await?;
        let all = HashSet::<_>::from_iter(&self.members).len() as u64;
        match (before.map_or(0, |before| (count + all).saturating_sub(before)), &self.members[..]) {
            (0, _) => {}
            (_, [user]) => {
                note!("warning: {} was not a member", Named::checked(&api, user).await?.label());
            }
            (absent, _) => note!("warning: {absent} of {all} users were not members"),
        }
        say!("{} has {count} members", name(id));
        Ok(())
    }
}
