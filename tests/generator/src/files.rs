//! Generates file commands and tracks their results. The committed parts have no contents.

use std::collections::BTreeMap;

use roost_storage::command::{Actor, Command, Reply, Retired};
use roost_storage::files::{
    Attachment, FILE_OVERHEAD_BYTES, FILES_PER_STEP, FileCommand, FileId, FileRef, Files, Holder,
    LOG_HOLD, MAX_BACKUP_HOLDS, MAX_FILE_NAME_BYTES, MAX_FILES_PER_MESSAGE, MAX_PART_BYTES,
    MAX_PARTS, MAX_PARTS_PER_COMMAND, MAX_UPLOAD_METADATA_BYTES, PICTURE_PREFIX, Part, Upload,
};
use roost_storage::messages::{MAX_CONTENT_TYPE_BYTES, PostRequest};
use roost_storage::model::{ConversationId, UserId};

use crate::values::Size;
use crate::{Generator, Kind};

/// An upload that has started.
#[derive(Debug, Clone)]
struct KnownUpload {
    owner: UserId,
    upload: Upload,
    received: u64,
    /// The message that it was last sent in.
    sent_in: Option<(ConversationId, u64)>,
}

/// The files that are believed to exist.
#[derive(Debug, Default)]
pub(crate) struct KnownFiles(BTreeMap<FileId, KnownUpload>);

impl KnownFiles {
    pub(crate) fn learn(&mut self, command: &Command, reply: &Reply) {
        match (command, reply) {
            (
                Command::Retired(Retired::BeginFile { owner, upload, .. })
                | Command::File(FileCommand::Begin { owner, upload, .. }),
                Reply::File { id, received },
            ) => {
                let (owner, upload) = (owner.clone(), (**upload).clone());
                self.0.entry(*id).or_insert(KnownUpload {
                    owner,
                    upload,
                    received: *received,
                    sent_in: None,
                });
            }
            (Command::AddParts { .. }, Reply::File { id, received }) => {
                self.0.entry(*id).and_modify(|file| file.received = *received);
            }
            (Command::CancelFile { id, .. }, _) => drop(self.0.remove(id)),
            (Command::Retired(Retired::DeleteUser { user, .. }), _) => {
                self.0.retain(|_, file| file.owner != *user || file.sent_in.is_some());
            }
            (
                Command::Post { payload: PostRequest::Message { extras, .. }, .. },
                Reply::Sent { conversation, seq, .. },
            ) => {
                let Files::Asked(files) = &extras.files else { return };
                for file in files {
                    self.0
                        .entry(file.id)
                        .and_modify(|file| file.sent_in = Some((conversation.clone(), *seq)));
                }
            }
            _ => {}
        }
    }

    /// A user's complete files.
    fn complete_of(&self, user: &UserId) -> Vec<FileId> {
        let own =
            self.0.iter().filter(|(_, it)| it.owner == *user && it.received == it.upload.file.size);
        own.map(|(id, _)| *id).collect()
    }
}

impl Generator {
    /// Picks a file ID, usually an existing one.
    pub(crate) fn any_file(&mut self) -> FileId {
        let known = self.rng.any(self.known.files.0.keys()).copied();
        known.filter(|_| !self.invalid_chance(10)).unwrap_or_else(|| self.new_file())
    }

    fn new_file(&mut self) -> FileId {
        FileId((u128::from(self.rng.number()) << 64 | u128::from(self.rng.number())).to_be_bytes())
    }

    /// Picks a file, usually a complete one of this user.
    pub(crate) fn own_file(&mut self, user: &UserId) -> FileId {
        let own = self.rng.any(self.known.files.complete_of(user).into_iter());
        own.filter(|_| !self.invalid_chance(15)).unwrap_or_else(|| self.any_file())
    }

    fn has_files(&self) -> bool {
        self.options.kinds.contains(&Kind::BeginFile) && self.known.state_version >= 9
    }

