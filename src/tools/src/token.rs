//! `roost token`: a token for a user, alone on the last line of stdout.

use std::time::Duration;

use anyhow::bail;
use clap::Args;
use roost_config::auth::{Grant, Rights, Scope, Scopes};
use roost_storage::model::{ConversationId, DeviceId, UserId};

use super::exit::{Cause, Failure};
use super::output::say;
use super::target::{ADMIN, Folders};

/// Print a token for a user
///
/// The token is signed with the data directory's token key, and printed alone on the last line.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost token alice
  roost token --admin --ttl 1h
  roost token shop --backend --ttl 30d
  roost token login --backend --scope tokens
  roost token auditor --backend --conversation g-1-2 --ttl 1h
  roost token bob --device phone --data ./roost-data")]
pub struct Token {
    /// The user ID; optional with --admin or --backend
    #[arg(required_unless_present_any = ["admin", "backend"])]
    user: Option<UserId>,
    /// Create an administrator token, for the whole HTTP API
    #[arg(long)]
    admin: bool,
    /// Create a backend token, for the HTTP API except cluster administration
    #[arg(long, conflicts_with = "admin")]
    backend: bool,
    /// Limit a backend token to these operations [default: no limit, or read with --conversation]
    #[arg(long, value_name = "SCOPE,…", value_delimiter = ',', ignore_case = true, conflicts_with_all = ["admin", "device"])]
    scope: Option<Vec<Scope>>,
    /// Limit a backend token to reading this conversation, with the scopes read and feed
    #[arg(long, value_name = "ID", conflicts_with_all = ["admin", "device"])]
    conversation: Option<ConversationId>,
    /// How long the token is valid
    #[arg(long, default_value = "24h", value_name = "TIME", value_parser = roost_config::duration::parse)]
    ttl: Duration,
    /// Restrict the token to this device
    #[arg(long, value_name = "ID")]
    device: Option<DeviceId>,
    #[command(flatten)]
    folders: Folders,
}

impl Token {
    /// Prints the token.
    pub fn run(self) -> anyhow::Result<()> {
        if self.ttl < Duration::from_secs(1) {
            bail!("--ttl: must be at least one second");
        }
        let mut granted = self.scope.iter().flatten();
        if self.conversation.is_some()
            && let Some(scope) = granted.find(|it| !Scopes::OF_ONE_CONVERSATION.contains(it))
        {
            let message =
                format!("--conversation: the scope {scope} cannot be limited to one conversation");
            return Err(Failure::new(Cause::Usage, message).into());
        }
        let key = self.folders.signing_key()?;
        let Self { user, admin, backend, scope, conversation, device, ttl, .. } = self;
        let rights = match (admin, backend) {
            (true, _) => Rights::Admin,
            (false, true) => Rights::Backend,
            (false, false) => Rights::User,
        };
        let user = user.map_or_else(|| UserId::new(ADMIN), Ok)?;
        let grant = Grant { user, device, rights, ttl_s: ttl.as_secs() };
        let token = match Scopes::new(scope, conversation) {
            Some(scopes) => key.mint_limited(&grant, &scopes)?,
            None => key.mint(&grant)?,
        };
        say!("{token}");
        Ok(())
    }
}
