//! `roost user list`, `roost user presence` and `roost group find`: all users and conversations, as a backend sees them.

use anyhow::Context as _;
use clap::Args;
use reqwest::Method;
use roost_api::conversations::CONVERSATIONS_PATH;
use roost_api::directory::{
    ConversationEntry, USER_PRESENCE_PATH, USERS_PATH, UserEntry, UserPresence,
};
use roost_api::escape;
use roost_storage::model::UserId;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::names::Named;
use super::output::{json_line, name, note, print_table, say, time};
use super::target::Target;

/// What all lists take.
#[derive(Debug, Args)]
pub(crate) struct Listing {
    /// The maximum number of entries
    #[arg(long, value_name = "N", default_value_t = 100)]
    limit: usize,
    /// Print each entry as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    pub(crate) target: Target,
}

impl Listing {
    /// Prints the entries in `field` of a route's pages, as a table of these columns.
    pub(crate) async fn print<T: DeserializeOwned, const N: usize>(
        &self,
        (path, field): (&str, &str),
        filters: &[(&str, &Option<String>)],
        columns: [&str; N],
        row: impl Fn(T) -> [String; N],
    ) -> anyhow::Result<()> {
        let given = filters.iter().filter_map(|(name, text)| Some((name, text.as_deref()?)));
        let query: String = given.map(|(name, text)| format!("&{name}={}", escape(text))).collect();
        let (api, mut entries, mut after) = (self.target.api()?, Vec::new(), Some(String::new()));
        while let Some(position) = after.as_ref().filter(|_| entries.len() < self.limit) {
            let limit = (self.limit - entries.len()).min(roost_storage::limits::MAX_PAGE);
            // Untyped, so that fields of newer nodes are printed too.
            let page: Value =
                api.fetch(Method::GET, &format!("{path}?limit={limit}{query}{position}")).await?;
            entries.extend(page[field].as_array().into_iter().flatten().cloned());
            after = match &page["next"] {
                Value::Null => None,
                Value::String(next) => Some(format!("&after={next}")),
                next => Some(format!("&after={next}")),
            };
        }
        if self.json {
            entries.iter().try_for_each(json_line)?;
        } else {
            let entries: Result<Vec<T>, _> =
                entries.into_iter().map(serde_json::from_value).collect();
            print_table(
                columns,
                entries.context("invalid response from the node")?.into_iter().map(row),
            );
        }
        if after.is_some() {
            note!("there may be more; raise --limit");
        }
        Ok(())
    }
}

/// Formats optional text as a table cell.
pub(crate) fn cell(text: Option<&str>) -> String {
    text.filter(|text| !text.is_empty())
        .map_or_else(|| "-".to_owned(), |text| name(text).into_owned())
}

/// List users
///
/// Prints each user's ID, state (active, guest, ended, bot or suspended), when they were last seen, and their name.
#[derive(Debug, Args)]
pub(crate) struct Users {
    /// Only users whose ID begins with this
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    prefix: Option<String>,
    /// Only users whose name or ID has words that begin like these
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, conflicts_with = "prefix")]
    name: Option<String>,
    #[command(flatten)]
    listing: Listing,
}

impl Users {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let filters = [("prefix", &self.prefix), ("search", &self.name)];
        let row = |user: UserEntry| {
            let state = match user.profile.kind {
                _ if user.suspended => "suspended",
                _ if user.guest_until_ms.is_some_and(|ms| ms <= roost_cluster::host::unix_ms()) => {
                    "ended"
                }
                Some(kind) => kind.as_str(),
                None => "active",
            };
            let seen = user.last_seen_at_ms.map_or_else(|| "never".to_owned(), time);
            [cell(Some(&user.id)), state.to_owned(), seen, cell(user.profile.name.as_deref())]
        };
        self.listing
            .print((USERS_PATH, "users"), &filters, ["id", "state", "seen", "name"], row)
            .await
    }
}

/// List all conversations, or find some by key or name
///
/// Prints each conversation's ID, kind, member count, key and name.
#[derive(Debug, Args)]
pub(crate) struct Conversations {
    /// Only conversations whose key begins with this
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    key: Option<String>,
    /// Only groups and channels whose name begins with this
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, conflicts_with = "key")]
    name: Option<String>,
    #[command(flatten)]
    listing: Listing,
}

impl Conversations {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let filters = [("key_prefix", &self.key), ("name_prefix", &self.name)];
        let row = |one: ConversationEntry| {
            let (kind, members) = (one.kind.to_string(), one.member_count.to_string());
            [
                cell(Some(&one.id)),
                kind,
                members,
                cell(one.key.as_deref()),
                cell(one.name.as_deref()),
            ]
        };
        let columns = ["id", "kind", "members", "key", "name"];
        self.listing.print((CONVERSATIONS_PATH, "conversations"), &filters, columns, row).await
    }
}

/// Show whether a user is online, or when they were last seen
#[derive(Debug, Args)]
pub(crate) struct Presence {
    /// The user ID
    user: UserId,
    /// Print the response as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl Presence {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let path = USER_PRESENCE_PATH.fill([&self.user]);
        let api = self.target.api()?;
        let user = Named::checked(&api, &self.user).await?.label();
        let found: UserPresence = api.fetch(Method::GET, &path).await?;
        if self.json {
            return json_line(&found);
        }
        let devices: Vec<_> = found.devices.iter().map(|it| name(&it.device)).collect();
        match found.last_seen_at_ms {
            _ if found.online => say!("{user} is online on {}", devices.join(", ")),
            Some(at_ms) => say!("{user} was last seen at {}", time(at_ms)),
            None => say!("{user} was never seen"),
        }
        Ok(())
    }
}
