//! The HTTP adapter: for the application's backend, for operators, and to open a WebSocket.
//!
//! Each module lists its [`route`]s. Most are [bound](mod@bind) directly to a method of the service; the others have a handler,
//! which also sets the status or headers. The router and the OpenAPI [`description`] are both built from [`routes`].
//! Errors are JSON with the client protocol's codes ([`error`]). The web pages of this cluster's nodes may call every route
//! ([`guard`]).

mod error;
mod server;
mod http2;
pub(crate) mod stand_in;
pub(crate) mod client_address;
mod client_connection;
mod phase;
pub(crate) mod guard;
mod memory;
pub(crate) mod audit;
mod unknown;
pub(crate) mod compression;
pub(crate) mod input;
pub(crate) mod route;
pub(crate) mod bind;
mod description;
mod tags;
mod join;
mod health;
mod tokens;
mod conversations;
mod users;
mod directory;
mod reports;
mod imports;
mod search;
mod accounts;
mod access;
mod files;
mod feed;
mod disk;
mod cluster;
mod webhooks;
mod incoming;
mod push;
mod wechat;
mod filter;
mod policies;
mod queues;
mod retention;
mod sites;
mod authority;
mod backup;
mod live;
mod trace;

#[cfg(test)]
mod tests;

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::{from_fn, from_fn_with_state};
use axum::routing::MethodRouter;

use self::route::Route;
use super::Context;
use super::limits::MAX_PUBLIC_BODY_BYTES;
use super::listeners::ws;
use super::pages::{self, dev, links};

pub(crate) use client_connection::overloaded;
pub use error::status;
pub(crate) use error::{ApiError, no_such_route};
pub(crate) use guard::Public;
pub(crate) use health::metrics_router;
pub(crate) use input::{By, JsonBody};
pub(crate) use phase::TrackedStream;
pub(crate) use server::serve;
pub(crate) use unknown::NoBody;

/// Every route, in the order of the description.
fn routes() -> Vec<Route> {
    let groups = [
        // Backends and users.
        ws::routes,
        tokens::routes,
        links::routes,
        pages::sign_in::routes,
        dev::routes,
        conversations::routes,
        directory::routes,
        accounts::routes,
        access::routes,
        users::routes,
        files::routes,
        search::routes,
        reports::routes,
        feed::routes,
        // Operators.
        imports::routes,
        webhooks::routes,
        incoming::routes,
        push::routes,
        wechat::routes,
        filter::routes,
        policies::routes,
        queues::routes,
        retention::routes,
        sites::routes,
        disk::routes,
        backup::routes,
        cluster::routes,
        authority::routes,
        access::revocation_routes,
        join::routes,
        health::routes,
    ];
    groups.into_iter().flat_map(|group| group()).collect()
}

/// The OpenAPI description, as JSON.
fn openapi() -> &'static str {
    static DESCRIPTION: LazyLock<String> = LazyLock::new(|| description::generate(&routes()));
    &DESCRIPTION
}

/// The router of the client port.
pub(crate) fn router(context: &Arc<Context>) -> Router {
    let mut router = pages::files::routes();
    for route in routes() {
        let Route { path, access, scoped, is_read, is_compressed, .. } = route;
        let log = audit::RouteLog::of(&route);
        let handler = route.into_handler();
        let compress = |handler: MethodRouter<_>| match is_compressed {
            true => handler.route_layer(from_fn(compression::compress)),
            false => handler,
        };
        let handler = match access {
            None => compress(handler).layer(DefaultBodyLimit::max(MAX_PUBLIC_BODY_BYTES)),
            Some(rights) => {
                let guard = guard::Guard { context: Arc::clone(context), rights, scoped, is_read };
                compress(handler.layer(from_fn(unknown::report)))
                    .layer(from_fn_with_state(guard, guard::require))
            }
        };
        let handler = match log {
            None => handler,
            Some(log) => handler.route_layer(from_fn_with_state(log, audit::record)),
        };
        router = router.route(path, handler);
    }
    router
        .fallback(error::no_such_route)
        .method_not_allowed_fallback(error::no_such_method)
        .layer(from_fn_with_state(Arc::clone(context), guard::enforce_timeout))
        .layer(guard::cors_layer(context))
        .layer(from_fn_with_state(Arc::clone(context), files::tus::versioned))
        .layer(from_fn_with_state(Arc::clone(context), guard::count))
        .with_state(Arc::clone(context))
}
