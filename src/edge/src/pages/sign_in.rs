//! Routes that sign people in, and those that the chat page needs afterwards.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::{Extension, Json};
use roost_api::pages::WebPage;
use roost_api::sign_in::{
    BINDING_PATH, INVITATIONS_PATH, Invitation, Invitations, LISTS_PATH, NewInvitations, NewSignIn,
    OWN_DEVICE_PATH, OWN_DEVICES_PATH, PEOPLE_PATH, RENEWAL_PATH, SETTINGS_PATH, SIGN_IN_PATH,
    START_PATH, SignInOptions, SignInProof, SignedIn, StartedSignIn, USER_INVITATIONS_PATH,
};
use roost_config::auth::Rights;
use roost_service::{Admin, Authenticated};

use super::links::{address_for_phone, nodes, qr_code};
use crate::Context;
use crate::http::audit::{Audit, SharedDetails};
use crate::http::bind::bind;
use crate::http::client_address::ClientAddress;
use crate::http::route::{Route, delete, get, group, post, put};
use crate::http::{ApiError, By, JsonBody, NoBody};
use crate::listeners::origin;

pub(crate) fn routes() -> Vec<Route> {
    let routes = vec![
        get(SIGN_IN_PATH, "readSignInOptions", options)
            .summary("Read how people can sign in")
            .ok(200, "The options")
            .errors(&[503]),
        post(START_PATH, "startSignIn", start)
            .audit(Audit::Never)
            .summary("Start a sign-in at the provider")
            .ok(200, "Where to go, and what to keep")
            .errors(&[404, 503]),
        post(SIGN_IN_PATH, "signIn", sign_in)
            .summary("Exchange a provider's code or an invitation for a token")
            .details("An error's `reason` says what to tell the person, and the node's log has the cause.")
            .ok(200, "The user and the token")
            .errors(&[401, 403, 404, 429, 503]),
        post(RENEWAL_PATH, "renewSignIn", bind!(sign_in.renew_sign_in(&by)))
            .audit(Audit::Never)
            .summary("Renew the token of an invited device, or at a site whose provider is unreachable")
            .ok(200, "The token"),
        get(OWN_DEVICES_PATH, "listOwnDevices", bind!(sign_in.own_devices(&by)))
            .summary("List the devices of the person who has signed in")
            .ok(200, "The devices"),
        post(OWN_DEVICES_PATH, "inviteOwnDevice", invite_own_device)
            .audit(Audit::Never)
            .summary("Create a link that signs a further device of the same person in")
            .ok(201, "The link, with its QR code"),
        delete(OWN_DEVICE_PATH, "signOutOwnDevice", bind!(sign_in.sign_out_own_device(&by, &path)))
            .audit(Audit::Never)
            .summary("Sign out a device of the person who has signed in")
            .ok(200, "It is signed out"),
        get(PEOPLE_PATH, "findPeople", bind!(people(&by, query)))
            .summary("Find people by name or ID")
            .details("Without `conversation`, it needs the policy `directory=anyone`.")
            .ok(200, "The page")
            .errors(&[404, 413]),
        put(SETTINGS_PATH, "setSignIn", bind!(sign_in.set_sign_in(&by, body)))
            .summary("Set how people sign in")
            .details("The node reads the provider's description first. A console's token is refused.")
            .ok(200, "The settings")
            .errors(&[409]),
        get(SETTINGS_PATH, "readSignIn", bind!(sign_in.sign_in_settings(&by)))
            .summary("Read how people sign in")
            .ok(200, "The settings")
            .errors(&[404]),
        delete(SETTINGS_PATH, "removeSignIn", bind!(sign_in.remove_sign_in(&by)))
            .summary("Remove the sign-in settings")
            .ok(200, "They are removed"),
        post(INVITATIONS_PATH, "invitePeople", invite)
            .summary("Invite people to the chat page")
            .details("Each link signs one device in, once, within seven days. If one person is refused, nobody is invited.")
            .ok(201, "The links")
            .ok_with::<Invitations>(200, "After a dry run: the users who need a confirmation")
            .errors(&[409]),
        get(INVITATIONS_PATH, "listInvitations", bind!(sign_in.open_invitations(&by, query)))
            .summary("Read a page of the open invitations that administrators have made")
            .ok(200, "The page"),
        post(LISTS_PATH, "readPeopleList", bind!(sign_in.read_list(&by, body))).read()
            .audit(Audit::Never)
            .summary("Read the people in a CSV file, and invite nobody")
            .ok(200, "The columns, and the people or a problem"),
        delete(USER_INVITATIONS_PATH, "cancelInvitations", bind!(sign_in.cancel_invitations(&by, &path)))
            .summary("End a user's open invitations")
            .ok(200, "They have ended")
            .errors(&[404]),
        delete(BINDING_PATH, "releaseUser", bind!(sign_in.release_user(&by, &path)))
            .summary("Sign a user out, and give it to the next account that signs in with its ID")
            .ok(200, "It is released")
            .errors(&[404]),
    ];
    group("sign-in", routes)
}

