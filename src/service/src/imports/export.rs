//! Exports a conversation in pages, with all fields that an import accepts.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roost_api::imports::{
    ExportPage, ExportQuery, ExportedFile, ExportedMessage, ImportDescription, ImportMember,
    ImportMessage, ImportReaction, ImportSource,
};
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::conversations::{ConversationKind, ConversationRecord};
use roost_storage::files::FileId;
use roost_storage::imports::Stage;
use roost_storage::limits::{MAX_ID_BYTES, MAX_PAGE};
use roost_storage::members::Role;
use roost_storage::messages::{HistoryRange, Message};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;
use roost_storage::{Fault, codec};

use crate::conversations::{conversation_kind_out, terms_out};
use crate::convert::{conversation_id, user_id};
use crate::errors::{error, field};
use crate::files::attachment_out;
use crate::members::role_out;
use crate::messages::message_out;
use crate::reads::{page_limit, shown_ms};
use crate::retention::retention_out;
use crate::{Backend, Service};
use roost_storage::legal_holds::HoldSubject;

/// Messages that are read at a time.
const BATCH_SIZE: usize = 50;

impl Service {
    /// A page of a conversation's messages, and after them of its members.
    pub async fn export_conversation(
        &self,
        _: &Backend,
        id: &str,
        query: ExportQuery,
    ) -> Result<ExportPage, ErrorBody> {
        let (id, limit) = (conversation_id(id)?, page_limit(query.limit)?);
        let after_member =
            field("after_member", query.after_member.as_deref().map(user_id).transpose())?;
        self.read_barrier().await?;
        let clock_ms = self.cluster.unix_ms();
        let found = self.reads.view(move |view| {
            let Some(record) = view.conversation(&id)? else { return Ok(None) };
            let export = Export {
                view,
                id,
                record,
                limit,
                has_restrictions: query.restrictions == Some(true),
                now_ms: shown_ms(view, clock_ms),
            };
            let mut page = export.head()?;
            page.more = after_member.is_none()
                && export.messages(query.after.unwrap_or(0), &mut page.messages)?
                || export.members(after_member.as_ref(), &mut page.members)?;
            Ok(Some(page))
        });
        let found = crate::Requester::Export.scope(found).await?;
        found.ok_or_else(|| error(ErrorCode::NotFound, "conversation not found"))
    }
}

pub(super) struct Export<'a, 'b> {
    pub(super) view: &'a View<'b>,
    pub(super) id: ConversationId,
    pub(super) record: ConversationRecord,
    pub(super) limit: usize,
    /// Whether to export former members and join positions. Opt-in, because older clients would
    /// mistake former members for current ones.
    pub(super) has_restrictions: bool,
    pub(super) now_ms: u64,
}

impl Export<'_, '_> {
    fn head(&self) -> Result<ExportPage, Fault> {
        let Self { view, id, record, .. } = self;
        let (details, mut users) = (view.card(id)?, Vec::new());
        if record.kind == ConversationKind::Direct {
            users.extend(view.members(id)?.keys().cycle().take(2).map(UserId::to_string));
        }
        let key = view.key_of(id)?.map(Into::into);
        Ok(ExportPage {
            source: ImportSource { kind: conversation_kind_out(record.kind), key, users },
            picture: picture(view, details.picture.as_deref())?,
            description: ImportDescription {
                created_at_ms: record.created_at_ms,
                name: record.name.clone().filter(|name| !name.is_empty()),
                picture: details.picture.map(Into::into),
                data: details.data,
                terms: terms_out(record.terms, &view.controls(id)?),
                legal_hold: super::hold_on(view, &HoldSubject::Conversation(id.clone()))?,
                label: view.shared_label(id)?.map(Into::into),
                retention: retention_out(record.retention),
                pins: details.pinned,
                banned: view.banned(id)?.iter().map(UserId::to_string).collect(),
            },
            under_hold: view.is_under_hold(id)?,
            held: view.import(id)?.is_some_and(|import| import.stage == Stage::Held),
            ..Default::default()
        })
    }

