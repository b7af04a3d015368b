//! The administrator, who does only what `docs/sites.md` says for the state that a link reports.

use anyhow::Context as _;
use reqwest::Method;
use serde::Deserialize;
use serde_json::json;

use super::place::Place;
use super::scene::string;
use super::{Company, Site};

/// A link, as one of its ends sees it.
#[derive(Debug, Deserialize)]
pub(super) struct Status {
    name: String,
    state: String,
    pub(super) unsent: u64,
    pub(super) incoming: u64,
}

/// At the leader, which has applied the most.
pub(super) async fn status(place: &Place) -> anyhow::Result<Vec<Status>> {
    let leader =
        place.cluster.leader().await.with_context(|| format!("{} has no leader", place.name))?;
    Ok(serde_json::from_value(place.cluster.get(leader, "/v1/sites").await?["sites"].take())?)
}

async fn invite(
    company: &Company,
    Site { place, link }: &Site,
) -> anyhow::Result<serde_json::Value> {
    let (path, request) =
        (format!("/v1/sites/{}/invitation", place.name), json!({ "urls": [link.url()] }));
    let made = company.hub.call(Method::POST, &path, Some(request)).await?;
    Ok(json!({ "invitation": string(&made, "invitation")? }))
}

/// One attempt, with a new invitation.
pub(super) async fn join(company: &Company, site: &Site) -> anyhow::Result<()> {
    let (request, place) = (invite(company, site).await?, &site.place);
    let response =
        place.attempt(place.any_node()?, (Method::PUT, "/v1/hub"), Some(&request)).await?;
    response
        .map(drop)
        .map_err(|error| anyhow::anyhow!("{} cannot join: {}", place.name, error.message))
}

pub(super) async fn add_people(
    company: &Company,
    site: &Site,
    users: &[String],
) -> anyhow::Result<()> {
    let path = format!("/v1/sites/{}/people", site.place.name);
    company.hub.call(Method::POST, &path, Some(json!({ "users": users }))).await.map(drop)
}

/// Resumes the sites that a restored hub has paused, and joins those again that have stopped.
pub(super) async fn act_on_status(company: &Company) -> anyhow::Result<()> {
    for Status { name, .. } in status(&company.hub).await?.iter().filter(|it| it.state == "paused")
    {
        company
            .hub
            .call(Method::POST, &format!("/v1/sites/{name}/resume?lost=trust"), None)
            .await?;
    }
    for site in &company.sites {
        // A cut can lose the response to a join, after which the hub knows only the new credential.
        if status(&site.place).await?.iter().any(|it| ["diverged", "revoked"].contains(&&*it.state))
        {
            join(company, site).await?;
        }
    }
    Ok(())
}
