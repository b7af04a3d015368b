//! The OpenAPI description, generated from the [routes](super::route) and their types.

mod schemas;

use roost_api::ErrorResponse;
use roost_config::auth::Rights;
use roost_protocol::schema::{self, Found, Id, Schema, Seq};
use utoipa::openapi::path::{
    HttpMethod, Operation, OperationBuilder, Parameter, ParameterBuilder, ParameterIn,
};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::tag::TagBuilder;
use utoipa::openapi::{
    Components, Content, HeaderBuilder, Info, License, OpenApi, Paths, Ref, Required,
    ResponseBuilder, Server,
};
use utoipa::{PartialSchema as _, ToSchema as _};

use super::route::{Route, Scoped, Shape, Success};

const JSON: &str = "application/json";

const OVERVIEW: &str = "Any node takes any request, and forwards what must reach the leader. Reads reflect every \
    operation that completed before them, unless `local` is set. Errors are JSON with a `code`; `retry` says whether the \
    same request may succeed later. Unknown fields and parameters, such as misspelt ones, are ignored, and the response \
    names them in `warnings`. Long lists are compressed for `Accept-Encoding: gzip`. \
    Clients use the protocol on `/v1/ws` or QUIC instead.";

const TAGS: [(&str, &str); 16] = [
    ("node", "Health and description of this node"),
    ("clients", "The client protocol"),
    ("tokens", "Tokens"),
    ("pages", "Browsers: links that sign in"),
    ("sign-in", "People: providers, invitations, own devices"),
    ("conversations", "Conversations, members, messages"),
    ("users", "Queues and devices"),
    ("files", "Uploads and downloads"),
    ("search", "Searching messages, and each node's index"),
    ("reports", "What users have reported"),
    ("imports", "Importing and exporting history"),
    ("events", "The event feed, webhooks and the message filter"),
    ("push", "Senders of push notifications"),
    ("wechat", "Bridges to WeChat official accounts"),
    ("sites", "Sites and their hub"),
    ("cluster", "Nodes and positions"),
];

/// The error responses: status, name and meaning.
const ERRORS: [(u16, &str, &str); 13] = [
    (
        400,
        "BadRequest",
        "The request is invalid, or conflicts with the current state (`bad_request`)",
    ),
    (401, "Unauthorized", "The token is missing, invalid or expired (`unauthorized`)"),
    (403, "Forbidden", "The token or the user may not do this (`forbidden`, `not_a_member`)"),
    (404, "NotFound", "The object does not exist (`not_found`)"),
    (
        409,
        "Conflict",
        "The `client_id` was used for another request (`client_id_reused`), or an upload is at another offset",
    ),
    (
        412,
        "Changed",
        "The setting has changed since the read that gave the `If-Match` value, or `Tus-Resumable` is not 1.0.0; nothing was done",
    ),
    (413, "TooLarge", "A limit would be exceeded (`too_large`)"),
    (415, "UnsupportedType", "The body has the wrong `Content-Type` (`bad_request`)"),
    (416, "BadRange", "The range begins after the end of the file (`bad_request`)"),
    (426, "UpgradeRequired", "This is not a WebSocket handshake (`bad_request`)"),
    (
        429,
        "RateLimited",
        "Too many transfers, or writes to many queues, are in progress for this user, or for no user; nothing was done. Retry after \
         `retry_after_ms`",
    ),
    (
        503,
        "Unavailable",
        "This node cannot do it now; nothing was done, and another node may (`not_available`, `overloaded`)",
    ),
    (
        504,
        "DeadlineExceeded",
        "The request timed out; the outcome is unknown (`deadline_exceeded`)",
    ),
];

/// The name and description of the security scheme for some rights.
fn scheme(rights: Rights) -> (&'static str, &'static str) {
    match rights {
        Rights::Admin => (
            "adminToken",
            "An administrator's token, with the claim `admin: true`: `roost token NAME --admin`.",
        ),
        Rights::Backend => (
            "backendToken",
            "A backend's token, with the claim `backend: true`: `roost token NAME --backend`. An administrator's works too. \
             A token with the claim `roost_scopes` needs the scope that the operation names.",
        ),
        Rights::User => {
            ("userToken", "A user's token, as clients have. Every other token works too.")
        }
    }
}

