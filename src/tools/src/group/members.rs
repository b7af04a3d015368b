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
use roost_client::protocol::limits::MAX_PAGE;
use roost_client::protocol::{CompactString, Member, MembersCount, MembersPage};
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::{ConversationId, UserId};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::Api;
use crate::directory::cell;
use crate::names::{Named, look_up_all, require_known};
use crate::output::{json_line, name, note, print_table, say, time};
use crate::progress::Progress;
use crate::target::Target;

/// List a conversation's members
///
/// Prints each member's ID, role and name, and for the first 5,000 when they joined.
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
        api.submit::<Value>(Method::PUT, &path, &json!({ "role": self.role })).await?;
        say!("{} has the role {} in {}", user.label(), self.role, name(self.conversation.as_str()));
        Ok(())
    }
}

impl Show {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let path = CONVERSATION_PATH.fill([&self.conversation]);
        // The node's response stays as it is, whatever its version.
        let mut found: Value = api.fetch(Method::GET, &path).await?;
        let ConversationDetails { members: first, more, member_count, .. } =
            Deserialize::deserialize(&found)?;
        let rest = match first.last().filter(|_| more) {
            Some(last) => {
                self.after(&api, last.user.clone(), member_count.saturating_sub(first.len()))
                    .await?
            }
            None => Vec::new(),
        };
        if self.json {
            if let Some(members) = found["members"].as_array_mut().filter(|_| more) {
                members.extend(rest.iter().map(|it| json!({ "user": it.user, "role": it.role })));
                found["more"] = false.into();
            }
            return json_line(&found);
        }
        let first = first.into_iter().map(|it| (it.user, it.role, time(it.joined_at_ms)));
        let all = Vec::from_iter(
            first.chain(rest.into_iter().map(|it| (it.user, it.role, "-".to_owned()))),
        );
        let named = look_up_all(&api, all.iter().map(|(user, ..)| user.as_str()), false).await?;
        let rows = all.into_iter().zip(named).map(|((id, role, since), user)| {
            [
                name(&id).into_owned(),
                role.to_string(),
                since,
                cell(user.0.name.as_deref()) + &user.mark(),
            ]
        });
        print_table(["user", "role", "since", "name"], rows);
        Ok(())
    }

    /// The members after this one, of whom there are about `count`.
    async fn after(
        &self,
        api: &Api,
        user: CompactString,
        count: usize,
    ) -> anyhow::Result<Vec<Member>> {
        let (path, progress) = (
            MEMBERS_PATH.fill([&self.conversation]),
            Progress::new("reading members", count as u64),
        );
        let (mut members, mut next) = (Vec::new(), Some(user));
        while let Some(after) = next {
            let path = format!("{path}?limit={MAX_PAGE}&after={}", escape(&after));
            let page: MembersPage = api.fetch(Method::GET, &path).await?;
            progress.add(page.members.len() as u64);
            members.extend(page.members);
            next = page.next;
        }
        progress.finish();
        Ok(members)
    }
}

impl Add {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let (change, api) = (&self.change, self.change.target.api()?);
        if !self.new {
            let users = Vec::from_iter(change.members.iter().map(UserId::as_str));
            require_known(&api, &users, "--new adds them in advance").await?;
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