    /// The files of a message; mostly none.
    pub(crate) fn files(&mut self, sender: &UserId) -> Files {
        if !(self.has_files() && self.rng.chance(45) || self.invalid_chance(1)) {
            return Files::None;
        }
        if self.invalid_chance(2) {
            return Files::Attached(Vec::new());
        }
        let count =
            self.length(2, MAX_FILES_PER_MESSAGE).max(usize::from(!self.invalid_chance(30)));
        let mut own = self.known.files.complete_of(sender);
        let mut asked = Vec::new();
        while asked.len() < count {
            let other = self.any_file();
            let seen = self.known.files.0.get(&other).and_then(|file| file.sent_in.clone());
            let from = seen.map(|(id, seq)| Holder::Message(id, seq));
            let from = match self.rng.below(12) {
                0 => Some(Holder::Profile(self.user())),
                1 => Some(Holder::Conversation(self.group())),
                _ => from,
            };
            let is_forwarded =
                count < MAX_FILES_PER_MESSAGE && from.is_some() && self.rng.chance(40);
            asked.push(match own.is_empty() || is_forwarded {
                true => FileRef { id: other, from },
                false => FileRef { id: own.swap_remove(self.rng.index(own.len())), from: None },
            });
        }
        Files::Asked(asked)
    }

    /// Occasionally picks an uploaded file as a picture.
    pub(crate) fn picture_file(&mut self, user: &UserId) -> Option<String> {
        let is_file = self.has_files() && self.rng.chance(35) || self.invalid_chance(1);
        is_file.then(|| format!("{PICTURE_PREFIX}{}", self.own_file(user)))
    }

    pub(crate) fn begin_file(&mut self) -> Command {
        let (owner, upload, quota) = self.upload();
        Command::Retired(Retired::BeginFile { owner, upload, quota })
    }

    /// An upload, with its owner and the default quota.
    fn upload(&mut self) -> (UserId, Box<Upload>, u64) {
        let owner = self.user();
        // One user has enough files for the longest list.
        let owner = if self.rng.chance(40) { self.active_users[0].clone() } else { owner };
        let part_bytes = match self.size() {
            Size::Empty if self.invalid_chance(30) => 0,
            Size::Empty | Size::Ordinary => self.rng.pick(&[1, 4, 100]),
            Size::Limit => MAX_PART_BYTES,
            Size::OverLimit => MAX_PART_BYTES + 1,
        };
        let max = u64::from(part_bytes) * u64::from(MAX_PARTS);
        // Only real uploads have parts in a running cluster.
        let has_parts = self.options.kinds.contains(&Kind::AddParts) && self.rng.chance(40);
        let size = match self.size() {
            _ if !has_parts => 0,
            Size::Empty | Size::Ordinary => self.rng.below(u64::from(part_bytes) * 12 + 1),
            Size::Limit => max,
            Size::OverLimit => max + 1,
        };
        let file = Attachment {
            id: if self.invalid_chance(4) { self.any_file() } else { self.new_file() },
            name: self.text(MAX_FILE_NAME_BYTES).into(),
            content_type: self.text(MAX_CONTENT_TYPE_BYTES).into(),
            size,
            dimensions: self.maybe(30, |_| (640, u32::MAX)),
            duration_ms: self.maybe(30, |this| this.number(9_000)),
            thumbnail: self.maybe(15, |this| this.own_file(&owner)),
        };
        let client_id = self.maybe(50, Self::client_id);
        let mut upload = Upload { file, part_bytes, is_resumable: self.rng.chance(50), client_id };
        // A retry, which draws another ID.
        let earlier = self.rng.any(
            self.known
                .files
                .0
                .values()
                .filter(|it| it.owner == owner)
                .collect::<Vec<_>>()
                .into_iter(),
        );
        if let Some(earlier) = earlier.cloned().filter(|_| self.rng.chance(10)) {
            upload = Upload {
                file: Attachment { id: upload.file.id, ..earlier.upload.file },
                is_resumable: upload.is_resumable,
                ..earlier.upload
            };
        }
        let quota = if self.invalid_chance(10) {
            self.rng.below(4) * FILE_OVERHEAD_BYTES
        } else {
            u64::MAX
        };
        (owner, Box::new(upload), quota)
    }

    /// Picks a file, usually an incomplete one.
    fn open_file(&mut self) -> FileId {
        let open = self.known.files.0.iter().filter(|(_, it)| it.received < it.upload.file.size);
        let open = self.rng.any(open.map(|(id, _)| *id).collect::<Vec<_>>().into_iter());
        open.filter(|_| !self.invalid_chance(8)).unwrap_or_else(|| self.any_file())
    }

