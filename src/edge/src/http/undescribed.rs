//! Routes that only `openapi.json` describes so far. Each moves to its module's `routes` once it has types.

use std::sync::Arc;

use axum::handler::Handler;
use axum::http::Method;
use roost_config::auth::Rights::{self, Admin, Backend};

use super::route::{Route, boxed};
use crate::Context;

fn route<H, T>(method: Method, path: &'static str, access: Option<Rights>, handler: H) -> Route
where
    H: Handler<T, Arc<Context>>,
    T: 'static,
{
    Route::new(method, path, "", access, boxed(handler))
}

pub(super) fn of_backends() -> Vec<Route> {
    vec![
        route(Method::GET, roost_protocol::WEBSOCKET_PATH, None, super::ws::upgrade),
        route(Method::POST, "/v1/tokens", Some(Backend), super::tokens::create),
        route(Method::POST, "/v1/links", Some(Admin), super::links::create),
        route(Method::POST, "/v1/links/phone", Some(Rights::User), super::links::create_for_phone),
        route(Method::POST, "/v1/session", None, super::links::begin),
        route(Method::GET, "/v1/dev", Some(Rights::User), super::dev::show),
        route(Method::POST, "/v1/dev/kill", Some(Rights::User), super::dev::kill),
        route(Method::POST, "/v1/conversations", Some(Backend), super::conversations::create),
        route(Method::GET, "/v1/conversations/{id}", Some(Backend), super::conversations::show),
        route(Method::PATCH, "/v1/conversations/{id}", Some(Backend), super::conversations::change),
        route(
            Method::DELETE,
            "/v1/conversations/{id}",
            Some(Backend),
            super::conversations::delete,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/retention",
            Some(Backend),
            super::conversations::set_retention,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}/role",
            Some(Backend),
            super::conversations::set_role,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}",
            Some(Backend),
            super::conversations::add_member,
        ),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/members/{user}",
            Some(Backend),
            super::conversations::remove_member,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}/notifications",
            Some(Backend),
            super::conversations::set_notifications,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/members/{user}/mute",
            Some(Backend),
            super::conversations::mute,
        ),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/members/{user}/mute",
            Some(Backend),
            super::conversations::unmute,
        ),
        route(
            Method::PUT,
            "/v1/conversations/{id}/banned/{user}",
            Some(Backend),
            super::conversations::ban,
        ),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/banned/{user}",
            Some(Backend),
            super::conversations::unban,
        ),
        route(
            Method::GET,
            "/v1/conversations/{id}/members",
            Some(Backend),
            super::conversations::members,
        ),
        route(
            Method::GET,
            "/v1/conversations/{id}/messages",
            Some(Backend),
            super::conversations::messages,
        ),
        route(
            Method::POST,
            "/v1/conversations/{id}/messages",
            Some(Backend),
            super::conversations::send,
        ),
        route(
            Method::DELETE,
            "/v1/conversations/{id}/messages/{seq}",
            Some(Backend),
            super::conversations::recall,
        ),
        route(Method::PUT, "/v1/users/{user}", Some(Backend), super::accounts::restore),
        route(Method::DELETE, "/v1/users/{user}", Some(Backend), super::accounts::delete),
        route(Method::GET, "/v1/users/{user}/deletion", Some(Backend), super::accounts::show),
        route(Method::GET, "/v1/users/{user}/export", Some(Backend), super::accounts::export),
        route(Method::POST, "/v1/users/{user}/requests", Some(Backend), super::requests::carry_out),
        route(Method::GET, "/v1/users/{user}/queue", Some(Backend), super::users::queue),
        route(
            Method::GET,
            "/v1/users/{user}/conversations",
            Some(Backend),
            super::users::conversations,
        ),
        route(Method::GET, "/v1/users/{user}/devices", Some(Backend), super::users::devices),
        route(
            Method::DELETE,
            "/v1/users/{user}/devices/{id}",
            Some(Backend),
            super::users::remove_device,
        ),
        route(
            Method::PUT,
            "/v1/users/{user}/devices/{id}/push",
            Some(Backend),
            super::users::set_push,
        ),
        route(
            Method::DELETE,
            "/v1/users/{user}/devices/{id}/push",
            Some(Backend),
            super::users::remove_push,
        ),
        route(Method::GET, super::EVENTS_PATH, Some(Backend), super::events::list),
    ]
}

