//! HTTP, for the application's back end, for operators, and as the door to the WebSocket.
//!
//! [`routes`] is the one list of what there is, with who may call it; the router is built from it,
//! and a test holds it against `openapi.json`. Errors are JSON with the client protocol's codes
//! ([`error`]). What is under `/v1` takes a token with [`Rights`]: the cluster's calls an administrator's, nearly all
//! else a back end's. The web pages of this cluster's nodes may ask all of them ([`guard`]).

mod error;
mod server;
mod visit;
mod pace;
mod guard;
mod unknown;
mod input;
mod tags;
mod join;
mod health;
mod token_keys;
mod tokens;
mod conversations;
mod users;
mod accounts;
mod access;
mod disk;
mod dry_runs;
mod requests;
mod cluster;
mod events;
mod filter;
mod policies;
mod queues;
mod authority;
mod backup;
mod live;
mod trace;
pub(crate) mod check;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::handler::Handler;
use axum::http::Method;
use axum::middleware::{from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on};
use futures_util::future::BoxFuture;
use roost_config::auth::Rights;
use roost_protocol::WEBSOCKET_PATH;
use roost_protocol::limits::MAX_FRAME_BYTES;

use super::Context;
use super::listeners::ws;
use super::pages::{self, dev, links};

pub use error::status;
pub(crate) use error::{ApiError, no_such_route};
pub(crate) use input::JsonBody;
pub(crate) use pace::Paced;
pub(crate) use server::serve;
pub(crate) use unknown::NoBody;
pub(crate) use visit::overloaded;

/// Where somebody may wait for something to happen.
const EVENTS_PATH: &str = "/v1/events";

/// One route.
struct Route {
    #[cfg_attr(not(test), expect(dead_code, reason = "the tests compare it with openapi.json"))]
    method: Method,
    path: &'static str,
    /// What the caller's token must allow; `None` is everybody, without a token too.
    access: Option<Rights>,
    handler: MethodRouter<Arc<Context>>,
}

