//! A route: its method, path and handler, stated once for both the router and the description.
//!
//! The handler's signature says the rest. [`By`](super::input::By) gives the rights that the route needs,
//! [`Params`](super::input::Params) its query, [`JsonBody`](super::input::JsonBody) its request body, and the return
//! type its response: each implements [`Describe`].

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::handler::Handler;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on};
use futures_util::future::BoxFuture;
use roost_config::auth::{Rights, Scope};
use roost_protocol::schema::{self, Found, Schema};
use utoipa::openapi::Ref;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, SchemaFormat, Type};
use utoipa::{PartialSchema as _, ToSchema};

use super::ApiError;
use super::audit::Audit;
use super::input::Path;
use crate::Context;

/// A route's request and response schemas.
#[derive(Default)]
pub(crate) struct Shape {
    /// Query parameters and headers.
    pub(crate) parameters: Vec<Parameter>,
    /// The JSON request body.
    pub(crate) body: Option<Schema>,
    /// A request body that is not JSON, with its media type.
    pub(crate) raw_body: Option<(&'static str, Schema)>,
    /// The body of a successful response, by media type.
    pub(crate) content: Vec<(&'static str, Schema)>,
    /// The headers of a successful response: name and description.
    pub(crate) response_headers: Vec<(&'static str, &'static str)>,
    /// Error statuses.
    pub(crate) errors: BTreeSet<u16>,
    /// The schemas that these refer to.
    pub(crate) schemas: Found,
}

impl Shape {
    /// A reference to a type's schema.
    pub(crate) fn refer<T: ToSchema>(&mut self) -> Schema {
        Ref::from_schema_name(schema::add::<T>(&mut self.schemas)).into()
    }

    /// Adds a successful response's body that is text.
    pub(crate) fn text(&mut self, media_type: &'static str) {
        self.content.push((media_type, String::schema()));
    }

    /// Adds an optional request header.
    pub(crate) fn header(&mut self, name: &str, description: &str) {
        let header = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Header);
        self.parameters
            .push(header.description(Some(description)).schema(Some(String::schema())).build());
    }
}

/// The schema of any bytes.
pub(crate) fn binary() -> Schema {
    let format = Some(SchemaFormat::KnownFormat(KnownFormat::Binary));
    ObjectBuilder::new().schema_type(Type::String).format(format).into()
}

/// An argument or the result of a handler, as the description shows it.
pub(crate) trait Describe {
    /// The rights that it demands of the caller.
    const RIGHTS: Option<Rights> = None;
    /// Whether its body may be a stream, which only the guard of a route with a token ends.
    const MAY_STREAM: bool = false;

    fn describe(_: &mut Shape) {}
}

impl Describe for State<Arc<Context>> {}
impl Describe for HeaderMap {}
impl Describe for Request {}
impl Describe for super::Public {}

impl Describe for Response {
    const MAY_STREAM: bool = true;
}

/// The path's template names its parameters.
impl<T> Describe for Path<T> {
    fn describe(shape: &mut Shape) {
        shape.errors.insert(400);
    }
}

impl<T: ToSchema> Describe for Json<T> {
    fn describe(shape: &mut Shape) {
        let schema = shape.refer::<T>();
        shape.content.push(("application/json", schema));
    }
}

impl<T: Describe> Describe for (StatusCode, T) {
    const MAY_STREAM: bool = T::MAY_STREAM;

    fn describe(shape: &mut Shape) {
        T::describe(shape);
    }
}

impl<T: Describe> Describe for Result<T, ApiError> {
    const MAY_STREAM: bool = T::MAY_STREAM;

    fn describe(shape: &mut Shape) {
        T::describe(shape);
    }
}

/// A handler whose arguments and result are all described.
pub(crate) trait Signature<Arguments> {
    fn rights() -> Option<Rights>;
    fn describe(shape: &mut Shape);
}

macro_rules! signatures {
    ($(($($argument:ident)*))*) => {$(
        impl<H, R, $($argument: Describe),*> Signature<($($argument,)*)> for H
        where
            H: FnOnce($($argument),*) -> R,
            R: Future<Output: Describe>,
        {
            fn rights() -> Option<Rights> {
                const {
                    let has_lease = $($argument::RIGHTS.is_some() ||)* false;
                    assert!(has_lease || !R::Output::MAY_STREAM, "without a token, respond with `Public`");
                }
                None$(.max($argument::RIGHTS))*
            }

            fn describe(shape: &mut Shape) {
                $($argument::describe(shape);)*
                R::Output::describe(shape);
            }
        }
    )*};
}

signatures! { () (A) (A B) (A B C) (A B C D) (A B C D E) (A B C D E F) }

/// A type-erased handler. Boxing avoids compiling axum's wrappers for each handler.
type BoxedHandler =
    Arc<dyn Fn(Request, Arc<Context>) -> BoxFuture<'static, Response> + Send + Sync>;

/// A successful response.
pub(super) struct Success {
    pub(super) status: u16,
    pub(super) description: &'static str,
    /// Its JSON body, if the handler's return type does not say it.
    pub(super) body: Option<fn(&mut Shape) -> Schema>,
}

/// Which tokens with scopes may use a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scoped {
    Never,
    /// Those with this scope. A token for one conversation needs that in the path.
    With(Scope),
    /// Those with this scope. The service checks the conversation that the query or the body names.
    Filtered(Scope),
    /// The service decides by the operation in the body.
    ByOperation,
}

