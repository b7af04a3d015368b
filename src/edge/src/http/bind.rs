//! Binds a route directly to a method of the service.

use axum::Json;
use axum::http::StatusCode;

/// A handler that calls an async method of `Service`: `bind!(edit_message(&by, &path, path, body))`.
///
/// Each argument says where its value comes from. The method's signature gives the types, and so the route's rights and its
/// description.
///
/// | argument | value |
/// | --- | --- |
/// | `&by`, always first | the proof of the caller's rights |
/// | `&path`, `path` | the path's next parameter, as `&str` or as the method's type |
/// | `query` | the query parameters |
/// | `&if_match` | the `If-Match` header |
/// | `body` | the JSON body |
/// | `Some(body)` | the JSON body, for a method that takes `None` from another route |
/// | anything else | that expression |
///
/// The result is sent as JSON with status 200, unless a function such as [`created`] follows the call and wraps it.
macro_rules! bind {
    ($feature:ident.$method:ident(&by $($rest:tt)*) $(, $respond:expr)?) => {
        bind!([features $feature] $method(&by $($rest)*) $(, $respond)?)
    };
    ($([$($field:ident)*])? $method:ident(&by $($rest:tt)*)) => {
        bind!($([$($field)*])? $method(&by $($rest)*), axum::Json)
    };
    ($([$($field:ident)*])? $method:ident(&by $($rest:tt)*), $respond:expr) => {
        bind!(@([$($($field)*)?] $method, $respond) [] [] [] [_: $crate::http::NoBody] $($rest)*)
    };

    // Each step moves one argument into the lists: [arguments] [path parameters] [other extractors] [body extractor].
    (@$call:tt [$($a:tt)*] [$($p:tt)*] $others:tt $body:tt, &path $($rest:tt)*) => {
        bind!(@$call [$($a)*, &value] [$($p)* (value String)] $others $body $($rest)*)
    };
    (@$call:tt [$($a:tt)*] [$($p:tt)*] $others:tt $body:tt, path $($rest:tt)*) => {
        bind!(@$call [$($a)*, value] [$($p)* (value _)] $others $body $($rest)*)
    };
    (@$call:tt [$($a:tt)*] $path:tt [$($o:tt)*] $body:tt, query $($rest:tt)*) => {
        bind!(@$call [$($a)*, value] $path [$($o)* $crate::http::input::Params(value),] $body $($rest)*)
    };
    (@$call:tt [$($a:tt)*] $path:tt [$($o:tt)*] $body:tt, &if_match $($rest:tt)*) => {
        bind!(@$call [$($a)*, &value] $path [$($o)* $crate::http::tags::IfMatch(value),] $body $($rest)*)
    };
    (@$call:tt [$($a:tt)*] $path:tt $others:tt $body:tt, body $($rest:tt)*) => {
        bind!(@$call [$($a)*, value] $path $others [$crate::http::JsonBody(value)] $($rest)*)
    };
    (@$call:tt [$($a:tt)*] $path:tt $others:tt $body:tt, Some(body) $($rest:tt)*) => {
        bind!(@$call [$($a)*, Some(value)] $path $others [$crate::http::JsonBody(value)] $($rest)*)
    };
    (@$call:tt [$($a:tt)*] $path:tt $others:tt $body:tt, $value:expr $(, $($rest:tt)*)?) => {
        bind!(@$call [$($a)*, $value] $path $others $body $(, $($rest)*)?)
    };

    (@([$($field:ident)*] $method:ident, $respond:expr) [$($a:tt)*] [$($(($name:ident $type:ty))+)?] [$($o:tt)*] [$($body:tt)*]) => {
        |axum::extract::State::<std::sync::Arc<$crate::Context>>(context),
         $crate::http::By(by),
         $($crate::http::input::Path::<($($type,)+)>(($($name,)+)),)?
         $($o)*
         $($body)*| async move {
            Ok::<_, $crate::http::ApiError>($respond(context$(.$field)*.$method(&by $($a)*).await?))
        }
    };
}

pub(crate) use bind;

/// JSON with status 201.
pub(super) fn created<T>(body: T) -> (StatusCode, Json<T>) {
    (StatusCode::CREATED, Json(body))
}

/// JSON with status 202.
pub(super) fn accepted<T>(body: T) -> (StatusCode, Json<T>) {
    (StatusCode::ACCEPTED, Json(body))
}
