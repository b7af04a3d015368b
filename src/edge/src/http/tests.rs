//! The generated description is complete and current, and the routes require the right tokens.

use std::collections::BTreeSet;

use axum::http::Method;
use roost_config::auth::Rights;
use serde_json::Value;

use super::{openapi, routes};

fn description() -> Value {
    serde_json::from_str(openapi()).unwrap()
}

/// `GET /path` of every operation that is described.
fn described(description: &Value) -> BTreeSet<String> {
    let paths = description["paths"].as_object().unwrap();
    let operations = paths.iter().flat_map(|(path, operations)| {
        let methods = operations.as_object().unwrap().keys();
        methods.map(move |method| format!("{} {path}", method.to_uppercase()))
    });
    operations.collect()
}

/// Every `$ref` in a value.
fn references(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                match (name.as_str(), value) {
                    ("$ref", Value::String(target)) => drop(found.insert(target.clone())),
                    _ => references(value, found),
                }
            }
        }
        Value::Array(values) => values.iter().for_each(|value| references(value, found)),
        _ => {}
    }
}

#[test]
fn every_route_is_described_and_nothing_else_is() {
    let routed: BTreeSet<String> =
        routes().iter().map(|route| format!("{} {}", route.method, route.path)).collect();
    assert_eq!(described(&description()), routed);
}

#[test]
fn the_description_says_who_may_call_what() {
    let description = description();
    for route in routes() {
        let method = route.method.as_str().to_lowercase();
        let operation = &description["paths"][route.path][method.as_str()];
        let scheme = match route.access {
            None => serde_json::json!([]),
            Some(Rights::User) => serde_json::json!([{ "userToken": [] }]),
            Some(Rights::Backend) => serde_json::json!([{ "backendToken": [] }]),
            Some(Rights::Admin) => serde_json::json!([{ "adminToken": [] }]),
        };
        assert_eq!(operation["security"], scheme, "{method} {}", route.path);
        let guarded = route.access > Some(Rights::User);
        let refusals = ["401", "403"].map(|status| operation["responses"].get(status).is_some());
        assert!(!guarded || refusals == [true, true], "{method} {}", route.path);
    }
}

#[test]
fn all_path_parameters_are_described() {
    let description = description();
    for route in routes() {
        let method = route.method.as_str().to_lowercase();
        let operation = &description["paths"][route.path][method.as_str()];
        let described: BTreeSet<&str> = operation["parameters"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|parameter| parameter["in"] == "path")
            .map(|parameter| parameter["name"].as_str().unwrap())
            .collect();
        let in_path: BTreeSet<&str> = route
            .path
            .split('/')
            .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'))
            .collect();
        assert_eq!(described, in_path, "{method} {}", route.path);
    }
}

#[test]
fn every_route_has_a_unique_id_a_summary_a_tag_and_a_response() {
    let (description, mut ids) = (description(), BTreeSet::new());
    let tags = description["tags"].as_array().unwrap();
    for route in routes() {
        assert!(ids.insert(route.id) && !route.summary.is_empty(), "{}", route.id);
        assert!(tags.iter().any(|tag| tag["name"] == route.tag), "{}", route.id);
        assert!(!route.successes.is_empty(), "{}", route.id);
        let operation = &description["paths"][route.path][route.method.as_str().to_lowercase()];
        // tus says everything in headers, and WeChat wants an empty body.
        let is_empty = route.path.starts_with("/v1/uploads") || route.id == "receiveWeChatCallback";
        let has_body = |status| status != 101 && !is_empty;
        for success in route.successes.iter().filter(|success| has_body(success.status)) {
            let response = &operation["responses"][success.status.to_string()];
            assert!(response["content"].is_object(), "{} has no response type", route.id);
        }
    }
}

#[test]
fn everything_that_is_referred_to_is_there() {
    let description = description();
    let mut found = BTreeSet::new();
    references(&description, &mut found);
    for target in found {
        let pointer = target.strip_prefix('#').unwrap();
        assert!(description.pointer(pointer).is_some(), "{target}");
    }
}

#[test]
fn the_cluster_is_for_administrators_and_the_rest_of_v1_for_backends() {
    for route in routes() {
        let needed = match route.path {
            "/v1/ws" | "/v1/session" | "/v1/authority" | "/v1/join" | "/v1/logout" => None,
            "/v1/links" | "/v1/feed" | "/v1/policies" | "/v1/queues" | "/v1/disk" | "/v1/check"
            | "/v1/erasure" | "/v1/backup" | "/v1/backups" => Some(Rights::Admin),
            "/v1/disk/dry-run" | "/v1/queues/dry-run" | "/v1/users/{user}/queue/dry-run" => {
                Some(Rights::Admin)
            }
            "/v1/users/{user}/queue" if route.method != Method::GET => Some(Rights::Admin),
            path if ["/v1/webhooks", "/v1/filter"].iter().any(|own| path.starts_with(own)) => {
                Some(Rights::Admin)
            }
            path if ["/v1/cluster", "/v1/token-keys"].iter().any(|own| path.starts_with(own)) => {
                Some(Rights::Admin)
            }
            path if path.starts_with("/v1/import") => Some(Rights::Admin),
            "/v1/push/{name}/key" => None,
            "/v1/wechat/{name}" if [Method::GET, Method::POST].contains(&route.method) => None,
            path if path.starts_with("/v1/wechat/{name}/followers") => Some(Rights::Backend),
            path if ["/v1/push", "/v1/wechat", "/v1/search/"]
                .iter()
                .any(|own| path.starts_with(own)) =>
            {
                Some(Rights::Admin)
            }
            "/v1/backup/parts/{name}" | "/v1/backup/holds/{id}" | "/v1/backup/transfers/{id}" => {
                Some(Rights::Admin)
            }
            "/v1/files/{id}/signed" => None,
            "/v1/file-store" | "/v1/file-store/check" | "/v1/file-store/repair" => {
                Some(Rights::Admin)
            }
            path if ["/v1/file", "/v1/uploads"].iter().any(|own| path.starts_with(own)) => {
                Some(Rights::User)
            }
            // The pages' own, with their own tokens.
            "/v1/links/phone" | "/v1/dev" | "/v1/dev/kill" => Some(Rights::User),
            path if path.starts_with("/v1/") => Some(Rights::Backend),
            _ => None,
        };
        assert_eq!(route.access, needed, "{}", route.path);
    }
}

#[test]
fn the_reference_page_of_the_api_is_current() {
    roost_reference::check_file("openapi.json", openapi());
}
