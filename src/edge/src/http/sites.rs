//! Routes for administering sites, and those that a site calls at its hub.

use std::sync::Arc;

use axum::Json;
use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse as _;
use roost_api::sites::{
    AUTHORITY_PATH, AuthorityQuery, EXCHANGE_PATH, HUB_PATH, HubAuthority, INVITATION_PATH,
    JOIN_PATH, PEOPLE_PATH, REFUSED_PATH, REMOVALS_PATH, RESUME_PATH, REVOKE_PATH, SITE_PATH,
    SITES_PATH, SiteJoin, SiteJoined,
};
use roost_sites::MAX_CALL_BYTES;

use super::audit::Audit;
use super::bind::bind;
use super::files::Transfer;
use super::guard::bearer_token;
use super::input::{Params, Path, body_too_large};
use super::memory::Claims;
use super::phase::PhaseTracker;
use super::route::{Route, binary, delete, get, group, post, put};
use super::{ApiError, JsonBody, Public};
use crate::Context;

const BINARY: &str = "application/octet-stream";

/// Whether a route waits for the other end of a site's link, which may be very slow.
pub(super) fn crosses_link(route: &str) -> bool {
    [HUB_PATH, EXCHANGE_PATH.into()].contains(&route)
}

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(SITES_PATH, "listSites", bind!(sites.status(&by)))
            .summary("Read a hub's sites, or a site's own link")
            .details("Each node knows only of the calls that it has made or answered, so take a site's entry with the newest contact.")
            .ok(200, "The sites"),
        post(INVITATION_PATH, "inviteSite", bind!(sites.invite(&by, &path, body)))
            .summary("Create a site if it is new, and replace its invitation")
            .ok(200, "An invitation for one use within seven days"),
        post(PEOPLE_PATH, "addSitePeople", bind!(sites.add_people(&by, &path, body)))
            .summary("Add people to a site")
            .details("If one of them is unknown, nobody is added.")
            .ok(200, "How much is copied")
            .errors(&[404]),
        post(REMOVALS_PATH, "removeSitePeople", bind!(sites.remove_people(&by, &path, body)))
            .summary("Remove people from a site")
            .ok(200, "The site")
            .errors(&[404]),
        post(RESUME_PATH, "resumeSite", bind!(sites.resume(&by, &path, query)))
            .summary("Continue a site after a restore of the hub, and clear its findings")
            .details("Without `lost`, it is refused if the site has counted messages that the hub has lost. A site that counts some later pauses again.")
            .ok(200, "The site")
            .errors(&[404]),
        post(REVOKE_PATH, "revokeSite", bind!(sites.revoke(&by, &path)))
            .summary("End a site's credential and invitation")
            .ok(200, "The site")
            .errors(&[404]),
        delete(SITE_PATH, "forgetSite", bind!(sites.forget(&by, &path)))
            .summary("Remove a revoked site from all lists")
            .ok(200, "It is removed")
            .errors(&[404]),
        put(HUB_PATH, "joinHub", bind!(sites.join(&by, body)))
            .summary("Make this cluster a site, or give it a new credential")
            .ok(200, "The site"),
        get(REFUSED_PATH, "listRefusedWrites", bind!(sites.refused(&by, query)))
            .audit(Audit::PerPath)
            .summary("Read a page of this site's writes that its hub has refused")
            .ok(200, "The page"),
        get(AUTHORITY_PATH, "hubAuthority", authority)
            .summary("Read the hub's CA, with a proof for a site")
            .details("A site calls it before each connection.")
            .ok(200, "The CA"),
        post(JOIN_PATH, "admitSite", admit)
            .summary("Exchange a site's invitation for a credential")
            .details("A site calls it for `roost site join`. It may be repeated.")
            .ok(200, "It has joined")
            .errors(&[401, 403, 504]),
        post(EXCHANGE_PATH, "exchangeWithSite", exchange)
            .audit(Audit::Never)
            .summary("Take a site's writes, and return what it lacks")
            .details("A site's leader calls it, with its credential as a Bearer token. The format is internal.")
            .ok(200, "The answer")
            .errors(&[401, 413, 504])
            .with(|shape| {
                shape.raw_body = Some((BINARY, binary()));
                shape.content.push((BINARY, binary()));
            }),
    ];
    group("sites", routes)
}

async fn authority(
    State(context): State<Arc<Context>>,
    Path(name): Path<String>,
    Params(query): Params<AuthorityQuery>,
) -> Result<Json<HubAuthority>, ApiError> {
    Ok(Json(context.features.sites.authority(&name, query).await?))
}

async fn admit(
    State(context): State<Arc<Context>>,
    Path(name): Path<String>,
    JsonBody(request): JsonBody<SiteJoin>,
) -> Result<Json<SiteJoined>, ApiError> {
    Ok(Json(context.features.sites.admit(&name, request).await?))
}

async fn exchange(
    State(context): State<Arc<Context>>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Public, ApiError> {
    let (sites, key) = (&context.features.sites, bearer_token(request.headers()));
    let caller = sites.authenticate(&name, key.unwrap_or_default()).await?;
    request.extensions().get().into_iter().for_each(PhaseTracker::authenticate);
    let mut claims = Claims::new(context.memory(), &caller.holder(), &request);
    let body = claims.read_body(request).await?.into_body();
    let body = to_bytes(body, MAX_CALL_BYTES).await.map_err(|_| body_too_large(MAX_CALL_BYTES))?;
    let answer = ([(CONTENT_TYPE, BINARY)], sites.serve(&caller, &body).await?);
    let mut response = claims.hold(answer.into_response()).await?;
    response.extensions_mut().insert(Transfer);
    Ok(Public::whole(response).await)
}
