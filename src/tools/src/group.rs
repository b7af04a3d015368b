//! `roost group`: manages conversations and their members.
//!
//! User actions run as that user. Membership changes run as an administrator, who need not be a member.

mod browse;
mod members;
mod permissions;

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use reqwest::Method;
use roost_api::conversations::{
    CONVERSATIONS_PATH, CreateRequest, RETENTION_PATH, RetentionChange,
};
use roost_api::queues::{RETENTION_DRY_RUN_PATH, RetentionForecast};
use roost_client::protocol::limits::MAX_PAGE;
use roost_client::protocol::{
    CompactString, ConversationKind, Conversations, CreateConversation, Created, Joining, Readers,
    ReadersPage, Retention, Switch, Terms, Who, build,
};
use roost_client::{Calls as _, Client, ClientError, Requests as _};
use roost_storage::model::{ConversationId, UserId};
use serde::de::IgnoredAny;

use super::connect::as_user;
use super::directory;
use super::names::suggest_conversations;
use super::output::{json_line, name, print_table, say};
use super::target::{Actor, Target};

/// List, create and change groups and channels
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost group create --as alice --name Lunch bob carol     prints the group's id
  roost group list --as bob
  roost group create --as shop --key order-17 ann          the same group each time
  roost group find --key order-
  roost group create --as news --kind channel --open
  roost group create --as alice --name Cycling --listed
  roost group browse --as bob cyc
  roost group join c-0-2 --as bob
  roost group members g-0-1
  roost group readers g-0-1 9 --as bob                     who has read message 9
  roost group add g-0-1 dave erin                          with --new, also if they do not exist yet
  roost group remove g-0-1 carol
  roost group role g-0-1 dave admin
  roost group archive g-0-1
  roost group keep g-0-1 30d                               or forever, or until-delivered
  roost group set g-0-1 --managed recall=backend --slow 30s --label support")]
pub struct Group {
    #[command(subcommand)]
    command: GroupCommand,
}

#[derive(Debug, Subcommand)]
enum GroupCommand {
    List(List),
    Find(directory::Conversations),
    Browse(browse::Browse),
    Create(Create),
    Join(Join),
    Members(members::Show),
    Readers(ShowReaders),
    Add(members::Add),
    /// Remove members from a group or a channel
    Remove(members::Change),
    Role(members::SetRole),
    Keep(Keep),
    Set(permissions::Set),
    /// Archive a group or a channel: it stays readable, and nobody writes or joins
    Archive(permissions::Archive),
    /// Let an archived group or channel be used again
    Unarchive(permissions::Archive),
}

/// List a user's conversations
///
/// Prints each conversation's ID and kind, the user's role, the unread count, and the name.
#[derive(Debug, Args)]
struct List {
    /// Print each conversation as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    actor: Actor,
}

/// Create a group or a channel
///
/// Prints its ID.
#[derive(Debug, Args)]
struct Create {
    /// The other members
    #[arg(value_name = "USER")]
    members: Vec<UserId>,
    /// The name of the group or channel
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    name: Option<String>,
    /// The kind of conversation: all members write in a group, only the owner and admins in a channel
    #[arg(long, value_enum, default_value = "group")]
    kind: Kind,
    /// How long each message is retained, such as 30days [default: forever]
    #[arg(long, value_name = "TIME", value_parser = roost_config::duration::parse)]
    ttl: Option<Duration>,
    /// The application's own name for it; if a conversation has this key, print that one's ID and change nothing
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    key: Option<String>,
    /// Let any user join by themselves
    #[arg(long)]
    open: bool,
    /// Make it an open channel of the chat page: listed, readable before joining, with notices and quiet threads
    #[arg(long, requires = "name")]
    listed: bool,
    /// Print the response as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    actor: Actor,
}

