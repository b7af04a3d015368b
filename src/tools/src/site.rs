//! `roost site`: joins sites to a hub, chooses their people, and shows their links.

mod status;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::sites::{
    HUB_PATH, INVITATION_PATH, JoinHub, LostChoice, LostMessages, NewSiteInvitation, PEOPLE_PATH,
    REMOVALS_PATH, RESUME_PATH, REVOKE_PATH, SITE_PATH, SITES_PATH, SiteCopy, SiteInvitation,
    SiteLeavers, SitePeople, SiteState, SiteStatus, Sites,
};
use roost_config::duration;
use roost_storage::model::{SiteId, UserId};
use tokio::time::Instant;

use crate::api::Api;
use crate::exit::{Cause, Failure};
use crate::invite::read_list;
use crate::names::require_known;
use crate::output::{json_line, name, note, number, say, text, time};
use crate::target::{Inquiry, Target};

/// How long a site may take to reach one of its hub's addresses.
const JOIN_TIMEOUT: Duration = Duration::from_secs(300);

/// Give a ship, a mine or a shop a cluster of its own, which keeps chatting while its link is down
///
/// The company's cluster is the hub. A site holds its people's conversations, and exchanges with the hub whenever it can.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost site invite ship             at the hub
  roost site add ship ann bob        at the hub
  roost site join \"$INVITATION\"      on the ship, in an empty cluster
  roost user invite ann --existing   on the ship
  roost site status")]
pub struct Site {
    #[command(subcommand)]
    command: SiteCommand,
}

#[derive(Debug, Subcommand)]
enum SiteCommand {
    /// At the hub: print an invitation for a new site, or for one that must join again
    ///
    /// It works once, within seven days, and replaces the site's previous invitation.
    Invite {
        /// The site's name: letters, digits, `-` and `_`
        site: SiteId,
        /// Where the site reaches the hub; may be repeated [default: the address for sign-ins, else those of the nodes]
        #[arg(long, value_name = "URL")]
        url: Vec<String>,
        /// How long the link may be down without a warning, at least 10s [default: as before, at first 1h]
        #[arg(long, value_name = "DURATION", value_parser = duration::millis)]
        warn_after: Option<u64>,
        #[command(flatten)]
        inquiry: Inquiry,
    },
    /// At the hub: add people to a site, and say how much that copies
    ///
    /// If one of them is unknown, nobody is added.
    Add {
        #[command(flatten)]
        people: People,
        /// Only say how much it would copy
        #[arg(long)]
        dry_run: bool,
    },
    /// At the site: join a hub
    Join {
        /// What `roost site invite` has printed
        #[arg(env = "ROOST_SITE_INVITATION", hide_env_values = true)]
        invitation: String,
        #[command(flatten)]
        target: Target,
    },
    /// Show each link, at either end
    Status(Inquiry),
    /// At the site: list the writes that the hub has refused in the last 90 days
    Refused(Inquiry),
    /// At the hub: remove people from a site, which then drops what only they could read
    Remove(People),
    /// At the hub: continue a site after a restore, or clear its finding about a clone or a new installation
    ///
    /// A site may have messages that were written at the hub after the backup. It then stays paused until you choose what becomes of them.
    Resume {
        #[command(flatten)]
        named: Named,
        /// Take those messages back; the hub cannot tell whether the site has forged them
        #[arg(long)]
        trust: bool,
        /// Recall those messages at the site, for good
        #[arg(long, conflicts_with = "trust")]
        discard: bool,
    },
    /// At the hub: end a site that was stolen or closed; its unsent writes no longer arrive
    Revoke(Named),
    /// At the hub: remove a revoked site from the lists, once its disks are wiped or given up
    Forget(Named),
}

#[derive(Debug, Args)]
struct Named {
    /// The site's name
    site: SiteId,
    #[command(flatten)]
    target: Target,
}

impl Named {
    async fn resume(self, query: &str) -> anyhow::Result<()> {
        let Self { site, target } = self;
        let path = format!("{}{query}", RESUME_PATH.fill([&site]));
        let status: SiteStatus = target.api()?.fetch(Method::POST, &path).await?;
        if matches!(status.state, SiteState::Invited | SiteState::Revoked) {
            let why = format!("{site} has no credential; `roost site invite {site}` lets it join");
            return Err(Failure::new(Cause::Refused, why).into());
        }
        say!("{site} continues with its next call");
        let Some(LostMessages { count, choice }) = status.lost else { return Ok(()) };
        let count = count.map_or_else(|| "not counted yet".to_owned(), number);
        match choice {
            Some(LostChoice::Trust) => say!("lost messages that it will send back: {count}"),
            Some(LostChoice::Discard) => say!("lost messages that it will recall: {count}"),
            None => note!(
                "It has not called since the restore. If it has messages that this hub has lost, it pauses again until you add `--trust` or `--discard`."
            ),
        }
        Ok(())
    }
}

