//! The generated description is complete and current. The access table in the edge tests checks who may call what.

use std::collections::BTreeSet;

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
fn the_reference_page_of_the_api_is_current() {
    roost_reference::check_file("openapi.json", openapi());
}
