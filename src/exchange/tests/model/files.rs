//! Uploads and transfers of files, as the nodes make them. A store has only their parts' checksums, so no bytes are needed.

use rand::RngExt as _;
use roost_exchange::site::{self, Outgoing, Uploads};
use roost_exchange::{Answer, Call, Chunk, Download, FileOffset, Mode, ShownBy, hub};
use roost_storage::command::Command;
use roost_storage::files::{
    Attachment, Due, FileCommand, FileId, Holder, Keeping, MAX_PART_BYTES, Part, Upload,
};
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::sites::{Item, MessageState, RefusedAction, SiteChange};

use crate::link::Shared;
use crate::node::Node;
use crate::world::{Site, World};

/// Adds a file's next part, if it is at this offset.
fn add_part(node: &mut Node, (id, offset): FileOffset) {
    let Some(record) = node.view(|view| view.file(id)).filter(|it| it.keeping != Keeping::Over)
    else {
        return;
    };
    let len = (record.upload.file.size - record.received).min(MAX_PART_BYTES.into()) as u32;
    if record.received == offset && len > 0 {
        let part = Part { len, ..Part::of(b"", 1) };
        node.must(Command::AddParts { id, offset, first: record.parts(), parts: vec![part] });
    }
}

pub(crate) fn is_complete(node: &Node, id: FileId) -> bool {
    node.view(|view| view.file(id))
        .is_some_and(|it| it.is_complete() && it.keeping != Keeping::Over)
}

impl World {
    /// Uploads a file, with a thumbnail if it is large.
    pub(crate) fn upload(
        &mut self,
        place: Option<usize>,
        owner: &UserId,
        size: u64,
    ) -> Option<FileId> {
        let thumbnail = if size > 99 { Some(self.upload(place, owner, 9)?) } else { None };
        let (id, name, content_type) = (FileId(self.rng.random()), "a".into(), "a/b".into());
        let file = Attachment {
            id,
            name,
            content_type,
            size,
            dimensions: None,
            duration_ms: None,
            thumbnail,
        };
        let upload = Box::new(Upload {
            file,
            part_bytes: MAX_PART_BYTES,
            is_resumable: true,
            client_id: None,
        });
        let (owner, metadata, node) = (owner.clone(), "".into(), self.node(place));
        let begin = FileCommand::Begin { owner, upload, quota: u64::MAX, attempt: None, metadata };
        node.run(Command::File(begin)).ok()?;
        (0..size).step_by(MAX_PART_BYTES as usize).for_each(|offset| add_part(node, (id, offset)));
        Some(id)
    }

    /// What a download does at a site that lacks the bytes.
    pub(crate) fn request(&mut self, site: usize, id: FileId, holder: Holder) {
        let item = Box::new(Item::Fetch(id, holder));
        self.sites[site].node.must(Command::FromHub { step: 0, item });
    }

    /// The first due file that does not wait for another site.
    pub(crate) fn next_download(&self, site: usize) -> Option<Due> {
        let (due, _) = self.sites[site].node.view(|view| view.files_due_from(&SiteId::hub(), 999));
        let waits =
            |due: &Due| self.hub.view(|view| view.file(due.id)).is_some_and(|it| !it.is_complete());
        due.into_iter().find(|due| !waits(due))
    }

    pub(crate) fn add_transfers(&mut self, site: usize, outgoing: &mut Outgoing) {
        let call = &mut outgoing.call;
        if call.mode != Mode::Wait {
            return;
        }
        let due = self.next_download(site);
        let node = &mut self.sites[site].node;
        let chunk =
            |(id, _)| if is_complete(node, id) { Chunk::Bytes("".into()) } else { Chunk::Never };
        call.upload = call.awaited.map(chunk);
        if let Some(due) = due
            && !node.view(|view| outgoing.download(view, &due, 1))
        {
            node.must(site::pass_over(due));
        }
    }