/// One operation of the API.
pub(crate) struct Route {
    pub(super) method: Method,
    pub(super) path: &'static str,
    /// The `operationId`.
    pub(super) id: &'static str,
    /// What the caller's token must allow; `None` needs no token.
    pub(super) access: Option<Rights>,
    pub(super) scoped: Scoped,
    pub(super) tag: &'static str,
    pub(super) summary: &'static str,
    pub(super) details: Option<&'static str>,
    pub(super) successes: Vec<Success>,
    pub(super) errors: &'static [u16],
    pub(super) shape: Vec<fn(&mut Shape)>,
    /// Whether it first waits until this node shows the writes that it has acknowledged.
    pub(super) is_read: bool,
    pub(super) is_compressed: bool,
    pub(super) audit: Audit,
    answer: BoxedHandler,
}

macro_rules! methods {
    ($($name:ident: $method:ident),*) => {$(
        /// A route with this path and `operationId`.
        pub(crate) fn $name<H, T, A>(path: impl Into<&'static str>, id: &'static str, handler: H) -> Route
        where
            H: Handler<T, Arc<Context>> + Signature<A>,
            T: 'static,
        {
            Route::new(Method::$method, path.into(), id, H::rights(), boxed(handler)).with(H::describe)
        }
    )*};
}

methods! { get: GET, head: HEAD, post: POST, put: PUT, patch: PATCH, delete: DELETE }

fn boxed<H: Handler<T, Arc<Context>>, T: 'static>(handler: H) -> BoxedHandler {
    Arc::new(move |request, context| Box::pin(handler.clone().call(request, context)))
}

/// Routes with one tag.
pub(crate) fn group(tag: &'static str, routes: Vec<Route>) -> Vec<Route> {
    routes.into_iter().map(|route| Route { tag, ..route }).collect()
}

impl Route {
    fn new(
        method: Method,
        path: &'static str,
        id: &'static str,
        access: Option<Rights>,
        answer: BoxedHandler,
    ) -> Self {
        Self {
            is_read: method.is_safe(),
            is_compressed: false,
            audit: if method.is_safe() { Audit::Never } else { Audit::Always },
            method,
            path,
            id,
            access,
            scoped: Scoped::Never,
            tag: "",
            summary: "",
            details: None,
            successes: Vec::new(),
            errors: &[],
            shape: Vec::new(),
            answer,
        }
    }

    /// Marks a read that has a request body.
    pub(crate) fn read(self) -> Self {
        Self { is_read: true, ..self }
    }

    /// Skips the read-your-writes wait, for routes that must respond however far this node lags.
    pub(crate) fn immediate(self) -> Self {
        Self { is_read: false, ..self }
    }

    /// Allows [compression](super::compression) of its responses, which must never hold a secret.
    pub(crate) fn compressed(self) -> Self {
        Self { is_compressed: true, ..self }
    }

    /// Sets which requests the audit log has, where the method's default does not fit.
    pub(crate) fn audit(self, audit: Audit) -> Self {
        Self { audit, ..self }
    }

    /// Admits tokens that are limited to this scope. A route that names none refuses all limited tokens.
    pub(crate) fn scope(self, scope: Scope) -> Self {
        Self { scoped: Scoped::With(scope), ..self }
    }

    /// Like [`Self::scope`], where the service calls `check_conversation` for a conversation that is not in the path.
    pub(crate) fn filtered_scope(self, scope: Scope) -> Self {
        Self { scoped: Scoped::Filtered(scope), ..self }
    }

    /// Leaves the scope to the service's table of operations.
    pub(crate) fn scope_of_operation(self) -> Self {
        Self { scoped: Scoped::ByOperation, ..self }
    }

    /// Sets the one-line summary.
    pub(crate) fn summary(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    /// Sets the operation's long description.
    pub(crate) fn details(self, details: &'static str) -> Self {
        Self { details: Some(details), ..self }
    }

    /// A successful status, with the body that the handler's return type gives.
    pub(crate) fn ok(mut self, status: u16, description: &'static str) -> Self {
        self.successes.push(Success { status, description, body: None });
        self
    }

    /// A successful status with a JSON body of its own, for a handler that returns a plain `Response`.
    pub(crate) fn ok_with<T: ToSchema>(mut self, status: u16, description: &'static str) -> Self {
        self.successes.push(Success { status, description, body: Some(Shape::refer::<T>) });
        self
    }

    /// Error statuses besides the common ones: 503 for all routes; 401, 403 and 504 with a token; 400 with any input; and
    /// 413 with a body.
    pub(crate) fn errors(self, errors: &'static [u16]) -> Self {
        Self { errors, ..self }
    }

    /// Adds what the handler's types do not say, such as a header or a response that is not JSON.
    pub(crate) fn with(mut self, describe: fn(&mut Shape)) -> Self {
        self.shape.push(describe);
        self
    }

    pub(super) fn into_handler(self) -> MethodRouter<Arc<Context>> {
        let Self { answer, is_read, .. } = self;
        let filter = MethodFilter::try_from(self.method).expect("a method that axum routes");
        on(filter, move |State(context): State<Arc<Context>>, request| async move {
            if is_read {
                context.await_own_writes().await?;
            }
            Ok::<_, ApiError>(answer(request, context).await)
        })
    }
}
