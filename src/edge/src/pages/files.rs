//! Static files and their security headers.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH,
    REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rust_embed::{Embed, EmbeddedFile};

use super::gzip;
use crate::Context;
use crate::http::no_such_route;
use crate::listeners::origin;

#[derive(Embed)]
#[folder = "../../web/api"]
struct Api;

#[derive(Embed)]
#[folder = "../../web/chat"]
struct Chat;

#[derive(Embed)]
#[folder = "../../web/console"]
struct Console;

#[derive(Embed)]
#[folder = "../../web/shared"]
struct Shared;

/// The JavaScript SDK, as it is published.
#[derive(Embed)]
#[folder = "../../sdk/js/src"]
struct Sdk;

/// The chat elements in one file, which is served in place of their entry module.
#[derive(Embed)]
#[folder = "../../sdk/js/bundle"]
struct Bundle;

/// A file of the pages. A debug build reads it from the checkout, so that whoever works on them need not compile.
fn of_pages(path: &str) -> Option<EmbeddedFile> {
    match path.split_once('/')? {
        ("api", file) => Api::get(file),
        ("chat", file) => Chat::get(file),
        ("console", file) => Console::get(file),
        ("shared", file) => Shared::get(file),
        _ => None,
    }
}

/// The pages by their addresses, and the files that they ask for.
pub(crate) fn routes() -> Router<Arc<Context>> {
    let page = |name: &'static str| {
        get(move |State(context): State<Arc<Context>>, headers: HeaderMap| async move {
            let mut response = answer(name, of_pages(name), &headers).await;
            if let Ok(policy) = policy(&context).parse() {
                response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
            }
            response
        })
    };
    let web = |Path(path): Path<String>, headers: HeaderMap| async move {
        answer(&path, of_pages(&path), &headers).await
    };
    let sdk = |Path(path): Path<String>, headers: HeaderMap| async move {
        answer(&path, Bundle::get(&path).or_else(|| Sdk::get(&path)), &headers).await
    };
    Router::new()
        .route("/", page("chat/index.html"))
        .route("/console", page("console/index.html"))
        .route("/api", page("api/index.html"))
        .route("/web/{*path}", get(web))
        .route("/sdk/{*path}", get(sdk))
}

async fn answer(path: &str, file: Option<EmbeddedFile>, headers: &HeaderMap) -> Response {
    let Some(file) = file else { return no_such_route().await.into_response() };
    let tag = format!("\"{}\"", URL_SAFE_NO_PAD.encode(&file.metadata.sha256_hash()[..15]));
    let known = headers
        .get(IF_NONE_MATCH)
        .and_then(|tags| tags.to_str().ok())
        .is_some_and(|tags| tags.contains(&tag));
    let packed = if gzip::is_accepted(headers) { gzip::of(&file).await } else { None };
    let tag = if packed.is_some() { format!("W/{tag}") } else { tag };
    let about = [
        (CONTENT_TYPE, content_type(path)),
        (ETAG, &tag),
        (CACHE_CONTROL, caching(path)),
        (VARY, "accept-encoding"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
    ];
    if known {
        (StatusCode::NOT_MODIFIED, about).into_response()
    } else if let Some(packed) = packed {
        (about, [(CONTENT_ENCODING, "gzip")], packed).into_response()
    } else {
        (about, file.data.into_owned()).into_response()
    }
}

/// The next version of the binary has other files at the same addresses. Modules of two versions must not be mixed,
/// but a self-contained file keeps working with newer nodes.
fn caching(path: &str) -> &'static str {
    if path == "elements.js" || path.starts_with("vendor/") {
        "public, max-age=3600, stale-while-revalidate=86400"
    } else {
        "no-cache"
    }
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit_once('.') {
        Some((_, "html")) => "text/html; charset=utf-8",
        Some((_, "css")) => "text/css; charset=utf-8",
        Some((_, "js")) => "text/javascript; charset=utf-8",
        Some((_, "svg")) => "image/svg+xml",
        _ => "application/octet-stream",
    }
}

/// The Content Security Policy: only the node's own files, connections only to the cluster, and no markup from strings.
fn policy(context: &Context) -> String {
    let (mut nodes, mut media) = (String::new(), String::new());
    for address in origin::members(context) {
        for scheme in ["http", "https", "ws", "wss"] {
            nodes.push_str(&format!(" {scheme}://{address}"));
        }
        media.push_str(&format!(" http://{address} https://{address}"));
    }
    format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:{media}; \
         media-src 'self' blob:{media}; connect-src 'self'{nodes}; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
    )
}