    pub(crate) fn take_upload(&mut self, site: usize, call: &Call) {
        let Some((at @ (id, _), chunk)) = call.awaited.zip(call.upload.as_ref()) else { return };
        let from =
            self.hub.view(|view| view.file(id)?.map_or(Ok(None), |it| view.awaited_from(&it)));
        if *chunk == Chunk::Never {
            // Only a restore, a removal at the site, a forward of bytes that it never had, or the end of the site's own
            // message excuses that. Others' forwards do not keep a file whose author has taken it back before anybody saw it.
            let is_excused = self.was_site_restored
                || self.was_hub_restored
                || from.is_none()
                || self.sites[site]
                    .node
                    .view(|view| view.file(id))
                    .is_some_and(|it| !it.is_complete())
                || self.has_refused(site, RefusedAction::RemoveFile)
                || !self.is_shown_at_hub(site, id);
            assert!(is_excused, "promise 3: the site has lost {id} before it went up");
            self.change_site(site, SiteChange::Lacks(id)).unwrap();
        } else if from.is_some_and(|(place, _)| place == self.sites[site].name) {
            add_part(&mut self.hub, at);
        }
    }

    /// Whether the hub shows a file in one of the site's messages, other than one whose recall it has refused.
    fn is_shown_at_hub(&self, site: usize, file: FileId) -> bool {
        let Site { name, node, .. } = &self.sites[site];
        let refused = node.view(|view| view.refused_writes(0));
        let was_recalled = |id: &ConversationId, seq| {
            let mut recalls = refused.iter().filter(|(_, it)| it.action == RefusedAction::Recall);
            recalls.any(|(_, it)| it.conversation == *id && it.seq == seq)
        };
        let mut messages = self.conversations.iter().flat_map(|id| {
            crate::checks::stored(&self.hub, id).into_iter().filter(|message| {
                // The steps of its sender's deletion may not have reached it yet.
                let copy = self.hub.view(|view| view.message_copy(id, message, self.hub.now_ms));
                matches!(copy.state, MessageState::Written { content: Some(_), .. })
                    && message
                        .origin()
                        .is_some_and(|it| it.id.place == *name && !was_recalled(id, it.id.seq))
            })
        });
        let is_live =
            self.hub.view(|view| view.file(file)).is_some_and(|it| it.keeping != Keeping::Over);
        is_live
            && messages
                .any(|it| it.is_shown(self.hub.now_ms) && it.files().iter().any(|it| it.id == file))
    }

    pub(crate) fn supply(&self, site: usize, download: &Download) -> Chunk {
        let (name, now_ms, (file, _)) = (&self.sites[site].name, self.hub.now_ms, download.at);
        let found = self.hub.view(|view| hub::supply(view, (name, &Shared), download, now_ms));
        if let (Ok(_), ShownBy::Message(id, message)) = (&found, &download.shown_by) {
            let seq = self.hub.view(|view| view.seq_of(id, message)).unwrap();
            let record = self.hub.view(|view| view.conversation(id)).unwrap();
            let reads = |user| self.hub.view(|view| view.first_for(id, &record, user)) <= seq;
            let members = self.members_among(&self.readers(site), id);
            assert!(members.iter().any(reads), "promise 7: {name} gets the file {file}");
        }
        found.map_or_else(|chunk| chunk, |_| Chunk::Bytes("".into()))
    }

    pub(crate) fn finish_transfers(&mut self, site: usize, sent: &Outgoing, answer: &Answer) {
        let site = &mut self.sites[site];
        site.uploads = Uploads::Awaited(answer.awaited);
        match sent.due.clone().zip(answer.download.as_ref()) {
            Some((due, Chunk::Bytes(_))) => add_part(&mut site.node, (due.id, due.received)),
            Some((due, Chunk::Never)) => site.node.must(site::pass_over(due)),
            _ => {}
        }
    }
}