async fn options(
    State(context): State<Arc<Context>>,
    headers: HeaderMap,
) -> Result<Json<SignInOptions>, ApiError> {
    Ok(Json(context.features.sign_in.sign_in_options(nodes(&context, &headers)).await?))
}

async fn start(
    State(context): State<Arc<Context>>,
    JsonBody(request): JsonBody<NewSignIn>,
) -> Result<Json<StartedSignIn>, ApiError> {
    Ok(Json(context.features.sign_in.start_sign_in(request).await?))
}

async fn sign_in(
    State(context): State<Arc<Context>>,
    Extension(client): Extension<ClientAddress>,
    Extension(details): Extension<SharedDetails>,
    JsonBody(proof): JsonBody<SignInProof>,
) -> Result<Json<SignedIn>, ApiError> {
    let page = proof.page;
    let signed_in = context.features.sign_in.sign_in(client.network(), proof).await?;
    match page {
        WebPage::Console => {
            details.lock().by = Some((signed_in.user.as_str().into(), Rights::Admin));
        }
        WebPage::Chat => details.lock().subject = Some(format!("user={}", signed_in.user)),
    }
    Ok(Json(signed_in))
}

/// The address for links while none is configured: one that other machines reach, if there is one.
pub(crate) fn default_url(context: &Context, headers: &HeaderMap) -> String {
    let options = &context.options;
    if let Some(domain) = options.acme_domains.first() {
        let port = options.listen.port();
        return if port == 443 {
            format!("https://{domain}")
        } else {
            format!("https://{domain}:{port}")
        };
    }
    let address = address_for_phone(context, headers)
        .or_else(|| origin::requested_host(headers).map(str::to_owned))
        .unwrap_or_else(|| options.listen.to_string());
    // The client port always has TLS, however the administrator has reached it.
    let needs_tls = options.tls.is_some() || !origin::is_local(&address);
    let scheme = if needs_tls { "https" } else { origin::scheme(headers) };
    format!("{scheme}://{address}{}", origin::prefix(headers))
}

async fn invite(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Extension(details): Extension<SharedDetails>,
    headers: HeaderMap,
    JsonBody(request): JsonBody<NewInvitations>,
) -> Result<(StatusCode, Json<Invitations>), ApiError> {
    let (has_qr, is_dry_run) = (request.qr, request.dry_run);
    let mut made =
        context.features.sign_in.invite(&by, request, default_url(&context, &headers)).await?;
    if is_dry_run {
        details.lock().subject = Some("dry_run=true".to_owned());
        return Ok((StatusCode::OK, Json(made)));
    }
    details.lock().users = made.invitations.iter().map(|it| it.user.clone()).collect();
    for invitation in made.invitations.iter_mut().filter(|_| has_qr) {
        invitation.qr = Some(qr_code(&invitation.url)?);
        tokio::task::yield_now().await;
    }
    Ok((StatusCode::CREATED, Json(made)))
}

async fn invite_own_device(
    State(context): State<Arc<Context>>,
    By(by): By<Authenticated>,
    headers: HeaderMap,
    _: NoBody,
) -> Result<(StatusCode, Json<Invitation>), ApiError> {
    let mut invitation =
        context.features.sign_in.invite_own_device(&by, default_url(&context, &headers)).await?;
    invitation.qr = Some(qr_code(&invitation.url)?);
    Ok((StatusCode::CREATED, Json(invitation)))
}
