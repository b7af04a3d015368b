//! `roost user guest`: makes a user a guest, or an ordinary user again.

use clap::Args;
use reqwest::Method;
use roost_api::access::{GUEST_PATH, Guest, GuestStatus};
use roost_storage::model::UserId;

use crate::exit::{Cause, Failure};
use crate::names::{Named, label};
use crate::output::{say, time};
use crate::target::Target;

/// Make a user a guest, move a guest's end, or make a guest an ordinary user
///
/// The user stays in their conversations; `roost group add` and `remove` change those. `roost user invite --guest` invites a new guest.
#[derive(Debug, Args)]
pub(crate) struct SetGuest {
    /// The user ID
    user: UserId,
    /// The last day of the guest's access, in UTC; or a time, or a duration such as 30d
    #[arg(long, value_name = "DATE", value_parser = crate::moment::deadline, required_unless_present = "promote")]
    until: Option<u64>,
    /// Make the guest an ordinary user
    #[arg(long, conflicts_with = "until")]
    promote: bool,
    #[command(flatten)]
    target: Target,
}

impl SetGuest {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let (api, path) = (self.target.api()?, GUEST_PATH.fill([&self.user]));
        let user = Named::look_up(&api, &self.user).await?;
        if let Some(doubt) = user.doubt().filter(|_| user.is_unknown()) {
            return Err(Failure::new(Cause::Refused, doubt).into());
        }
        let shown = label(&user.0.id, user.0.name.as_deref());
        match self.until {
            Some(until_ms) => {
                api.submit::<GuestStatus>(
                    Method::PUT,
                    &path,
                    &Guest { until_ms, conversations: Vec::new() },
                )
                .await?;
                say!("{shown} is a guest until {}", time(until_ms));
            }
            None => {
                api.execute(Method::DELETE, &path).await?;
                say!("{shown} is an ordinary user");
            }
        }
        Ok(())
    }
}
