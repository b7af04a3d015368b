//! The vectors of files.

use roost_storage::model::{
    Attachment, Extras, FileId, FileRecord, FileRef, FileUsage, Files, Holder, Keeping, Part, Tone,
    Upload,
};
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
}