    /// Appends a page of messages to `out`. Returns whether more may follow.
    fn messages(&self, mut after: u64, out: &mut Vec<ExportedMessage>) -> Result<bool, Fault> {
        let mut bytes = 0;
        while out.len() < self.limit {
            let count = BATCH_SIZE.min(self.limit - out.len());
            let chunk = self.view.history(
                &self.id,
                None,
                HistoryRange::After(after),
                count,
                self.now_ms,
            )?;
            for message in chunk.messages {
                if bytes >= MAX_PAGE_BYTES {
                    return Ok(true);
                }
                let reactions = message.more.iter().flat_map(|more| &more.reactions);
                bytes += codec::encoded_len(&message)
                    + reactions.map(|it| it.count as usize * MAX_ID_BYTES).sum::<usize>();
                after = message.seq;
                out.push(self.message(message)?);
            }
            if !chunk.more {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn message(&self, stored: Message) -> Result<ExportedMessage, Fault> {
        let files = stored.files().iter().filter_map(|it| file(self.view, it.id).transpose());
        let (files, reactions) = (files.collect::<Result<Vec<_>, _>>()?, self.reactions(&stored)?);
        let (is_final, has_removed_files) =
            (self.view.is_stopped(&self.id, &stored)?, files.len() < stored.files().len());
        let it = message_out(stored);
        let kept_until_ms =
            self.record.retention.ttl_ms().map(|ttl_ms| it.at_ms.saturating_add(ttl_ms));
        let message = ImportMessage {
            sender: it.sender.into(),
            client_id: it.client_id.into(),
            at_ms: it.at_ms,
            body: it.body.text().map(str::to_owned),
            body_base64: it.body.text().is_none().then(|| STANDARD.encode(it.body.as_bytes())),
            content_type: it.content_type.filter(|text| !text.is_empty()).map(Into::into),
            reply_to: it.reply_to,
            thread: it.thread,
            mentions: it.mentions.into_iter().map(Into::into).collect(),
            mention_all: it.mention_all,
            data: it.data,
            silent: it.silent,
            system: it.system,
            notify: it.notify,
            edited_at_ms: it.edited_at_ms,
            expires_at_ms: it.expires_at_ms.filter(|ends_ms| Some(*ends_ms) != kept_until_ms),
            reactions,
            interrupted: it.interrupted || it.streaming,
            is_final,
            ..Default::default()
        };
        let written_at_ms = it.origin.map(|it| it.written_at_ms);
        Ok(ExportedMessage { seq: it.seq, message, files, has_removed_files, written_at_ms })
    }

    fn reactions(&self, message: &Message) -> Result<Vec<ImportReaction>, Fault> {
        let texts = message.more.iter().flat_map(|more| &more.reactions);
        let mut all: Vec<_> = texts
            .map(|it| ImportReaction { reaction: it.text.to_string(), ..Default::default() })
            .collect();
        let (mut after, mut more) = (None, true);
        while more {
            let page;
            (page, more) = self.view.reactions(&self.id, message, after.as_ref(), MAX_PAGE)?;
            for (user, texts) in page {
                let own = all.iter_mut().filter(|it| texts.iter().any(|text| *text == it.reaction));
                own.for_each(|it| it.users.push(user.to_string()));
                after = Some(user);
            }
        }
        all.retain(|it| !it.users.is_empty());
        Ok(all)
    }

    /// Appends a page of members to `out`. Returns whether more follow.
    fn members(&self, after: Option<&UserId>, out: &mut Vec<ImportMember>) -> Result<bool, Fault> {
        let Self { view, id, record, .. } = self;
        let members = view.members_after(id, after, self.limit + 1)?;
        for (user, member) in &members {
            let read = view.read_up_to(user, id)?.unwrap_or(0);
            let preferences = view.preferences_of(id, user)?;
            let is_direct = record.kind == ConversationKind::Direct;
            out.push(ImportMember {
                user: user.to_string(),
                role: role_out(if is_direct { Role::Member } else { member.role }),
                joined_at_ms: member.joined_at_ms,
                read,
                marked_unread: preferences.is_marked_unread(read),
                joined_after: if self.has_restrictions { view.joined_after(id, user)? } else { 0 },
                cleared_to: preferences.cleared_to,
                muted_until_ms: view.shown_mute(id, (user, member.role), self.now_ms)?,
                quiet: preferences.is_quiet,
                mentions_only: view.mentions_only(id, user)?,
                label: view.member_label(id, user)?.map(Into::into),
                pinned: preferences.is_pinned,
                hidden: preferences.is_hidden(record.tail),
                ..Default::default()
            });
        }
        if self.has_restrictions && record.kind != ConversationKind::Direct {
            for it in view.restricted_members(id, after, self.limit + 1)? {
                let muted_until_ms = Some(it.muted_until_ms).filter(|ms| *ms > self.now_ms);
                out.push(ImportMember {
                    user: it.user.to_string(),
                    left: true,
                    muted_until_ms,
                    cleared_to: it.cleared_to,
                    ..Default::default()
                });
            }
            // The sort is stable, so a member's own entry stays.
            out.sort_by(|a, b| a.user.cmp(&b.user));
            out.dedup_by(|a, b| a.user == b.user);
        }
        let has_more = out.len() > self.limit;
        out.truncate(self.limit);
        Ok(has_more)
    }
}

/// The file that a picture names, if it names one.
pub(super) fn picture(
    view: &View<'_>,
    picture: Option<&str>,
) -> Result<Option<ExportedFile>, Fault> {
    picture.and_then(FileId::of_picture).map_or(Ok(None), |id| file(view, id))
}

fn file(view: &View<'_>, id: FileId) -> Result<Option<ExportedFile>, Fault> {
    let Some(record) = view.file(id)? else { return Ok(None) };
    let thumbnail = record.upload.file.thumbnail.map_or(Ok(None), |id| view.file(id))?;
    let thumbnail = thumbnail.filter(|it| it.is_complete());
    Ok(Some(ExportedFile {
        lacks_bytes: !record.is_complete(),
        file: attachment_out(&record.upload.file),
        client_id: record.upload.client_id.map(|it| it.to_string()),
        thumbnail: thumbnail.as_ref().map(|it| attachment_out(&it.upload.file)),
        thumbnail_client_id: thumbnail.and_then(|it| it.upload.client_id).map(|it| it.to_string()),
        owner: record.owner.map(|it| it.to_string()),
    }))
}
