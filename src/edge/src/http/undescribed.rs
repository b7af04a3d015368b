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
