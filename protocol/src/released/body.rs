//! The released `Body`, which also carries the fields that the released message types lack.

use std::sync::Arc;

use bytes::Bytes;

use crate::current::{Attachment, FileRef};

/// A sent message's thread and streaming state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// For a thread reply, the root message.
    pub thread: Option<u64>,
    /// For a thread root, the number of replies.
    pub reply_count: u64,
    /// The newest reply in that thread, even if removed; 0 for none.
    pub last_reply: u64,
    /// Whether its text is still arriving.
    pub streaming: bool,
    /// Whether its text stopped arriving before it was complete.
    pub interrupted: bool,
    /// Whether it counts as unread and causes a notification, although it is a system message.
    pub notify: bool,
}

/// A message's body, with its files and its [`Status`]. `Debug` shows its length only, so that no log shows a body.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Body {
    bytes: Bytes,
    extension: Option<Arc<Extension>>,
}

impl Body {
    /// The bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The bytes, without copying them.
    pub fn into_bytes(self) -> Bytes {
        self.bytes
    }

    /// The text, if the bytes are UTF-8.
    pub fn text(&self) -> Option<&str> {
        std::str::from_utf8(&self.bytes).ok()
    }

    /// Length in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether there are no bytes.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Attaches files to an outgoing message. An edit does not change a message's files.
    #[must_use]
    pub fn with_files(self, files: Vec<FileRef>) -> Self {
        self.with_options(|options| options.files = files)
    }

    /// Makes an outgoing message a reply in the thread with this root.
    #[must_use]
    pub fn in_thread(self, thread: Option<u64>) -> Self {
        self.with_options(|options| options.thread = thread)
    }

    /// Marks an outgoing message as streaming: its text follows by `append`.
    #[must_use]
    pub fn streaming(self, streaming: bool) -> Self {
        self.with_options(|options| options.streaming = streaming)
    }

    fn with_options(self, change: impl FnOnce(&mut SendOptions)) -> Self {
        let mut options = self.send_options().cloned().unwrap_or_default();
        change(&mut options);
        let extension =
            (options != SendOptions::default()).then(|| Arc::new(Extension::SendOptions(options)));
        Self { extension, ..self }
    }

    fn send_options(&self) -> Option<&SendOptions> {
        if let Some(Extension::SendOptions(options)) = self.extension.as_deref() {
            Some(options)
        } else {
            None
        }
    }

    /// Whether a message to send asks for files, a thread or streaming.
    pub fn wants_more(&self) -> bool {
        self.send_options().is_some()
    }

    /// The files that a message to send asks for.
    pub fn wanted_files(&self) -> &[FileRef] {
        self.send_options().map_or(&[], |options| &options.files)
    }

    /// The thread that a message to send is for.
    pub fn wanted_thread(&self) -> Option<u64> {
        self.send_options()?.thread
    }

    /// Whether a message to send is to be streaming.
    pub fn wants_streaming(&self) -> bool {
        self.send_options().is_some_and(|options| options.streaming)
    }

    /// Sets a sent message's files and status.
    #[must_use]
    pub fn sent_with(self, files: Vec<Attachment>, status: Status) -> Self {
        let is_plain = files.is_empty() && status == Status::default();
        Self { extension: (!is_plain).then(|| Arc::new(Extension::Sent(files, status))), ..self }
    }

    /// The files of a message that was sent.
    pub fn attachments(&self) -> &[Attachment] {
        if let Some(Extension::Sent(files, _)) = self.extension.as_deref() { files } else { &[] }
    }

    /// The status of a message that was sent.
    pub(crate) fn status(&self) -> Option<&Status> {
        if let Some(Extension::Sent(_, status)) = self.extension.as_deref() {
            Some(status)
        } else {
            None
        }
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, extension: None }
    }
}

impl From<Vec<u8>> for Body {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl From<String> for Body {
    fn from(text: String) -> Self {
        Bytes::from(text).into()
    }
}

impl From<&str> for Body {
    fn from(text: &str) -> Self {
        Bytes::copy_from_slice(text.as_bytes()).into()
    }
}

impl std::fmt::Debug for Body {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Body({} bytes)", self.bytes.len())
    }
}

/// Fields that the released message types lack.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Extension {
    SendOptions(SendOptions),
    Sent(Vec<Attachment>, Status),
}

/// The options of an outgoing message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct SendOptions {
    files: Vec<FileRef>,
    thread: Option<u64>,
    streaming: bool,
}
