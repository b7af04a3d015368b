//! Static files and their security headers.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH,
    REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use rust_embed::{Embed, EmbeddedFile};

use super::gzip;
use crate::Context;
use crate::http::compression::accepts;
use crate::http::no_such_route;
use crate::listeners::origin;

#[derive(Embed)]
#[folder = "../../web/api"]
struct Api;

#[derive(Embed)]
#[folder = "../../web/demo"]
struct Demo;

#[derive(Embed)]
#[folder = "../../web/console"]
struct Console;

#[derive(Embed)]
#[folder = "../../web/team"]
struct Team;

#[derive(Embed)]
#[folder = "../../web/shared"]
struct Shared;

/// Each page's script and style sheet, which `web/build-bundles.js` generates from the directories above.
#[derive(Embed)]
#[folder = "../../web/bundle"]
struct PageBundles;

/// The JavaScript SDK, as it is published.
#[derive(Embed)]
#[folder = "../../sdk/js/src"]
struct Sdk;

/// The chat elements in one file, which is served in place of their entry module.
#[derive(Embed)]
#[folder = "../../sdk/js/bundle"]
struct Bundle;

/// Looks up a static file. A debug build reads it from the checkout, so edits need no rebuild.
fn web_asset(path: &str) -> Option<EmbeddedFile> {
    match path.split_once('/')? {
        ("api", file) => Api::get(file),
        ("demo", file) => Demo::get(file),
        ("console", file) => Console::get(file),
        ("team", file) => Team::get(file),
        ("shared", file) => Shared::get(file),
        _ => None,
    }
}

/// Routes for the pages and their assets.
pub(crate) fn routes() -> Router<Arc<Context>> {
    let page = |name: &'static str| {
        get(move |State(context): State<Arc<Context>>, headers: HeaderMap| async move {
            serve_web(&context, name, &headers).await
        })
    };
    let web = |State(context): State<Arc<Context>>,
               Path(path): Path<String>,
               headers: HeaderMap| async move {
        serve_web(&context, &path, &headers).await
    };
    let sdk = |Path(path): Path<String>, headers: HeaderMap| async move {
        serve_file(&path, Bundle::get(&path).or_else(|| Sdk::get(&path)), &headers).await
    };
    // Relative, so that it also holds under a proxy's path.
    let without_slash =
        |name: &'static str| get(move || async move { Redirect::permanent(&format!("../{name}")) });
    Router::new()
        .route("/chat/", without_slash("chat"))
        .route("/console/", without_slash("console"))
        .route("/api/", without_slash("api"))
        .route("/", page("demo/index.html"))
        .route("/chat", page("team/index.html"))
        .route("/console", page("console/index.html"))
        .route("/api", page("api/index.html"))
        .route("/web/bundle/{name}", get(serve_bundle))
        .route("/web/{*path}", get(web))
        .route("/sdk/{*path}", get(sdk))
}

/// Serves a file of the pages. One that a browser can open as a document has the policy, at whichever address.
async fn serve_web(context: &Context, path: &str, headers: &HeaderMap) -> Response {
    let mut response = serve_file(path, web_asset(path), headers).await;
    if (path.ends_with(".html") || path.ends_with(".svg"))
        && let Ok(policy) = policy(context, path == "team/index.html").parse()
    {
        response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    if path == "team/worker.js" {
        response.headers_mut().insert("service-worker-allowed", HeaderValue::from_static("/"));
    }
    response
}

/// Serves `chat.js` as `chat.HASH.js`. During a rolling upgrade, a page of one version may ask a node of another. It
/// gets this node's file, so that it still opens, but nothing may store that file under the other version's hash.
async fn serve_bundle(Path(name): Path<String>, headers: HeaderMap) -> Response {
    let parts: Vec<&str> = name.split('.').collect();
    let [stem, hash, extension] = parts[..] else { return no_such_route().await.into_response() };
    let path = format!("{stem}.{extension}");
    let file = PageBundles::get(&path);
    let is_requested_version = file.as_ref().is_some_and(|file| hash_of(file) == hash);
    let control =
        if is_requested_version { "public, max-age=31536000, immutable" } else { "no-store" };
    let mut response = serve_file(&path, file, &headers).await;
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static(control));
    response
}