pub(super) fn of_administrators() -> Vec<Route> {
    vec![
        route(Method::GET, "/healthz", None, super::health::healthz),
        route(Method::GET, "/readyz", None, super::health::readyz),
        route(Method::GET, "/metrics", None, super::health::metrics),
        route(Method::GET, "/openapi.json", None, super::health::openapi),
        route(Method::PUT, "/v1/users/{user}/queue", Some(Admin), super::queues::set_one),
        route(Method::DELETE, "/v1/users/{user}/queue", Some(Admin), super::queues::unset_one),
        route(Method::PUT, "/v1/feed", Some(Admin), super::events::keep),
        route(Method::DELETE, "/v1/feed", Some(Admin), super::events::end),
        route(Method::GET, "/v1/webhooks", Some(Admin), super::events::webhooks),
        route(Method::PUT, "/v1/webhooks/{id}", Some(Admin), super::events::set),
        route(Method::DELETE, "/v1/webhooks/{id}", Some(Admin), super::events::remove),
        route(Method::POST, "/v1/webhooks/{id}/secret", Some(Admin), super::events::renew_secret),
        route(Method::POST, "/v1/webhooks/{id}/replay", Some(Admin), super::events::replay),
        route(Method::GET, "/v1/filter", Some(Admin), super::filter::show),
        route(Method::PUT, "/v1/filter", Some(Admin), super::filter::set),
        route(Method::DELETE, "/v1/filter", Some(Admin), super::filter::remove),
        route(Method::POST, "/v1/filter/secret", Some(Admin), super::filter::renew_secret),
        route(Method::GET, "/v1/policies", Some(Admin), super::policies::show),
        route(Method::PUT, "/v1/policies", Some(Admin), super::policies::set),
        route(Method::GET, "/v1/queues", Some(Admin), super::queues::show),
        route(Method::PUT, "/v1/queues", Some(Admin), super::queues::set),
        route(Method::GET, "/v1/disk", Some(Admin), super::disk::show),
        route(Method::PUT, "/v1/disk", Some(Admin), super::disk::set),
        route(Method::POST, "/v1/disk/dry-run", Some(Admin), super::disk::dry_run),
        route(Method::POST, "/v1/queues/dry-run", Some(Admin), super::dry_runs::queues),
        route(Method::POST, "/v1/users/{user}/queue/dry-run", Some(Admin), super::dry_runs::queue),
        route(
            Method::POST,
            "/v1/conversations/{id}/retention/dry-run",
            Some(Backend),
            super::dry_runs::retention,
        ),
        route(Method::GET, "/v1/check", Some(Admin), super::check::show),
        route(Method::GET, "/v1/backup", Some(Admin), super::backup::show),
        route(Method::GET, "/v1/backups", Some(Admin), super::backup::schedule),
        route(Method::PUT, "/v1/backups", Some(Admin), super::backup::set_schedule),
        route(Method::GET, "/v1/cluster", Some(Admin), super::cluster::show),
        route(Method::POST, "/v1/cluster/nodes", Some(Admin), super::cluster::add_node),
        route(Method::PUT, "/v1/cluster/nodes/{id}", Some(Admin), super::cluster::move_node),
        route(Method::DELETE, "/v1/cluster/nodes/{id}", Some(Admin), super::cluster::remove_node),
        route(Method::POST, "/v1/cluster/leader", Some(Admin), super::cluster::move_leader),
        route(Method::GET, "/v1/cluster/ca", Some(Admin), super::authority::show),
        route(Method::POST, "/v1/cluster/ca/rotation", Some(Admin), super::authority::start),
        route(Method::DELETE, "/v1/cluster/ca/rotation", Some(Admin), super::authority::cancel),
        route(
            Method::POST,
            "/v1/cluster/ca/rotation/finish",
            Some(Admin),
            super::authority::finish,
        ),
        route(Method::GET, "/v1/token-keys", Some(Admin), super::token_keys::list),
        route(Method::DELETE, "/v1/token-keys/{kid}", Some(Admin), super::token_keys::retire),
        route(Method::GET, "/v1/authority", None, super::join::authority),
        route(Method::POST, "/v1/join", None, super::join::join),
    ]
}
