//! Makes this cluster a site, or gives a site a new credential.

use std::sync::Arc;

use roost_api::sites::{JOIN_PATH, JoinHub, SiteJoin, SiteJoined};
use roost_outbound::post;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::sites::{Link, Place};
use roost_storage::version;

use crate::Sites;
use crate::needs::Admin;
use crate::needs::errors::{bad_request, error};
use crate::secrets::{Invitation, to_text};
use crate::transport::{Connection, Failure};

impl Sites {
    /// Uses an invitation. It calls the hub only if this cluster can become that site.
    pub async fn join(
        self: &Arc<Self>,
        _: &Admin,
        request: JoinHub,
    ) -> Result<roost_api::sites::Sites, ErrorBody> {
        let Invitation { urls, site, secret } = request.invitation.parse()?;
        self.core.read_barrier().await?;
        self.core.require_version(version::SITES)?;
        let (place, old) =
            self.core.reads.read_inline(|it| Ok((it.place()?, it.link_to_hub()?)))?;
        match place {
            Place::Site(name) if name == site => {}
            Place::Site(name) => {
                return Err(bad_request(format!(
                    "this invitation is for {site}, but this cluster is already the site {name}"
                )));
            }
            Place::Alone if self.core.cluster().store().counts().conversations == 0 => {}
            Place::Alone | Place::Hub => {
                let why =
                    "only an empty cluster becomes a site; run this at the site, not at the hub";
                return Err(bad_request(why));
            }
        }
        let key = rand::random();
        let position = old.as_ref().map(|link| (link.confirmed.count, link.confirmed.hash));
        let request = SiteJoin { secret: to_text(&secret), key: to_text(&key), position };
        let call = async |url: &str| {
            let hub = Connection::open(self.core.network(), url, (&site, &secret)).await?;
            let ask = || hub.ask(post(format!("{url}{}", JOIN_PATH.fill([&site]))).json(&request));
            // If only the response is lost, the invitation is used up.
            match ask().await {
                Err(Failure::Stall | Failure::Other(_)) => ask().await,
                result => result,
            }
        };
        let mut failures = Vec::new();
        // The hub does not remember the addresses of an earlier invitation.
        let earlier = old.map(|link| link.url).filter(|it| *it != urls);
        let lists = [&urls].into_iter().chain(&earlier);
        let all =
            Vec::from_iter(lists.flat_map(|urls| urls.split(',').map(move |url| (url, urls))));
        for (url, urls) in all {
            match call(url).await {
                Ok(SiteJoined { warn_after_ms }) => {
                    let link = Link::new(site.clone(), urls.clone(), key, warn_after_ms);
                    self.commit_all(vec![Command::JoinHub(Box::new(link))]).await?;
                    self.follow();
                    return self.own_status().await;
                }
                Err(Failure::Unknown) => {
                    let why = "this invitation was used, was replaced or has expired; `roost site invite` makes a new one";
                    return Err(error(ErrorCode::Forbidden, why));
                }
                Err(Failure::Refused(why)) => return Err(bad_request(why)),
                Err(why) => failures.push(format!("{url}: {why}")),
            }
        }
        Err(bad_request(format!(
            "cannot join the hub at {}; `roost site invite --url` names another address",
            failures.join("; ")
        )))
    }
}