/// Identifies a file's content, in its `ETag` and in a bundle's address. `web/build-bundles.js` computes the same.
fn hash_of(file: &EmbeddedFile) -> String {
    URL_SAFE_NO_PAD.encode(&file.metadata.sha256_hash()[..15])
}

async fn serve_file(path: &str, file: Option<EmbeddedFile>, headers: &HeaderMap) -> Response {
    let Some(file) = file else { return no_such_route().await.into_response() };
    let tag = format!("\"{}\"", hash_of(&file));
    let is_cached = headers
        .get(IF_NONE_MATCH)
        .and_then(|tags| tags.to_str().ok())
        .is_some_and(|tags| tags.contains(&tag));
    let compressed = compressed(path, &file, headers).await;
    let tag = if compressed.is_some() { format!("W/{tag}") } else { tag };
    let common_headers = [
        (CONTENT_TYPE, content_type(path)),
        (ETAG, &tag),
        (CACHE_CONTROL, cache_control(path)),
        (VARY, "accept-encoding"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
    ];
    if is_cached {
        (StatusCode::NOT_MODIFIED, common_headers).into_response()
    } else if let Some((encoding, content)) = compressed {
        (common_headers, [(CONTENT_ENCODING, encoding)], content).into_response()
    } else {
        (common_headers, file.data.into_owned()).into_response()
    }
}

/// A file's smallest encoding that the client accepts. Brotli is too slow to make here, so only a bundle can have it.
async fn compressed(
    path: &str,
    file: &EmbeddedFile,
    headers: &HeaderMap,
) -> Option<(&'static str, Bytes)> {
    match PageBundles::get(&format!("{path}.br")).filter(|_| accepts(headers, "br")) {
        Some(brotli) => Some(("br", Bytes::from_owner(brotli.data))),
        None if accepts(headers, "gzip") => Some(("gzip", gzip::of(file).await?)),
        None => None,
    }
}

/// The `Cache-Control` value. An upgrade serves different files at the same URLs. Modules of two versions must not be
/// mixed, but a self-contained file keeps working with newer nodes.
fn cache_control(path: &str) -> &'static str {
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
        Some((_, "png")) => "image/png",
        Some((_, "webmanifest")) => "application/manifest+json",
        _ => "application/octet-stream",
    }
}

/// An address as a policy can name it. Its grammar has no IPv6 literals, so of those only the port remains.
fn policy_host(address: &str) -> String {
    address.rsplit_once(']').map_or_else(|| address.to_owned(), |(_, port)| format!("*{port}"))
}

/// The Content Security Policy: only the node's own files, connections only to the cluster, and no markup from strings.
/// A page that `can_be_installed` also has a manifest and a service worker, whose address needs a Trusted Types policy.
fn policy(context: &Context, can_be_installed: bool) -> String {
    let types =
        if can_be_installed { "worker; worker-src 'self'; manifest-src 'self'" } else { "'none'" };
    let (mut nodes, mut media) = (String::new(), String::new());
    for address in origin::members(context) {
        let address = policy_host(&address);
        for scheme in ["http", "https", "ws", "wss"] {
            nodes.push_str(&format!(" {scheme}://{address}"));
        }
        media.push_str(&format!(" http://{address} https://{address}"));
    }
    format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:{media}; \
         media-src 'self' blob:{media}; connect-src 'self'{nodes}; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types {types}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_names_an_ipv6_address_by_its_port() {
        assert_eq!(policy_host("[fd00::11]:7070"), "*:7070");
        assert_eq!(policy_host("chat.example.org:7070"), "chat.example.org:7070");
    }
}
