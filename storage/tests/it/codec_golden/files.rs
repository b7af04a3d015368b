//! Golden vectors (pinned encodings) for uploaded files.

use roost_storage::command::{Actor, Command};
use roost_storage::files::bucket::{BucketCommand, Destination, MoveStep, ObjectName, Stage};
use roost_storage::files::{
    Attachment, FileCommand, FileDetails, FileId, FileRecord, FileRef, FileUsage, Files, Holder,
    Keeping, Part, Upload,
};
use roost_storage::messages::{Extras, Tone};
use roost_storage::parts::PartName;

use super::Vectors;
use crate::samples::{client_id, group, user};

pub(super) const ID: FileId = FileId(*b"0123456789abcdef");
pub(super) const PART: Part = Part { attempt: 300, len: 70_000, checksum: 1 << 100 };

pub(super) fn upload() -> Upload {
    let file = Attachment {
        id: ID,
        name: "cat.png".into(),
        content_type: "image/png".into(),
        size: 3_000_000,
        dimensions: Some((640, 480)),
        duration_ms: None,
        thumbnail: Some(FileId([7; 16])),
    };
    Upload { file, part_bytes: 1 << 20, is_resumable: true, client_id: Some(client_id()) }
}

pub(super) fn add_parts() -> Command {
    Command::AddParts { id: ID, offset: 70_000, first: 0, parts: vec![PART] }
}

pub(super) fn files(vectors: &mut Vectors) {
    for (name, from) in [
        ("nowhere", None),
        ("a message", Some(Holder::Message(group(), 300))),
        ("a conversation", Some(Holder::Conversation(group()))),
        ("a profile", Some(Holder::Profile(user("bob")))),
    ] {
        let extras =
            Extras { files: Files::Asked(vec![FileRef { id: ID, from }]), ..Extras::default() };
        vectors.add(&format!("Extras with a file from {name}"), &extras);
    }
    let files = Files::Attached(vec![upload().file]);
    vectors.add("Extras as stored", &Extras { files, tone: Tone::Silent, ..Extras::default() });
    for (name, keeping) in [
        ("unsent", Keeping::Unsent(1_760_000_000_000)),
        ("held", Keeping::Held(300)),
        ("over", Keeping::Over),
    ] {
        let record =
            FileRecord { upload: upload(), owner: Some(user("bob")), received: 7, keeping };
        vectors.add(&format!("FileRecord {name}"), &record);
    }
    vectors.add("Part", &PART);
    vectors.add("Part of some bytes", &Part::of(b"hi", 7));
    vectors.add("PartName", &PartName::new(ID, 2, &PART));
    vectors.add("PartName as a path", &PartName::new(ID, 2, &PART).path());
    vectors.add("FileUsage", &FileUsage { files: 2, bytes: 70_000 });
    let (id, attempt, upload) = (ID, 300, Box::new(upload()));
    for (name, command) in [
        (
            "Begin",
            FileCommand::Begin {
                owner: user("bob"),
                upload,
                quota: 9,
                attempt: Some(attempt),
                metadata: "a".into(),
            },
        ),
        ("Admit", FileCommand::Admit { id, attempt }),
        ("Renew", FileCommand::Renew { id, attempt }),
        ("Abandon", FileCommand::Abandon { id, attempt }),
        ("Remove", FileCommand::Remove { actor: Actor::Admin, id }),
        ("SetQuota", FileCommand::SetQuota { user: user("bob"), quota: Some(9) }),
        ("EvictUnsent", FileCommand::EvictUnsent { files: vec![id] }),
        ("Hold", FileCommand::Hold { id: 7, entries: 2..=300, ttl_ms: 9 }),
        ("ReleaseKept", FileCommand::ReleaseKept { files: vec![id] }),
    ] {
        vectors.add(&format!("FileCommand::{name}"), &command);
    }
    let mut details = FileDetails::default();
    (details.attempts, details.completed, details.metadata) = (Some(vec![attempt]), 7, "a".into());
    vectors.add("FileDetails", &details);
}

pub(super) fn bucket(vectors: &mut Vectors) {
    use MoveStep::{Begin, BeginReturn, Cancel, Finish, FinishReturn};
    let to = Destination::new("s3://chat/files".to_owned(), 300, Some([7; 32]));
    vectors.add("An object's address", &format!("{to}/{}", ObjectName::new((ID, 2), 300)));
    vectors.add("Stage", &Stage::ALL);
    vectors.add("MoveStep", &[Begin, Finish, Cancel, BeginReturn, FinishReturn]);
    for (name, command) in [
        (
            "Set",
            BucketCommand::Set { version: 2, to: Some(to.into()), after_ms: 300, abandons: true },
        ),
        ("Step", BucketCommand::Step { step: Finish, moves: vec![(ID, 2)] }),
        ("Deleted", BucketCommand::Deleted(vec![(300, (ID, 2))])),
        ("Restore", BucketCommand::Restore(None)),
        (
            "Relocate",
            BucketCommand::Relocate {
                version: 2,
                to: Destination::new("a".to_owned(), 3, None).into(),
            },
        ),
        ("Relocated", BucketCommand::Relocated { version: 2, upto: None }),
    ] {
        vectors.add(&format!("BucketCommand::{name}"), &command);
    }
}
