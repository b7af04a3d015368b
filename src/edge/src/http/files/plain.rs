//! An upload in one request: the body is the file, or a form that has it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::Json;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use futures_util::stream::{StreamExt as _, TryStreamExt as _};
use multer::{Field, Multipart};
use roost_api::files::{FILES_PATH, NewFile, Uploaded};
use roost_config::auth::Scope;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_service::Authenticated;
use roost_service::errors::error;
use tokio::time::timeout;

use super::{bytes_of, content_length, ended_early};
use crate::Context;
use crate::http::ApiError;
use crate::http::audit::Audit;
use crate::http::input::{By, Params};
use crate::http::route::{Route, Shape, binary, post};
use crate::limits::MAX_REQUEST_BODY_BYTES;

pub(super) fn routes() -> Vec<Route> {
    vec![
        post(FILES_PATH, "uploadFile", upload)
            .scope(Scope::Send)
            .audit(Audit::Never)
            .summary("Upload a file in one request")
            .details("The body is the file. With `multipart/form-data`, the file is the first field that has a file name, and \
                 `size` is required. If the request fails, nothing of the file stays; `/v1/uploads` can resume instead.")
            .ok(201, "A majority of the nodes has stored the file")
            .errors(&[404, 409, 413, 429])
            .with(|shape: &mut Shape| shape.raw_body = Some(("application/octet-stream", binary()))),
    ]
}

async fn upload(
    State(context): State<Arc<Context>>,
    By(by): By<Authenticated>,
    Params(mut params): Params<NewFile>,
    request: Request,
) -> Result<(StatusCode, Json<Uploaded>), ApiError> {
    let (head, body) = request.into_parts();
    let content_type =
        head.headers.get(CONTENT_TYPE).map(|value| String::from_utf8_lossy(value.as_bytes()));
    let boundary = content_type.as_deref().and_then(|text| multer::parse_boundary(text).ok());
    let body = if let Some(boundary) = boundary {
        let size = params.size.ok_or_else(|| {
            ApiError::new(ErrorCode::BadRequest, "a form needs the parameter `size`")
        })?;
        let found =
            timeout(context.options.request_timeout, file_field(body, boundary, size)).await;
        let field = found.map_err(|_| ended_early())??;
        params.name = params.name.or_else(|| field.file_name().map(Into::into));
        params.content_type =
            params.content_type.or_else(|| field.content_type().map(|it| it.as_ref().into()));
        field.map_err(|_| malformed()).boxed()
    } else {
        let length = content_length(&head.headers);
        if params.size.zip(length).is_some_and(|(size, length)| size != length) {
            return Err(ApiError::new(ErrorCode::BadRequest, "`size` differs from Content-Length"));
        }
        params.size = params.size.or(length);
        params.content_type = params.content_type.or(content_type.map(Into::into));
        bytes_of(body)
    };
    let file = context.service.upload_file(&by, params, body).await?;
    Ok((StatusCode::CREATED, Json(file.into())))
}

fn malformed() -> ErrorBody {
    let why = format!(
        "the form is malformed, or has more than {MAX_REQUEST_BODY_BYTES} bytes besides the file"
    );
    error(ErrorCode::BadRequest, why)
}

/// The first field of a form that has a file name.
async fn file_field(body: Body, boundary: String, size: u64) -> Result<Field<'static>, ErrorBody> {
    // The parser keeps a field's headers in memory, however long they are.
    let allowed = Arc::new(AtomicU64::new(MAX_REQUEST_BODY_BYTES as u64));
    let (limit, mut read) = (Arc::clone(&allowed), 0);
    let chunks = bytes_of(body).map(move |chunk| {
        read += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
        chunk
            .ok()
            .filter(|_| read <= limit.load(Ordering::Relaxed))
            .ok_or("the form cannot be read")
    });
    let mut form = Multipart::new(chunks, boundary);
    while let Some(field) = form.next_field().await.map_err(|_| malformed())? {
        if field.file_name().is_some() {
            allowed.store(size.saturating_add(MAX_REQUEST_BODY_BYTES as u64), Ordering::Relaxed);
            return Ok(field);
        }
    }
    Err(error(ErrorCode::BadRequest, "the form has no field with a file name"))
}
