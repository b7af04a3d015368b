//! Builds the JSON payload for the moderation filter, with everything in a write that other users will see.

use roost_api::filter::FilterKind as Kind;
use roost_protocol::{Attachment, ErrorBody, FileRef};
use roost_storage::files::Files;
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, UserId};
use serde_json::{Value, json};

use crate::Service;
use crate::files::attachment_out;
use crate::messages::body_field;

/// A write that may show something to other users.
pub(crate) trait Content: Sync {
    /// Whether this write has content that others will see.
    fn is_visible(&self) -> bool;

    /// This write's fields of the payload, as a JSON object. Nulls are omitted.
    fn filter_payload(&self) -> Value;

    fn files(&self) -> &[FileRef] {
        &[]
    }

    /// The files of a site's write, which only the write itself describes.
    fn announced_files(&self) -> &[Attachment] {
        &[]
    }
}

/// The files that a write attaches, as far as they exist. They may have been uploaded at another node a moment ago.
pub(super) async fn files_of(
    service: &Service,
    content: &dyn Content,
) -> Result<Vec<Attachment>, ErrorBody> {
    let Files::Asked(files) = crate::files::parse_refs(content.files())? else {
        return Ok(content.announced_files().to_vec());
    };
    service.read_barrier().await?;

    let records =
        service.reads.view(move |view| files.iter().map(|file| view.file(file.id)).collect());
    let records: Vec<_> = records.await?;
    Ok(records.iter().flatten().map(|record| attachment_out(&record.upload.file)).collect())
}

/// The payload for content of this kind with these attachments.
pub(super) fn filter_payload(
    kind: Kind,
    sender: &UserId,
    content: &dyn Content,
    files: &[Attachment],
) -> Value {
    let mut payload = content.filter_payload();
    payload["sender"] = json!((!sender.is_feed()).then_some(sender));
    payload["files"] = json!((!files.is_empty()).then_some(files));
    payload["kind"] = json!(kind);
    if let Some(fields) = payload.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    payload
}

/// The payload for a streaming message's text: including its next piece, or as its final text.
pub(super) fn streaming_payload(
    conversation: &ConversationId,
    message: &Message,
    text: &[u8],
    is_streaming: bool,
) -> Value {
    let (field, body) = body_field(text);
    let mut payload = json!({
        "kind": Kind::Edit, "sender": message.sender, "client_id": message.client_id,
        "conversation": conversation, "seq": message.seq, field: body,
    });
    if is_streaming {
        payload["streaming"] = true.into();
    }
    payload
}