/// Join an open group or channel
#[derive(Debug, Args)]
struct Join {
    /// The conversation ID
    conversation: ConversationId,
    #[command(flatten)]
    actor: Actor,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Kind {
    Group,
    Channel,
}

/// List who has read a message
///
/// Prints both counts, and then one user on each line. The sender and later members are not counted.
#[derive(Debug, Args)]
struct ShowReaders {
    /// The conversation ID
    conversation: ConversationId,
    /// The message's sequence number
    sequence: u64,
    /// List those who have not read it
    #[arg(long)]
    unread: bool,
    /// Print the counts and the users as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    actor: Actor,
}

/// Change how long a conversation retains its messages
///
/// Also applies to existing messages. Deleted messages cannot be recovered.
#[derive(Debug, Args)]
struct Keep {
    /// The conversation ID
    conversation: ConversationId,
    /// A duration such as 30d, `forever`, or `until-delivered` (until all devices of all members have a message, at
    /// most 30 days)
    #[arg(value_parser = crate::retention::parse)]
    time: Retention,
    /// Count the messages that this would delete now, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

impl Group {
    pub async fn run(self) -> anyhow::Result<()> {
        let named = self.command.conversation();
        let outcome = match self.command {
            GroupCommand::List(list) => list.run().await,
            GroupCommand::Create(create) => create.run().await,
            GroupCommand::Find(find) => find.run().await,
            GroupCommand::Join(join) => join.run().await,
            GroupCommand::Members(members) => members.run().await,
            GroupCommand::Readers(readers) => readers.run().await,
            GroupCommand::Add(add) => add.run().await,
            GroupCommand::Remove(change) => change.remove().await,
            GroupCommand::Set(set) => set.run().await,
            GroupCommand::Keep(keep) => keep.run().await,
            GroupCommand::Browse(browse) => browse.run().await,
            GroupCommand::Role(role) => role.run().await,
            GroupCommand::Archive(archive) => archive.run(true).await,
            GroupCommand::Unarchive(archive) => archive.run(false).await,
        };
        match named {
            Some((id, target)) => suggest_conversations(&target, &id, outcome).await,
            None => outcome,
        }
    }
}

impl GroupCommand {
    /// The conversation that it names, and its cluster.
    fn conversation(&self) -> Option<(ConversationId, Target)> {
        let (id, target) = match self {
            Self::List(_) | Self::Create(_) | Self::Find(_) | Self::Browse(_) => return None,
            Self::Role(it) => (&it.conversation, &it.target),
            Self::Archive(it) | Self::Unarchive(it) => (&it.conversation, &it.target),
            Self::Join(it) => (&it.conversation, &it.actor.target),
            Self::Readers(it) => (&it.conversation, &it.actor.target),
            Self::Members(it) => (&it.conversation, &it.target),
            Self::Add(members::Add { change: it, .. }) | Self::Remove(it) => {
                (&it.conversation, &it.target)
            }
            Self::Set(it) => (&it.conversation, &it.target),
            Self::Keep(it) => (&it.conversation, &it.target),
        };
        Some((id.clone(), target.clone()))
    }
}

impl List {
    async fn run(self) -> anyhow::Result<()> {
        let options = self.actor.call_options()?;
        let found = as_user(&options, async |client| {
            let (mut found, mut after) = (Vec::new(), None);
            loop {
                let request = build!(Conversations { after });
                let page = client.conversations(request).await?;
                found.extend(page.conversations);
                after = page.next;
                if after.is_none() {
                    return Ok(found);
                }
            }
        });
        let found = found.await?;
        if self.json {
            return found.iter().try_for_each(json_line);
        }
        let rows = found.iter().map(|it| {
            let title = it.name.as_deref().map_or("-".into(), name).into_owned();
            let id = name(&it.id).into_owned();
            [id, it.kind.to_string(), it.role.to_string(), it.unread.to_string(), title]
        });
        print_table(["id", "kind", "role", "unread", "name"], rows);
        Ok(())
    }
}

impl Create {
    async fn run(self) -> anyhow::Result<()> {
        let ttl_ms = self.ttl.map(|ttl| u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX));
        let mut terms = build!(Terms {
            join: (self.open || self.listed).then_some(Joining::Anyone),
            change: self.listed.then_some(Who::Admins)
        });
        for switch in [Switch::Listed, Switch::Notices, Switch::QuietThreads] {
            terms.set_switch(switch, self.listed.then_some(true));
        }
        let request = build!(CreateConversation {
            kind: match self.kind {
                Kind::Group => ConversationKind::Group,
                Kind::Channel => ConversationKind::Channel,
            },
            members: self.members.iter().map(|member| member.as_str().into()).collect(),
            name: self.name.map(CompactString::from),
            retention: ttl_ms.map(|ttl_ms| Retention::Ttl { ttl_ms }),
            client_id: CompactString::new(format!("cli-{:032x}", rand::random::<u128>())),
            terms
        });
        let made = match self.key {
            Some(key) => create_keyed(&self.actor, request, key).await?,
            None => {
                as_user(&self.actor.call_options()?, async |client| {
                    client.create_conversation(request.clone()).await
                })
                .await?
            }
        };
        if self.json {
            return json_line(&made);
        }
        say!("{}", name(&made.conversation));
        Ok(())
    }
}

/// Creates a conversation as a backend does: only those set keys.
async fn create_keyed(
    actor: &Actor,
    request: CreateConversation,
    key: String,
) -> anyhow::Result<Created> {
    let CreateConversation { kind, members, name, retention, client_id, terms, .. } = request;
    let (owner, api) = actor.as_backend()?;
    let params = CreateRequest {
        owner: Some(owner.into()),
        kind,
        members,
        name,
        retention,
        client_id: Some(client_id),
        key: Some(key.into()),
        terms,
        ..CreateRequest::default()
    };
    api.submit(Method::POST, CONVERSATIONS_PATH, &params).await
}

impl Join {
    async fn run(self) -> anyhow::Result<()> {
        let id = self.conversation.as_str();
        let now = as_user(&self.actor.call_options()?, async |client| client.join(id.into()).await)
            .await?;
        say!("{} has {} members", name(id), now.members);
        Ok(())
    }
}

impl ShowReaders {
    async fn run(self) -> anyhow::Result<()> {
        let all =
            as_user(&self.actor.call_options()?, async |client| self.read(client).await).await?;
        if self.json {
            return json_line(&all);
        }
        say!("{} read, {} unread", all.read_count, all.unread_count);
        all.users.iter().for_each(|user| say!("{}", name(user)));
        Ok(())
    }

    /// The last page, with the users of all pages.
    async fn read(&self, client: &Client) -> Result<ReadersPage, ClientError> {
        let mut request = build!(Readers {
            conversation: self.conversation.as_str().into(),
            seq: self.sequence,
            unread: self.unread,
            limit: Some(MAX_PAGE as u32)
        });
        let mut users = Vec::new();
        loop {
            let mut page = client.request(request.clone()).await?;
            users.append(&mut page.users);
            if !page.more {
                page.users = users;
                return Ok(page);
            }
            request.after = page.next;
        }
    }
}

impl Keep {
    async fn run(self) -> anyhow::Result<()> {
        let id = self.conversation.as_str();
        let path = RETENTION_PATH.fill([&id]);
        let request = RetentionChange { retention: self.time };
        let api = self.target.api()?;
        if self.dry_run {
            let path = RETENTION_DRY_RUN_PATH.fill([&id]);
            let RetentionForecast { messages } = api.submit(Method::POST, &path, &request).await?;
            say!("would delete {messages} messages now; nothing was changed");
            return Ok(());
        }
        api.submit::<IgnoredAny>(Method::PUT, &path, &request).await?;
        say!("{} was changed", name(id));
        Ok(())
    }
}
