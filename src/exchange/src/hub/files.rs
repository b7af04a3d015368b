//! Decides which bytes of files cross a link. The caller reads and writes them.

use roost_storage::Fault;
use roost_storage::files::{FileRecord, Holder};
use roost_storage::model::SiteId;
use roost_storage::store::View;

use super::Profiles;
use super::page::Page;
use crate::{Chunk, Download, FileOffset, ShownBy};

/// Entries that are read to find a file that is still in use.
const STEP: usize = 16;

/// The file that a site is to send next.
pub fn awaited(view: &View<'_>, name: &SiteId) -> Result<Option<FileOffset>, Fault> {
    let mut limit = STEP;
    loop {
        let (due, more) = view.files_due_from(name, limit)?;
        match due.first() {
            None if more => limit *= STEP,
            first => return Ok(first.map(|it| (it.id, it.received))),
        }
    }
}

/// The complete file of a download, if one of the site's people may read it. Otherwise what the site is told.
pub fn supply(
    view: &View<'_>,
    (name, profiles): (&SiteId, &dyn Profiles),
    Download { at: (id, offset), shown_by, .. }: &Download,
    now_ms: u64,
) -> Result<Result<FileRecord, Chunk>, Fault> {
    let mut page = Page::new(view, name, &view.roster(name)?, profiles, now_ms);
    let picture = |holder| Ok(Vec::from_iter(view.picture_file(&holder)?.map(|it| it.file)));
    let files = match shown_by {
        ShownBy::Message(id, message) => match page.open(id)?.zip(view.seq_of(id, message)?) {
            Some((of, seq)) => {
                let shown = page.messages(&of, seq, seq)?.pop().filter(|it| it.is_shown(now_ms));
                Ok(shown.map(|it| it.files().to_vec()).unwrap_or_default())
            }
            None => Ok(Vec::new()),
        },
        ShownBy::Conversation(id) if page.open(id)?.is_some() || page.may_find(id)? => {
            picture(Holder::Conversation(id.clone()))
        }
        ShownBy::Profile(user) if page.may_read_profile(user)? => {
            picture(Holder::Profile(user.clone()))
        }
        ShownBy::Conversation(_) | ShownBy::Profile(_) => Ok::<_, Fault>(Vec::new()),
    }?;
    let is_shown = files.iter().any(|file| file.id == *id || file.thumbnail == Some(*id));
    Ok(match view.file(*id)?.filter(|it| is_shown && *offset < it.upload.file.size) {
        Some(record) if record.is_complete() => Ok(record),
        Some(record) if view.awaited_from(&record)?.is_some() => Err(Chunk::Later),
        _ => Err(Chunk::Never),
    })
}
