//! Bridges to WeChat official accounts: their settings, their followers, and WeChat's own requests, which need no token.

use std::sync::Arc;

use axum::body::to_bytes;
use axum::extract::{Query, Request, State};
use axum::http::Uri;
use axum::http::header::X_CONTENT_TYPE_OPTIONS;
use roost_api::wechat::{
    ACCOUNT_PATH, ACCOUNT_PAUSE_PATH, ACCOUNTS_PATH, FOLLOWER_PATH, FOLLOWERS_PATH, WeChatQuery,
};
use roost_config::auth::Scope;
use roost_protocol::ErrorCode;
use roost_service::limits::MAX_WECHAT_CALLBACK_BYTES;

use super::audit::Audit;
use super::bind::bind;
use super::input::{Params, Path};
use super::route::{Route, binary, delete, get, group, post, put};
use super::{ApiError, Public};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(ACCOUNTS_PATH, "listWeChatAccounts", bind!(wechat.list_wechat_accounts(&by)))
            .summary("List the bridges to official accounts")
            .details("Each node counts its own callbacks. Only `leader` sends replies.")
            .ok(200, "The accounts, without their secrets")
            .errors(&[400]),
        put(ACCOUNT_PATH, "setWeChatAccount", bind!(wechat.set_wechat_account(&by, path, body)))
            .summary("Create or change a bridge")
            .details("A paused bridge resumes.")
            .ok(200, "It is set")
            .errors(&[404]),
        delete(ACCOUNT_PATH, "removeWeChatAccount", bind!(wechat.remove_wechat_account(&by, &path)))
            .summary("Remove a bridge")
            .details("Its followers' users, messages and bindings stay.")
            .ok(200, "It was removed, with its credentials")
            .errors(&[404]),
        put(ACCOUNT_PAUSE_PATH, "pauseWeChatAccount", bind!(wechat.pause_wechat_account(&by, &path, body)))
            .summary("Pause or resume a bridge's replies")
            .ok(200, "Whether it is paused")
            .errors(&[404]),
        get(ACCOUNT_PATH, "verifyWeChatUrl", echo)
            .summary("Answer WeChat's check of the callback URL")
            .ok(200, "The value of `echostr`")
            .errors(&[403, 404])
            .with(|shape| shape.text("text/plain")),
        post(ACCOUNT_PATH, "receiveWeChatCallback", receive)
            .audit(Audit::Never)
            .summary("Take a follower's message or an event from WeChat")
            .details("If it cannot be committed, the response comes only after five seconds, so that WeChat retries.")
            .ok(200, "It is committed; the body is empty")
            .errors(&[403, 404, 413, 504])
            .with(|shape| shape.raw_body = Some(("application/octet-stream", binary()))),
        get(FOLLOWERS_PATH, "listFollowers", bind!(wechat.list_followers(&by, &path, query)))
            .scope(Scope::Wechat)
            .audit(Audit::PerPath)
            .summary("Read a page of the followers who have written or were bound")
            .ok(200, "The followers")
            .errors(&[404]),
        get(FOLLOWER_PATH, "readFollower", bind!(wechat.follower(&by, &path, &path)))
            .scope(Scope::Wechat)
            .summary("Read who a follower is, and whether replies are held")
            .ok(200, "The follower")
            .errors(&[404]),
        put(FOLLOWER_PATH, "bindFollower", bind!(wechat.bind_follower(&by, &path, &path, body)))
            .scope(Scope::Wechat)
            .summary("Bind a follower to a user")
            .details("From then on the follower writes as this user, and is sent what this user receives.")
            .ok(200, "The follower")
            .errors(&[404]),
        delete(FOLLOWER_PATH, "unbindFollower", bind!(wechat.unbind_follower(&by, &path, &path)))
            .scope(Scope::Wechat)
            .summary("End a follower's binding")
            .ok(200, "The follower is its own user again")
            .errors(&[404]),
    ];
    group("wechat", routes)
}

/// Whether a request is to a bridge's callback URL, with WeChat's signature.
pub(super) fn is_signed(context: &Context, uri: &Uri) -> bool {
    let name = uri.path().strip_prefix(ACCOUNTS_PATH).and_then(|rest| rest.strip_prefix('/'));
    name.is_some_and(|name| {
        Query::try_from_uri(uri)
            .is_ok_and(|Query(query)| context.features.wechat.is_from_wechat(name, &query))
    })
}

async fn echo(
    State(context): State<Arc<Context>>,
    Path(name): Path<String>,
    Params(query): Params<WeChatQuery>,
) -> Result<Public, ApiError> {
    // The signature does not cover `echostr`, so no browser may take it for a page.
    let echo = context.features.wechat.echo_wechat(&name, &query).await?;
    Ok(Public::whole(([(X_CONTENT_TYPE_OPTIONS, "nosniff")], echo)).await)
}

async fn receive(
    State(context): State<Arc<Context>>,
    Path(name): Path<String>,
    Params(query): Params<WeChatQuery>,
    request: Request,
) -> Result<Public, ApiError> {
    // A client whose body ends early does not receive this.
    let body = to_bytes(request.into_body(), MAX_WECHAT_CALLBACK_BYTES).await.map_err(|_| {
        let why = format!("the callback is longer than {MAX_WECHAT_CALLBACK_BYTES} bytes");
        if context.features.wechat.is_from_wechat(&name, &query) {
            context.features.wechat.report_lost_callback(&name, &format!("{why}, or incomplete"));
        }
        ApiError::new(ErrorCode::TooLarge, why)
    })?;
    context.features.wechat.receive_wechat(&name, &query, &body).await?;
    Ok(Public::whole(()).await)
}
