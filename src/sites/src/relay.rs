//! Checks a site's requests against the hub's policies and filter, and commits them in their order.

use std::collections::VecDeque;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use roost_exchange::{Call, hub};
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::sites::{Position, Relayed, Request};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::needs::Check;
use crate::needs::settings::active;
use crate::{Caller, IN_FLIGHT, Sites};

/// How long one call's requests are checked. The site sends the rest again.
const TIME_LIMIT: Duration = Duration::from_secs(8);
/// The least time for each request, which paces a site at 5,000 a second.
const PACE: Duration = Duration::from_micros(200);
/// The most calls of the filter at a time, for one site.
const CONCURRENT_CHECKS: usize = 8;

impl Sites {
    /// Takes the call's requests, and returns whether that was all. Those that cannot be decided now stay in the site's outbox, so that state still goes down.
    pub(crate) async fn relay(&self, caller: &Caller, call: &mut Call) -> Result<bool, ErrorBody> {
        let mut requests = VecDeque::from(hub::new_requests(&self.record_of(caller)?, call));
        let deadline = Instant::now() + TIME_LIMIT;
        let mut next = Instant::now();
        while !requests.is_empty() && next < deadline {
            sleep_until(next).await;
            let started = Instant::now();
            let (commands, obstacle) = self.check(caller, &requests, deadline).await?;
            next = started + PACE * commands.len() as u32;
            requests.drain(..commands.len());
            if let Some(why) = self.commit_all(commands).await.err().or(obstacle) {
                tracing::debug!(site = caller.name.as_str(), "its writes wait: {}", why.message);
                return Ok(false);
            }
            next = next.max(Instant::now());
        }
        Ok(requests.is_empty())
    }

    /// The commands for the first requests, and why the next one cannot be decided now.
    async fn check(
        &self,
        caller: &Caller,
        requests: &VecDeque<(Position, Request)>,
        deadline: Instant,
    ) -> Result<(Vec<Command>, Option<ErrorBody>), ErrorBody> {
        let settings = active::load(&self.core)?;
        let check = |index: usize| {
            let ((after, mut request), settings) = (requests[index].clone(), &settings);
            async move {
                let at = (&caller.name, after.count.saturating_add(1));
                let check = self.core.check_relayed(at, &mut request, settings, index > 0).await;
                (after, request, check)
            }
        };
        let first = 0..requests.len().min(IN_FLIGHT);
        let (mut checks, mut commands) =
            (stream::iter(first).map(check).buffered(CONCURRENT_CHECKS), Vec::new());
        loop {
            // The first one has the filter's own timeout, so that a slow filter still makes progress.
            let next = match commands.is_empty() {
                true => checks.next().await,
                false => timeout_at(deadline, checks.next()).await.unwrap_or(None),
            };
            match next {
                Some((after, request, Ok(Check::Verdict(verdict)))) => {
                    let (site, key) = (caller.name.clone(), caller.key);
                    let relayed = Relayed { site, key, after, request, verdict };
                    commands.push(Command::FromSite(Box::new(relayed)));
                }
                Some((.., Err(why))) => return Ok((commands, Some(why))),
                Some((.., Ok(Check::AfterEarlier))) | None => return Ok((commands, None)),
            }
        }
    }
}