/// The description of these routes, as JSON.
pub(super) fn generate(routes: &[Route]) -> String {
    let mut found = schema::components();
    let mut paths = Paths::new();
    for route in routes {
        let method = match route.method.as_str() {
            "GET" => HttpMethod::Get,
            "HEAD" => HttpMethod::Head,
            "POST" => HttpMethod::Post,
            "PUT" => HttpMethod::Put,
            "PATCH" => HttpMethod::Patch,
            _ => HttpMethod::Delete,
        };
        paths.add_path_operation(route.path, vec![method], operation(route, &mut found));
    }
    let mut components = Components::new();
    let error = Ref::from_schema_name(schema::add::<ErrorResponse>(&mut found));
    for (_, name, meaning) in ERRORS {
        let content = Content::new(Some(error.clone()));
        let response = ResponseBuilder::new().description(meaning).content(JSON, content);
        components.responses.insert(name.to_owned(), response.into());
    }
    for (name, text) in [Rights::Admin, Rights::Backend, Rights::User].map(scheme) {
        let bearer = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).bearer_format("JWT");
        components.add_security_scheme(
            name,
            SecurityScheme::Http(bearer.description(Some(text)).build()),
        );
    }
    components.schemas = schemas::finish(found, &mut paths);

    let mut license = License::new(env!("CARGO_PKG_LICENSE"));
    license.identifier = Some(license.name.clone());
    let mut info = Info::new("Roost", "1");
    // utoipa has no field for it.
    info.extensions = Some(
        [("summary", "For the application's backend and for operators.")].into_iter().collect(),
    );
    info.description = Some(OVERVIEW.to_owned());
    info.license = Some(license);
    let mut api = OpenApi::new(info, paths);
    api.servers = Some(vec![Server::new("/")]);
    api.tags = Some(
        TAGS.map(|(name, text)| TagBuilder::new().name(name).description(Some(text)).build())
            .into(),
    );
    api.components = Some(components);
    api.to_pretty_json().expect("a description has only text keys") + "\n"
}

/// A route's long description, with its scope.
fn details(route: &Route) -> Option<String> {
    let scope = match route.scoped {
        Scoped::Never => return route.details.map(str::to_owned),
        Scoped::With(scope) | Scoped::Filtered(scope) => format!("Scope: `{scope}`."),
        Scoped::ByOperation => "Scope: that of the operation.".to_owned(),
    };
    Some(route.details.map_or_else(|| scope.clone(), |details| format!("{details} {scope}")))
}

fn operation(route: &Route, found: &mut Found) -> Operation {
    let mut shape = Shape { parameters: path_parameters(route.path), ..Shape::default() };
    for describe in &route.shape {
        describe(&mut shape);
    }
    let mut operation = OperationBuilder::new()
        .operation_id(Some(route.id))
        .tag(route.tag)
        .summary(Some(route.summary))
        .description(details(route))
        .securities(Some(
            route.access.map(|rights| SecurityRequirement::new(scheme(rights).0, [""; 0])),
        ));
    for &Success { status, description, body } in &route.successes {
        let content = match body {
            Some(body) => vec![(JSON, body(&mut shape))],
            None => shape.content.clone(),
        };
        let mut response = ResponseBuilder::new().description(description);
        for (media_type, schema) in content {
            response = response.content(media_type, Content::new(Some(schema)));
        }
        for &(name, text) in &shape.response_headers {
            response = response.header(name, HeaderBuilder::new().description(Some(text)).build());
        }
        operation = operation.response(status.to_string(), response);
    }
    shape.errors.extend(route.errors.iter().chain(&[503]));
    if route.access.is_some() {
        shape.errors.extend([401, 403, 504]);
    }
    if route.access == Some(Rights::User) {
        shape.errors.extend([429]);
    }
    for status in shape.errors {
        let (_, name, _) =
            ERRORS.iter().find(|error| error.0 == status).expect("a status of `ERRORS`");
        operation = operation.response(status.to_string(), Ref::from_response_name(*name));
    }
    found.append(&mut shape.schemas);
    let body =
        shape.body.map(|schema| (JSON, schema)).or(shape.raw_body).map(|(media_type, schema)| {
            let body = RequestBodyBuilder::new().required(Some(Required::True));
            body.content(media_type, Content::new(Some(schema))).build()
        });
    let parameters = Some(shape.parameters).filter(|all| !all.is_empty());
    operation.parameters(parameters).request_body(body).build()
}

/// The parameters of a path's template. Each is a member of the collection before it.
fn path_parameters(path: &str) -> Vec<Parameter> {
    let id = || Schema::from(Ref::from_schema_name(Id::name()));
    let collections = path.split('/').zip(path.split('/').skip(1));
    let parameters = collections.filter_map(|(collection, part)| {
        let name = part.strip_prefix('{')?.strip_suffix('}')?;
        let (description, schema) = match collection {
            "conversations" | "imports" => ("The conversation", id()),
            "users" | "members" | "banned" | "invitations" | "bindings" => ("The user", id()),
            "devices" => ("The device", id()),
            "webhooks" | "incoming-webhooks" => ("The webhook", id()),
            "hooks" => ("The secret end of an incoming webhook's URL", String::schema()),
            "messages" => ("The message's sequence in the conversation", Seq::schema()),
            "reports" => ("The report's number", Seq::schema()),
            "nodes" => ("The node's ID", Seq::schema()),
            "files" | "uploads" => ("The file's ID", String::schema()),
            "parts" => ("The part's name", String::schema()),
            "holds" | "transfers" => ("A random 32-bit number", u32::schema()),
            "push" => ("The sender's name", String::schema()),
            "wechat" => ("The bridge's name", String::schema()),
            "sites" | "site-links" => ("The site's name", String::schema()),
            "followers" => ("The follower's OpenID", String::schema()),
            "names" => ("The `sub` of the tokens", id()),
            "token-keys" => ("The key's ID", String::schema()),
            "presets" => ("The preset's name: `public`", String::schema()),
            _ => panic!("{path}: the members of `{collection}` are not described"),
        };
        let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Path);
        Some(
            parameter
                .required(Required::True)
                .description(Some(description))
                .schema(Some(schema))
                .build(),
        )
    });
    parameters.collect()
}