    pub(crate) fn add_parts(&mut self) -> Command {
        let (id, attempt) = (self.open_file(), self.rng.below(2));
        let known = self.known.files.0.get(&id);
        let (full, size, received) =
            known.map_or((4, 8, 0), |it| (it.upload.part_bytes, it.upload.file.size, it.received));
        let offset = if self.invalid_chance(10) { self.position(received) } else { received };
        let first = u32::try_from(offset / u64::from(full)).unwrap_or(u32::MAX)
            ^ u32::from(self.invalid_chance(3));
        let (mut left, mut parts) =
            (size.saturating_sub(u64::from(first) * u64::from(full)), Vec::new());
        let count = self.length(MAX_PARTS_PER_COMMAND, MAX_PARTS_PER_COMMAND);
        while parts.len() < count && (left > 0 || count > MAX_PARTS_PER_COMMAND) {
            let whole = left.min(full.into());
            let len = if parts.len() + 1 == count && self.rng.chance(40) {
                self.rng.below(whole + 2)
            } else {
                whole
            };
            left -= whole;
            // Use few distinct values, so that a stale command is sometimes a duplicate.
            parts.push(Part { attempt, len: len as u32, checksum: 7 });
        }
        Command::AddParts { id, offset, first, parts }
    }

    pub(crate) fn cancel_file(&mut self) -> Command {
        let id = self.any_file();
        let owner = self
            .known
            .files
            .0
            .get(&id)
            .map(|file| file.owner.clone())
            .filter(|_| !self.invalid_chance(15));
        Command::CancelFile { owner: owner.unwrap_or_else(|| self.user()), id }
    }

    pub(crate) fn set_profile(&mut self) -> Command {
        let user = self.user();
        Command::SetProfile { picture: self.own_file(&user), profile: self.profile(), user }
    }

    pub(crate) fn end_delivered(&mut self) -> Command {
        let sent: Vec<_> =
            self.known.files.0.values().filter_map(|file| file.sent_in.clone()).collect();
        let any = (self.conversation(), 1);
        let count = self.length(6, FILES_PER_STEP);
        Command::EndDelivered {
            messages: (0..count)
                .map(|_| self.rng.any(sent.iter()).unwrap_or(&any).clone())
                .collect(),
        }
    }

    pub(crate) fn drop_files(&mut self) -> Command {
        Command::DropFiles { files: self.some_files() }
    }

    fn some_files(&mut self) -> Vec<FileId> {
        (0..self.length(6, FILES_PER_STEP)).map(|_| self.any_file()).collect()
    }

    pub(crate) fn file_command(&mut self) -> Command {
        let attempt = self.rng.pick(&[0, 0, 1, 1, u64::MAX]);
        Command::File(match self.rng.below(20) {
            0..5 => {
                let ((owner, upload, quota), metadata) =
                    (self.upload(), self.text(MAX_UPLOAD_METADATA_BYTES).into());
                FileCommand::Begin {
                    owner,
                    upload,
                    quota,
                    attempt: self.maybe(60, |_| attempt),
                    metadata,
                }
            }
            5..7 => FileCommand::Admit { id: self.open_file(), attempt },
            7 => FileCommand::Renew { id: self.open_file(), attempt },
            8 => FileCommand::Abandon { id: self.open_file(), attempt },
            9 => FileCommand::Abandon { id: self.any_file(), attempt },
            10..12 => {
                let user = self.user();
                FileCommand::Remove {
                    id: self.own_file(&user),
                    actor: if self.rng.chance(50) { Actor::Admin } else { Actor::User(user) },
                }
            }
            12 => FileCommand::SetQuota {
                user: self.user(),
                quota: self.maybe(50, |this| match this.invalid_chance(50) {
                    true => this.rng.pick(&[0, 1 << 20]),
                    false => this.rng.pick(&[1 << 50, u64::MAX]),
                }),
            },
            13..15 => FileCommand::EvictUnsent { files: self.some_files() },
            15..17 => {
                // In a running cluster, the log's hold is for real uploads.
                let min = LOG_HOLD + u64::from(!self.options.kinds.contains(&Kind::AddParts));
                let ids = if self.invalid_chance(50) { 2 * MAX_BACKUP_HOLDS as u64 } else { 2 };
                let entries = self.rng.pick(&[0, 0, 40, u64::MAX])
                    ..=self.rng.pick(&[0, 80, u64::MAX, u64::MAX]);
                FileCommand::Hold {
                    id: min + self.rng.below(ids),
                    entries,
                    ttl_ms: self.rng.pick(&[0, 1, 9_000, u64::MAX]),
                }
            }
            17..19 => FileCommand::ReleaseKept { files: self.some_files() },
            _ => FileCommand::Index,
        })
    }
}
