//! Routes that manage incoming webhooks, and the one that takes their posts and answers as Slack does.

use std::sync::Arc;

use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::header::RETRY_AFTER;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse};
use axum::{Extension, Json};
use roost_api::incoming::{
    HOOK_PATH, INCOMING_WEBHOOK_PATH, INCOMING_WEBHOOKS_PATH, IncomingWebhook, NewIncomingWebhook,
};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_service::Admin;
use roost_service::webhooks::incoming::Refusal;

use super::audit::{Audit, SharedDetails};
use super::bind::bind;
use super::input::Path;
use super::route::{Route, binary, delete, get, group, post};
use super::{ApiError, By, JsonBody, Public, status};
use crate::Context;
use crate::limits::MAX_PUBLIC_BODY_BYTES;
use crate::pages::sign_in::default_url;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(INCOMING_WEBHOOKS_PATH, "listIncomingWebhooks", bind!(incoming_webhooks(&by)))
            .summary("List the incoming webhooks")
            .ok(200, "The webhooks, without their URLs"),
        post(INCOMING_WEBHOOKS_PATH, "createIncomingWebhook", create)
            .summary("Create a secret URL that posts to one conversation")
            .ok(201, "The webhook, with its URL")
            .errors(&[404]),
        delete(INCOMING_WEBHOOK_PATH, "revokeIncomingWebhook", bind!(revoke_incoming_webhook(&by, &path)))
            .summary("Revoke an incoming webhook")
            .ok(200, "Its URL no longer works")
            .errors(&[404]),
        // The audit log would have the secret, as part of the path.
        post(HOOK_PATH, "postToIncomingWebhook", receive)
            .audit(Audit::Never)
            .summary("Post a message in the format of Slack's incoming webhooks")
            .details("The body is JSON with `text`, `blocks` or `attachments`, or a form with that as `payload`. An error is one of Slack's words, as plain text.")
            .ok(200, "`ok`: it is stored")
            .with(|shape| {
                shape.raw_body = Some(("application/octet-stream", binary()));
                shape.text("text/plain");
            }),
    ];
    group("events", routes)
}

async fn create(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Extension(details): Extension<SharedDetails>,
    headers: HeaderMap,
    JsonBody(request): JsonBody<NewIncomingWebhook>,
) -> Result<(StatusCode, Json<IncomingWebhook>), ApiError> {
    let made =
        context.create_incoming_webhook(&by, request, default_url(&context, &headers)).await?;
    details.lock().subject = Some(format!("id={} conversation={}", made.id, made.conversation));
    Ok((StatusCode::CREATED, Json(made)))
}

async fn receive(
    State(context): State<Arc<Context>>,
    Path(secret): Path<String>,
    request: Request,
) -> Public {
    let (status, word, retry_after_ms) = match take(&context, &secret, request).await {
        Ok(()) => (StatusCode::OK, "ok", None),
        Err(Refusal::UnknownUrl) => (StatusCode::NOT_FOUND, "no_service", None),
        Err(Refusal::InvalidPayload) => (StatusCode::BAD_REQUEST, "invalid_payload", None),
        Err(Refusal::NoText) => (StatusCode::BAD_REQUEST, "no_text", None),
        Err(Refusal::Other(why)) if why.reason == Some(Reason::Archived) => {
            (StatusCode::GONE, "channel_is_archived", None)
        }
        Err(Refusal::Other(why)) => (status(why.code), word_for(why.code), why.retry_after_ms),
    };
    let retry_after = retry_after_ms.map(|ms| (RETRY_AFTER, ms.div_ceil(1_000)));
    Public::whole((status, AppendHeaders(retry_after), word).into_response()).await
}

fn word_for(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::NotFound => "channel_not_found",
        ErrorCode::Forbidden => "action_prohibited",
        ErrorCode::RateLimited => "rate_limited",
        ErrorCode::TooLarge => "msg_too_long",
        ErrorCode::BadRequest => "invalid_payload",
        _ => "service_unavailable",
    }
}

async fn take(context: &Context, secret: &str, request: Request) -> Result<(), Refusal> {
    let hook = context.open_hook(secret).await?;
    let body = to_bytes(request.into_body(), MAX_PUBLIC_BODY_BYTES).await;
    let body = body.map_err(|_| ErrorBody::new(ErrorCode::TooLarge, "the payload is too long"))?;
    let text =
        str::from_utf8(&body).map_err(|_| Refusal::InvalidPayload)?.trim_start_matches('\u{feff}');
    // `curl -d` calls JSON a form too, so the content type says nothing.
    if text.trim_start().starts_with('{') {
        return context.post_to_hook(hook, text).await;
    }
    let payload = url::form_urlencoded::parse(text.as_bytes()).find(|(name, _)| name == "payload");
    context.post_to_hook(hook, &payload.ok_or(Refusal::InvalidPayload)?.1).await
}