/// Everything that there is.
fn routes() -> Vec<Route> {
    use Rights::{Admin, Backend, User};
    vec![
        route(Method::GET, "/healthz", None, health::healthz),
        route(Method::GET, "/readyz", None, health::readyz),
        route(Method::GET, "/metrics", None, health::metrics),
        route(Method::GET, "/openapi.json", None, health::openapi),
        route(Method::GET, WEBSOCKET_PATH, None, ws::upgrade),
        route(Method::POST, "/v1/tokens", Some(Backend), tokens::create),
        route(Method::POST, "/v1/links", Some(Admin), links::create),
        route(Method::POST, "/v1/links/phone", Some(User), links::create_for_phone),
        route(Method::POST, "/v1/session", None, links::begin),
        route(Method::GET, "/v1/dev", Some(User), dev::show),
        route(Method::POST, "/v1/dev/kill", Some(User), dev::kill),
        route(Method::POST, "/v1/conversations", Some(Backend), conversations::create),
        route(Method::GET, "/v1/conversations/{id}", Some(Backend), conversations::show),
        route(Method::PATCH, "/v1/conversations/{id}", Some(Backend), conversations::change),
        route(Method::DELETE, "/v1/conversations/{id}", Some(Backend), conversations::delete),
        route(
            Method::PUT,
            "/v1/conversations/{id}/retention",
            Some(Backend),
            conversations::set_retention,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}/role",
            Some(Backend),
            conversations::set_role,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}",
            Some(Backend),
            conversations::add_member,
        ),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/members/{user}",
            Some(Backend),
            conversations::remove_member,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}/notifications",
            Some(Backend),
            conversations::set_notifications,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}/mute",
            Some(Backend),
            conversations::mute,
        ),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/members/{user}/mute",
            Some(Backend),
            conversations::unmute,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/banned/{user}",
            Some(Backend),
            conversations::ban,
        ),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/banned/{user}",
            Some(Backend),
            conversations::unban,
        ),
        route(Method::GET, "/v1/conversations/{id}/members", Some(Backend), conversations::members),
        route(
            Method::GET,
            "/v1/conversations/{id}/messages",
            Some(Backend),
            conversations::messages,
        ),
        route(Method::POST, "/v1/conversations/{id}/messages", Some(Backend), conversations::send),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/messages/{seq}",
            Some(Backend),
            conversations::recall,
        ),
        route(Method::PUT, "/v1/users/{user}", Some(Backend), accounts::restore),
        route(Method::DELETE, "/v1/users/{user}", Some(Backend), accounts::delete),
        route(Method::GET, "/v1/users/{user}/deletion", Some(Backend), accounts::show),
        route(Method::POST, "/v1/users/{user}/sign-out", Some(Backend), access::sign_out),
        route(Method::GET, "/v1/users/{user}/suspension", Some(Backend), access::suspension),
        route(Method::PUT, "/v1/users/{user}/suspension", Some(Backend), access::suspend),
        route(Method::DELETE, "/v1/users/{user}/suspension", Some(Backend), access::unsuspend),
        route(Method::GET, "/v1/users/{user}/export", Some(Backend), accounts::export),
        route(Method::POST, "/v1/users/{user}/requests", Some(Backend), requests::carry_out),
        route(Method::GET, "/v1/users/{user}/queue", Some(Backend), users::queue),
        route(Method::PUT, "/v1/users/{user}/queue", Some(Admin), queues::set_one),
        route(Method::DELETE, "/v1/users/{user}/queue", Some(Admin), queues::unset_one),
        route(Method::GET, "/v1/users/{user}/conversations", Some(Backend), users::conversations),
        route(Method::GET, "/v1/users/{user}/devices", Some(Backend), users::devices),
        route(Method::DELETE, "/v1/users/{user}/devices/{id}", Some(Backend), users::remove_device),
        route(Method::PUT, "/v1/users/{user}/devices/{id}/push", Some(Backend), users::set_push),
        route(
            Method::DELETE,
            "/v1/users/{user}/devices/{id}/push",
            Some(Backend),
            users::remove_push,
        ),
        route(Method::GET, EVENTS_PATH, Some(Backend), events::list),
        route(Method::PUT, "/v1/feed", Some(Admin), events::keep),
        route(Method::DELETE, "/v1/feed", Some(Admin), events::end),
        route(Method::GET, "/v1/webhooks", Some(Admin), events::webhooks),
        route(Method::PUT, "/v1/webhooks/{id}", Some(Admin), events::set),
        route(Method::DELETE, "/v1/webhooks/{id}", Some(Admin), events::remove),
        route(Method::POST, "/v1/webhooks/{id}/secret", Some(Admin), events::renew_secret),
        route(Method::POST, "/v1/webhooks/{id}/replay", Some(Admin), events::replay),
        route(Method::GET, "/v1/filter", Some(Admin), filter::show),
        route(Method::PUT, "/v1/filter", Some(Admin), filter::set),
        route(Method::DELETE, "/v1/filter", Some(Admin), filter::remove),
        route(Method::POST, "/v1/filter/secret", Some(Admin), filter::renew_secret),
        route(Method::GET, "/v1/policies", Some(Admin), policies::show),
        route(Method::PUT, "/v1/policies", Some(Admin), policies::set),
        route(Method::GET, "/v1/queues", Some(Admin), queues::show),
        route(Method::PUT, "/v1/queues", Some(Admin), queues::set),
        route(Method::GET, "/v1/disk", Some(Admin), disk::show),
        route(Method::PUT, "/v1/disk", Some(Admin), disk::set),
        route(Method::POST, "/v1/disk/dry-run", Some(Admin), disk::dry_run),
        route(Method::POST, "/v1/queues/dry-run", Some(Admin), dry_runs::queues),
        route(Method::POST, "/v1/users/{user}/queue/dry-run", Some(Admin), dry_runs::queue),
        route(
            Method::POST,
            "/v1/conversations/{id}/retention/dry-run",
            Some(Backend),
            dry_runs::retention,
        ),
        route(Method::GET, "/v1/check", Some(Admin), check::show),
        route(Method::GET, "/v1/backup", Some(Admin), backup::show),
        route(Method::GET, "/v1/backups", Some(Admin), backup::schedule),
        route(Method::PUT, "/v1/backups", Some(Admin), backup::set_schedule),
        route(Method::GET, "/v1/cluster", Some(Admin), cluster::show),
        route(Method::POST, "/v1/cluster/nodes", Some(Admin), cluster::add_node),
        route(Method::PUT, "/v1/cluster/nodes/{id}", Some(Admin), cluster::move_node),
        route(Method::DELETE, "/v1/cluster/nodes/{id}", Some(Admin), cluster::remove_node),
        route(Method::POST, "/v1/cluster/leader", Some(Admin), cluster::move_leader),
        route(Method::GET, "/v1/cluster/ca", Some(Admin), authority::show),
        route(Method::POST, "/v1/cluster/ca/rotation", Some(Admin), authority::start),
        route(Method::DELETE, "/v1/cluster/ca/rotation", Some(Admin), authority::cancel),
        route(Method::POST, "/v1/cluster/ca/rotation/finish", Some(Admin), authority::finish),
        route(Method::GET, "/v1/token-keys", Some(Admin), token_keys::list),
        route(Method::DELETE, "/v1/token-keys/{kid}", Some(Admin), token_keys::retire),
        route(Method::GET, "/v1/authority", None, join::authority),
        route(Method::POST, "/v1/join", None, join::join),
    ]
}

fn route<H, T>(method: Method, path: &'static str, access: Option<Rights>, handler: H) -> Route
where
    H: Handler<T, Arc<Context>>,
    T: 'static,
{
    let answer: Answer =
        Arc::new(move |request, context| Box::pin(handler.clone().call(request, context)));
    boxed_route(method, path, access, answer)
}

/// Any handler.
type Answer = Arc<dyn Fn(Request, Arc<Context>) -> BoxFuture<'static, Response> + Send + Sync>;

/// Not generic: axum's services around a handler are much to compile for each of them.
fn boxed_route(
    method: Method,
    path: &'static str,
    access: Option<Rights>,
    answer: Answer,
) -> Route {
    let handler = move |State(context), request| answer(request, context);
    let filter = MethodFilter::try_from(method.clone()).expect("a method that axum routes");
    Route { method, path, access, handler: on(filter, handler) }
}

/// The router.
fn router(context: &Arc<Context>) -> Router {
    let mut router = pages::files::routes();
    for Route { path, access, handler, .. } in routes() {
        let handler = match access {
            None => handler,
            Some(needed) => handler
                .layer(from_fn(unknown::report))
                .layer(from_fn_with_state((Arc::clone(context), needed), guard::require)),
        };
        router = router.route(path, handler);
    }
    router
        .fallback(error::no_such_route)
        .method_not_allowed_fallback(error::no_such_method)
        // The longest body in its longest JSON form fits, as it does in a frame.
        .layer(DefaultBodyLimit::max(MAX_FRAME_BYTES))
        .layer(from_fn_with_state(Arc::clone(context), guard::in_time))
        .layer(guard::pages_of_other_nodes(context))
        .layer(from_fn_with_state(Arc::clone(context), guard::count))
        .with_state(Arc::clone(context))
}
