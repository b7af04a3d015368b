//! Authorization and limits for uploaded files. The [cluster](roost_cluster::FileWriter) stores their contents.
//!
//! [`upload`] receives files, [`download`] serves them, [`urls`] signs URLs that need no token, and [`slots`] limits
//! concurrent transfers. [`manage`] lists and deletes files, and [`store`] moves them to a bucket.

mod download;
mod manage;
mod slots;
mod buffers;
pub mod store;
mod upload;
mod urls;

use roost_cluster::{FileError, SubmitError};
use roost_config::auth::Rights;
use roost_protocol::{self as protocol, CompactString, ErrorBody, ErrorCode};
use roost_storage::files::{Attachment, FileId, FileRef, Files, Holder};
use roost_storage::model::UserId;

use crate::Authenticated;
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, field, submit_error};

pub use self::download::Download;
pub(crate) use self::slots::{MAX_PART_READS, Slots};
pub use self::upload::{UploadError, UploadState};
pub use self::urls::about_key as url_key_setting;

/// How long a reader should wait while the bucket is down, in milliseconds.
const BUCKET_RETRY_MS: u64 = 5_000;

fn no_file() -> ErrorBody {
    error(ErrorCode::NotFound, "file not found")
}

/// The cause is for operators, who find it in the status.
fn bucket_unavailable() -> ErrorBody {
    error(ErrorCode::NotAvailable, "this file is in object storage, which cannot be reached now")
        .after_ms(BUCKET_RETRY_MS)
}

/// The ID in a field of a request.
fn file_id(name: &str, text: &str) -> Result<FileId, ErrorBody> {
    text.parse().map_err(|why| bad_request(format!("`{name}`: {why}")))
}

/// The user as whom a caller acts; `None` for a backend that names none.
fn acting_user(by: &Authenticated, named: Option<&str>) -> Result<Option<UserId>, ErrorBody> {
    match named {
        Some(name) if by.rights >= Rights::Backend => field("user", user_id(name)).map(Some),
        Some(name) if name != by.user.as_str() => {
            Err(error(ErrorCode::Forbidden, "`user`: only a backend acts as another user"))
        }
        _ => Ok((by.rights < Rights::Backend).then(|| by.user.clone())),
    }
}

pub(crate) fn file_error(why: &FileError) -> ErrorBody {
    match why {
        FileError::Submit(why @ SubmitError::NoDiskSpace(node)) => {
            let message = format!("node {node} has too little disk space for this file");
            ErrorBody { message, ..submit_error(why) }
        }
        FileError::Submit(why) => submit_error(why),
        FileError::Bucket(_) => bucket_unavailable(),
        FileError::Lost(_) => error(ErrorCode::Internal, why.to_string()),
        FileError::TooLong => bad_request("the body is longer than the declared length"),
        _ => error(ErrorCode::NotAvailable, why.to_string()),
    }
}

/// Converts the file references of a `send` to the store's type.
pub(crate) fn parse_refs(files: &[protocol::FileRef]) -> Result<Files, ErrorBody> {
    let read = |file: &protocol::FileRef| {
        let from = match (&file.conversation, file.seq) {
            (Some(id), Some(seq)) => {
                Some(Holder::Message(field("files", conversation_id(id))?, seq))
            }
            (None, None) => None,
            _ => {
                return Err(bad_request(
                    "`files`: a forwarded file needs both `conversation` and `seq`",
                ));
            }
        };
        Ok(FileRef { id: file_id("files", &file.id)?, from })
    };
    crate::limits::check_count(
        "files",
        files.len(),
        roost_protocol::limits::MAX_FILES_PER_MESSAGE,
    )?;
    let requested = files.iter().map(read).collect::<Result<Vec<_>, _>>()?;
    Ok(if requested.is_empty() { Files::None } else { Files::Asked(requested) })
}

/// A file, for clients.
pub(crate) fn attachment_out(file: &Attachment) -> protocol::Attachment {
    let mut out = protocol::Attachment::default();
    out.id = CompactString::from(file.id.to_string());
    (out.name, out.content_type) = (file.name.clone(), file.content_type.clone());
    (out.width, out.height) = file.dimensions.unzip();
    (out.size, out.duration_ms, out.thumbnail) =
        (file.size, file.duration_ms, file.thumbnail.is_some());
    out
}