#[derive(Debug, Args)]
struct People {
    /// The site's name
    site: SiteId,
    /// Their user IDs
    #[arg(value_name = "USER", required_unless_present = "csv")]
    users: Vec<UserId>,
    /// A file of up to 1,000 people, as for `roost user invite`
    #[arg(long, value_name = "FILE", conflicts_with = "users", value_parser = roost_config::path_parser())]
    csv: Option<PathBuf>,
    /// The heading of the file's column of IDs [default: a common one]
    #[arg(long, value_name = "HEADING", requires = "csv")]
    id_column: Option<String>,
    #[command(flatten)]
    target: Target,
}

impl People {
    async fn read(&self, api: &Api) -> anyhow::Result<Vec<String>> {
        let Some(path) = &self.csv else {
            return Ok(self.users.iter().map(UserId::to_string).collect());
        };
        let listed = read_list(api, path, self.id_column.clone(), Vec::new()).await?;
        Ok(listed.into_iter().map(|person| person.user).collect())
    }

    async fn add(self, dry_run: bool) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let request = SitePeople { users: self.read(&api).await?, dry_run };
        let users = Vec::from_iter(request.users.iter().map(String::as_str));
        require_known(&api, &users, "`roost user invite` at the hub creates them").await?;
        let SiteCopy { conversations, messages, bytes, is_partial } =
            api.submit(Method::POST, &PEOPLE_PATH.fill([&self.site]), &request).await?;
        say!(
            "{} {} about {} kB; people: {}, conversations: {}{}, messages: {}",
            self.site,
            if dry_run { "would get" } else { "gets" },
            number(bytes.div_ceil(1_000)),
            number(users.len() as u64),
            if is_partial { "over " } else { "" },
            number(conversations),
            number(messages)
        );
        Ok(())
    }

    async fn remove(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let users = self.read(&api).await?;
        let Sites { sites, .. } = api.fetch(Method::GET, SITES_PATH).await?;
        let site = sites.iter().find(|site| site.name == self.site.as_str());
        if let Some(user) =
            users.iter().find(|it| site.is_some_and(|site| !site.people.contains(it)))
        {
            let why =
                format!("{} does not belong to {}; nobody was removed", name(user), self.site);
            return Err(Failure::new(Cause::Refused, why).into());
        }
        let (path, request) = (REMOVALS_PATH.fill([&self.site]), SiteLeavers { users });
        let site: SiteStatus = api.submit(Method::POST, &path, &request).await?;
        say!(
            "people at {}: {}; it hears of this at its next contact",
            self.site,
            site.people.len()
        );
        Ok(())
    }
}

/// Has this cluster join a hub. Returns the site's name.
pub(crate) async fn join(target: &Target, invitation: String) -> anyhow::Result<String> {
    let (api, body) = (target.api()?.waiting(JOIN_TIMEOUT), JoinHub { invitation });
    let body = serde_json::to_vec(&body)?.into();
    let deadline = Instant::now() + JOIN_TIMEOUT;
    let joined: Sites = api.ask(0, Method::PUT, HUB_PATH, Some(body), deadline).await?;
    Ok(joined.sites.into_iter().map(|site| site.name).collect())
}

impl Site {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            SiteCommand::Invite { site, url, warn_after, inquiry: Inquiry { json, target } } => {
                let request = NewSiteInvitation { urls: url, warn_after_ms: warn_after };
                let made: SiteInvitation = target
                    .api()?
                    .submit(Method::POST, &INVITATION_PATH.fill([&site]), &request)
                    .await?;
                if json {
                    return json_line(&made);
                }
                say!("{}", text(&made.invitation));
                note!(
                    "It works once, until {}. Choose the people with `roost site add {site} USER…`, and give it to `roost site join` at the site.",
                    time(made.expires_at_ms)
                );
            }
            SiteCommand::Add { people, dry_run } => people.add(dry_run).await?,
            SiteCommand::Remove(people) => people.remove().await?,
            SiteCommand::Join { invitation, target } => {
                say!("this cluster is the site {}", text(&join(&target, invitation).await?));
                note!(
                    "`roost site status` shows the copy's progress. Then `roost user invite USER --existing` signs a person in here."
                );
            }
            SiteCommand::Status(inquiry) => status::show(&inquiry).await?,
            SiteCommand::Refused(inquiry) => status::refused(&inquiry).await?,
            SiteCommand::Resume { named, trust: true, .. } => named.resume("?lost=trust").await?,
            SiteCommand::Resume { named, discard: true, .. } => {
                named.resume("?lost=discard").await?;
            }
            SiteCommand::Resume { named, .. } => named.resume("").await?,
            SiteCommand::Revoke(Named { site, target }) => {
                target.api()?.execute(Method::POST, &REVOKE_PATH.fill([&site])).await?;
                say!("{site} is revoked, and has no people any more");
                note!(
                    "Its disks keep what it has. Once they are wiped or given up, run `roost site forget {site}`."
                );
            }
            SiteCommand::Forget(Named { site, target }) => {
                target.api()?.execute(Method::DELETE, &SITE_PATH.fill([&site])).await?;
                say!("{site} is forgotten");
            }
        }
        Ok(())
    }
}
