//! `roost dev --site`: joins a second cluster to the first as a site, over a link that can be cut.

use std::io::IsTerminal as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use reqwest::Method;
use roost_api::conversations::CONVERSATIONS_PATH;
use roost_api::sign_in::{INVITATIONS_PATH, Invitations, Invitee, NewInvitations};
use roost_api::sites::{
    INVITATION_PATH, NewSiteInvitation, PEOPLE_PATH, SITES_PATH, SiteInvitation, SitePeople, Sites,
};
use roost_cluster::host;
use serde::de::IgnoredAny;
use serde_json::json;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::target_of;
use crate::api::Api;
use crate::output::{announce, data_flag, invocation};

/// The site's name, and that of its folder.
pub(super) const NAME: &str = "ship";
/// The site's client port and the link's port, above the hub's first one.
pub(super) const SITE_PORT_OFFSET: u16 = 100;
const LINK_PORT_OFFSET: u16 = 102;
/// The people of the site, and the one who stays at the hub.
const CREW: [(&str, &str); 2] = [("ann", "Ann"), ("ben", "Ben")];
const ASHORE: (&str, &str) = ("cleo", "Cleo");
/// How long the site may take to hear of its people.
const FILL_TIMEOUT: Duration = Duration::from_secs(60);

/// Sets both ready clusters up, and then carries their link. It returns only after a failure.
pub(super) async fn run(hub_data: &Path, hub_port: u16) -> anyhow::Result<()> {
    let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let link = address(hub_port.saturating_add(LINK_PORT_OFFSET));
    let listener =
        TcpListener::bind(link).await.with_context(|| format!("cannot listen on {link}"))?;
    let (is_up, watched) = watch::channel(true);
    let mut switch = switches()?;
    let control = async {
        set_up(hub_data, link).await?;
        while switch.recv().await.is_some() {
            is_up.send_modify(|is_up| *is_up ^= true);
            announce!("The link is {}.", if *is_up.borrow() { "up" } else { "cut" });
        }
        anyhow::Ok(())
    };
    tokio::try_join!(carry(listener, address(hub_port), watched), control).map(drop)
}

/// One item for each Enter on the terminal, and each SIGUSR1.
fn switches() -> anyhow::Result<mpsc::Receiver<()>> {
    let (sender, receiver) = mpsc::channel(1);
    if std::io::stdin().is_terminal() {
        let sender = sender.clone();
        // The runtime would wait for its own threads at the end, and so for one more line.
        std::thread::spawn(move || {
            std::io::stdin().lines().try_for_each(|_| sender.blocking_send(()))
        });
    }
    let mut signals = signal(SignalKind::user_defined1())?;
    host::spawn(
        async move { while signals.recv().await.is_some() && sender.send(()).await.is_ok() {} },
    );
    Ok(receiver)
}

async fn carry(
    listener: TcpListener,
    hub: SocketAddr,
    is_up: watch::Receiver<bool>,
) -> anyhow::Result<()> {
    loop {
        let (mut from_site, mut is_up) = (listener.accept().await?.0, is_up.clone());
        host::spawn(async move {
            let copy = async {
                let mut to_hub = TcpStream::connect(hub).await?;
                from_site.set_nodelay(true).and(to_hub.set_nodelay(true))?;
                copy_bidirectional(&mut from_site, &mut to_hub).await
            };
            tokio::select! {
                biased;
                _ = is_up.wait_for(|is_up| !is_up) => {}
                _ = copy => {}
            }
        });
    }
}

async fn invite(api: &Api, people: &[(&str, &str)]) -> anyhow::Result<Vec<String>> {
    let person = |(user, name): &(&str, &str)| Invitee {
        user: (*user).to_owned(),
        name: Some((*name).to_owned()),
    };
    let confirmed = people.iter().map(|(user, _)| (*user).to_owned()).collect();
    let people = people.iter().map(person).collect();
    let request = NewInvitations { people, confirmed, ..NewInvitations::default() };
    let made: Invitations = api.submit(Method::POST, INVITATIONS_PATH, &request).await?;
    Ok(made.invitations.into_iter().map(|it| format!("{:<5} {}", it.name, it.url)).collect())
}

async fn set_up(hub_data: &Path, link: SocketAddr) -> anyhow::Result<()> {
    let site_data = hub_data.join(NAME);
    let (hub, site) = (target_of(hub_data).api()?, target_of(&site_data).api()?);
    let status = async || site.fetch::<Sites>(Method::GET, SITES_PATH).await;
    let ashore = invite(&hub, &[ASHORE]).await?;
    if status().await?.hub.is_none() {
        invite(&hub, &CREW).await?;
        let users = CREW.map(|(user, _)| user.to_owned()).to_vec();
        let group = json!({ "kind": "group", "owner": ASHORE.0, "members": users, "name": "Crew", "client_id": "crew" });
        hub.submit::<IgnoredAny>(Method::POST, CONVERSATIONS_PATH, &group).await?;
        let request =
            NewSiteInvitation { urls: vec![format!("https://{link}")], warn_after_ms: None };
        let made: SiteInvitation =
            hub.submit(Method::POST, &INVITATION_PATH.fill([&NAME]), &request).await?;
        let people = SitePeople { users, dry_run: false };
        hub.submit::<IgnoredAny>(Method::POST, &PEOPLE_PATH.fill([&NAME]), &people).await?;
        crate::site::join(&target_of(&site_data), made.invitation).await?;
        let filled = async {
            while !status().await?.sites.iter().any(|it| !it.people.is_empty() && it.incoming == 0)
            {
                sleep(Duration::from_millis(50)).await;
            }
            anyhow::Ok(())
        };
        timeout(FILL_TIMEOUT, filled).await.context("the site has not heard from its hub")??;
    }
    // Somebody may have removed them from the site.
    let aboard = invite(&site, &CREW).await.unwrap_or_else(|why| vec![format!("{why:#}")]);
    announce!(
        "A hub and the site `{NAME}` are ready. Each of these links signs one browser profile in."
    );
    for (place, links) in [("At the hub:", ashore), ("On the ship:", aboard)] {
        announce!("{place}");
        links.iter().for_each(|link| announce!("  {link}"));
    }
    let roost = invocation();
    announce!("");
    announce!("In another terminal:");
    announce!("  {roost} send --as ann --to cleo \"hi\"{}", data_flag(&site_data));
    announce!("  {roost} tail --as cleo{}", data_flag(hub_data));
    announce!("  {roost} site status{}", data_flag(&site_data));
    announce!("Enter cuts the link, and restores it. So does `kill -USR1 {}`.", std::process::id());
    announce!("Ctrl-C stops all nodes; the next `roost dev --site` reuses the data.");
    Ok(())
}
