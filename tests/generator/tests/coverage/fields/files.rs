//! Records the generator's value coverage for uploads and message attachments.

use roost_storage::files::bucket::{BucketCommand, Destination, MAX_BUCKET_URL_BYTES, MoveStep};
use roost_storage::files::{
    Attachment, FILES_PER_STEP, FileCommand, FileRef, Files, Holder, MAX_FILE_NAME_BYTES,
    MAX_FILES_PER_MESSAGE, MAX_PART_BYTES, MAX_PARTS, MAX_UPLOAD_METADATA_BYTES, Upload,
};
use roost_storage::messages::MAX_CONTENT_TYPE_BYTES;

use super::Seen;

impl Seen {
    pub(super) fn file_command(&mut self, command: &FileCommand) {
        variant!(self, "command", command,
            FileCommand::Begin { owner, attempt, metadata, .. } => {
                self.user("owner", owner);
                self.maybe_number("first attempt", *attempt);
                self.size("metadata", metadata.len(), MAX_UPLOAD_METADATA_BYTES);
            },
            FileCommand::Admit { attempt, .. } => self.number("admitted", *attempt),
            FileCommand::Renew { attempt, .. } => self.number("renewed", *attempt),
            FileCommand::Abandon { attempt, .. } => self.number("abandoned", *attempt),
            FileCommand::Remove { actor, .. } => self.flag("by a user", actor.user().is_some()),
            FileCommand::SetQuota { user, quota } => {
                self.user("user", user);
                self.maybe_number("quota", *quota);
            },
            FileCommand::EvictUnsent { files } => self.size("evicted", files.len(), FILES_PER_STEP),
            FileCommand::Hold { entries, ttl_ms, .. } => {
                self.number("first entry", *entries.start());
                self.number("last entry", *entries.end());
                self.number("ttl_ms", *ttl_ms);
            },
            FileCommand::ReleaseKept { files } => self.size("released", files.len(), FILES_PER_STEP),
            _ => assert_eq!(*command, FileCommand::Index),
        );
    }

    pub(super) fn bucket_command(&mut self, command: &BucketCommand) {
        variant!(self, "command", command,
            BucketCommand::Set { version, to, after_ms, abandons } => {
                self.number("version", *version);
                variant!(self, "to", to, None, Some(to) => self.destination(to));
                self.number("after_ms", *after_ms);
                self.flag("abandons", *abandons);
            },
            BucketCommand::Step { step, moves } => {
                variant!(self, "step", step, MoveStep::Begin, MoveStep::Finish, MoveStep::Cancel, MoveStep::BeginReturn, _);
                self.size("moves", moves.len(), FILES_PER_STEP);
                for (_, number) in moves {
                    variant!(self, "move", *number, 0, 1..u32::MAX, u32::MAX);
                }
            },
            BucketCommand::Deleted(moves) => {
                self.size("deleted", moves.len(), FILES_PER_STEP);
                moves.iter().for_each(|(entry, _)| self.number("entry", *entry));
            },
            BucketCommand::Restore(to) => variant!(self, "restored to", to, None, Some(to) => self.destination(to)),
            BucketCommand::Relocate { to, .. } => self.destination(to),
            BucketCommand::Relocated { upto, .. } => self.flag("is finished", upto.is_none()),
            _ => assert_eq!(*command, BucketCommand::Index),
        );
    }

    fn destination(&mut self, to: &Destination) {
        self.size("url", to.url.len(), MAX_BUCKET_URL_BYTES);
        self.number("folder", to.folder);
        self.flag("has a key", to.key.is_some());
    }

    pub(super) fn upload(&mut self, Upload { file, part_bytes, is_resumable, client_id }: &Upload) {
        let Attachment { id: _, name, content_type, size, dimensions, duration_ms, thumbnail } =
            file;
        self.size("name", name.len(), MAX_FILE_NAME_BYTES);
        self.size("content_type", content_type.len(), MAX_CONTENT_TYPE_BYTES);
        self.size("part_bytes", *part_bytes as usize, MAX_PART_BYTES as usize);
        self.size("parts", size.div_ceil((*part_bytes).max(1).into()) as usize, MAX_PARTS as usize);
        self.flag("has dimensions", dimensions.is_some());
        self.maybe_number("duration_ms", *duration_ms);
        self.flag("has a thumbnail", thumbnail.is_some());
        self.flag("is_resumable", *is_resumable);
        variant!(self, "has a client ID", client_id, None, Some(id) => self.id("client_id", id.as_str()));
    }

    pub(super) fn files(&mut self, files: &Files) {
        variant!(self, "has files", files, Files::None, Files::Attached(_), Files::Asked(asked) => {
            self.size("files", asked.len(), MAX_FILES_PER_MESSAGE);
            for FileRef { id: _, from } in asked {
                variant!(self, "from", from, None, Some(Holder::Message(..)), Some(Holder::Conversation(_)), Some(Holder::Profile(_)));
            }
        });
    }
}
