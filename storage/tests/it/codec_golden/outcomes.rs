//! Golden encoding vectors for replies and rejections.

use roost_storage::command::{Outcome, Rejection, Reply};

use super::{Vectors, files};
use crate::samples::{group, user};

pub(super) fn outcomes(vectors: &mut Vectors) {
    variants!(
        vectors,
        Reply {
            Sent: Reply::Sent {
                conversation: group(),
                seq: 7,
                at_ms: 1_760_000_000_000,
                duplicate: true
            },
            Created: Reply::Created { conversation: group(), duplicate: false },
            Members: Reply::Members { count: 300 },
            Deleted: Reply::Deleted,
            Cursor: Reply::Cursor { cursor: 70_000 },
            Revised: Reply::Revised { seq: 41, at_ms: 1_760_000_000_000 },
            Read: Reply::Read { seq: 41 },
            Done: Reply::Done,
            Refused: Reply::Refused(vec![Rejection::NotAMember]),
            Described: Reply::Described { version: 3, done: true },
            File: Reply::File { id: files::ID, received: 70_000 },
            Edited: Reply::Edited { seq: 41, at_ms: 1_760_000_000_000, version: 300 },
        }
    );
    variants!(
        vectors,
        Rejection {
            BadRequest: Rejection::BadRequest("why".into()),
            Forbidden: Rejection::Forbidden("why".into()),
            NotAMember: Rejection::NotAMember,
            NotFound: Rejection::NotFound("conversation".into()),
            ClientIdReused: Rejection::ClientIdReused,
            TooLarge: Rejection::TooLarge("why".into()),
            NotYet: Rejection::NotYet(4),
            Blocked: Rejection::Blocked(user("bob")),
            Changed: Rejection::Changed,
            Outdated: Rejection::Outdated,
            TooSoon: Rejection::TooSoon(300),
        }
    );
    vectors.add::<Outcome>("Outcome::Ok", &Ok(Reply::Deleted));
    vectors.add::<Outcome>("Outcome::Err", &Err(Rejection::NotAMember));
}
