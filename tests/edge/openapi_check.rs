//! Validates every HTTP call of these tests against `openapi.json`.

use std::sync::LazyLock;

use serde_json::Value;

const OPENAPI: &str = include_str!("../../docs/reference/openapi.json");

/// Checks a call to a known route. Only accepted requests are validated, since tests also send invalid ones.
pub(crate) fn check(
    method: &str,
    path: &str,
    request_body: Option<&Value>,
    status: u16,
    response_body: &Value,
) {
    static API: LazyLock<Value> = LazyLock::new(|| serde_json::from_str(OPENAPI).unwrap());
    let api = &*API;
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let paths = api["paths"].as_object().unwrap();
    let Some((template, operations)) =
        paths.iter().find(|(template, _)| matches_template(template, path))
    else {
        return;
    };
    let Some(operation) = operations.get(method.to_lowercase()) else { return };
    let call = format!("{method} {template}");
    let response = operation["responses"].get(status.to_string());
    let response = resolved(api, response.unwrap_or_else(|| panic!("{call} answers {status}")));
    // A response to HEAD has no body.
    if let Some(schema) = response.pointer("/content/application~1json/schema")
        && method != "HEAD"
    {
        let mut own = response_body.clone();
        // The API description allows `warnings` in any response.
        own.as_object_mut().map(|fields| fields.remove("warnings"));
        assert_eq!(find_mismatch(api, schema, &own), None, "{call}, {status}: {response_body}");
    }
    if status >= 300 || response_body.get("warnings").is_some() {
        return;
    }
    if let Some(request_body) = request_body {
        let schema = operation.pointer("/requestBody/content/application~1json/schema");
        let schema = schema.unwrap_or_else(|| panic!("{call} takes a body"));
        assert_eq!(find_mismatch(api, schema, request_body), None, "{call}: {request_body}");
        // For an operation on behalf of a user, `x-answer` names its response schema.
        for name in request_body.as_object().into_iter().flat_map(|fields| fields.keys()) {
            if let Some(schema) = resolved(api, schema)["properties"][name].get("x-answer") {
                assert_eq!(
                    find_mismatch(api, schema, response_body),
                    None,
                    "{call}, {name}: {response_body}"
                );
            }
        }
    }
    for name in query.split('&').filter_map(|pair| pair.split('=').next()).filter(|n| !n.is_empty())
    {
        let mut described = operation["parameters"].as_array().into_iter().flatten();
        assert!(described.any(|parameter| parameter["name"] == name), "{call} takes `{name}`");
    }
}

/// Whether a path matches a route template.
pub(crate) fn matches_template(template: &str, path: &str) -> bool {
    let (mut template, mut path) = (template.split('/'), path.split('/'));
    loop {
        match (template.next(), path.next()) {
            (None, None) => return true,
            (Some(part), Some(given)) if part.starts_with('{') || part == given => {}
            _ => return false,
        }
    }
}

fn resolved<'a>(api: &'a Value, node: &'a Value) -> &'a Value {
    match node.get("$ref") {
        Some(target) => api.pointer(&target.as_str().unwrap()[1..]).unwrap(),
        None => node,
    }
}

/// Finds a part of a value that its schema does not describe.
fn find_mismatch(api: &Value, schema: &Value, value: &Value) -> Option<String> {
    let schema = resolved(api, schema);
    for choice in ["oneOf", "anyOf"] {
        if let Some(schemas) = schema.get(choice).and_then(Value::as_array) {
            let mismatches: Vec<_> =
                schemas.iter().map(|schema| find_mismatch(api, schema, value)).collect();
            if mismatches.iter().all(Option::is_some) {
                return Some(format!("{choice}: {mismatches:?}"));
            }
        }
    }
    let is = |name: &Value| match name.as_str().unwrap() {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "integer" => value.is_u64() || value.is_i64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        "null" => value.is_null(),
        other => panic!("a type `{other}`"),
    };
    let has_type = match &schema["type"] {
        Value::Null => true,
        Value::Array(names) => names.iter().any(is),
        name => is(name),
    };
    let is_allowed = schema.get("const").is_none_or(|only| only == value)
        && schema["enum"].as_array().is_none_or(|values| values.contains(value));
    if !has_type || !is_allowed {
        return Some(format!("{value}"));
    }
    let within = |name: &str, schema: &Value, value: &Value| {
        Some(format!("{name}: {}", find_mismatch(api, schema, value)?))
    };
    match value {
        Value::Array(values) => {
            values.iter().find_map(|value| within("an element", schema.get("items")?, value))
        }
        Value::Object(fields) => {
            let required = schema["required"].as_array().into_iter().flatten();
            let mut missing = required
                .map(|name| name.as_str().unwrap())
                .filter(|name| !fields.contains_key(*name));
            if let Some(name) = missing.next() {
                return Some(format!("`{name}` is missing"));
            }
            // An object schema without properties allows any field; alternatives list only their required ones.
            let properties = schema.get("properties")?;
            fields.iter().find_map(|(name, value)| {
                match properties.get(name).or(schema.get("additionalProperties")) {
                    Some(schema) => within(name, schema, value),
                    None => Some(format!("`{name}` is not described")),
                }
            })
        }
        _ => None,
    }
}

/// Types with custom serializers have handwritten schemas, which only this test checks against the wire format.
#[test]
fn the_schemas_describe_the_protocols_golden_vectors() {
    let api: Value = serde_json::from_str(OPENAPI).unwrap();
    let schemas = &api["components"]["schemas"];
    let operation = |name: &str| {
        let mut lists = ["UserRequest", "ConnectionRequest"].into_iter();
        lists.find_map(|list| schemas[list]["properties"].get(name))
    };
    let mut requested = std::collections::BTreeSet::new();
    for file in
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/protocol/tests/golden")).unwrap()
    {
        let path = file.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        let json = text.lines().find_map(|line| line.strip_prefix("json ")).unwrap();
        let mut envelope: Value = serde_json::from_str(json).unwrap();
        envelope.as_object_mut().unwrap().remove("id");
        let (key, fields) = envelope.as_object().unwrap().iter().next().unwrap();
        let (schema, value) = match name.split_once('_').unwrap_or((name, "")) {
            ("request", _) => {
                requested.insert(key.clone());
                (operation(key).unwrap(), fields)
            }
            ("reply", "trimmed") => (&schemas["Connected"], fields),
            ("reply", name) => {
                // The operation's name may be followed by a word for the variant.
                let named = operation(name).or_else(|| operation(name.rsplit_once('_')?.0));
                (&named.unwrap()["x-answer"], fields)
            }
            ("push", _) => (&schemas["Push"], &envelope),
            _ => (&schemas["Error"], &envelope),
        };
        // A node ignores other fields of a request, but a golden vector has none.
        let mut schema = schema.clone();
        schema.as_object_mut().unwrap().remove("additionalProperties");
        assert_eq!(find_mismatch(&api, &schema, value), None, "{name}");
    }
    let all = roost_protocol::RequestKind::ALL.iter().map(|kind| kind.as_str().to_owned());
    assert_eq!(requested, all.collect());
}
