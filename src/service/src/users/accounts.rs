//! Deleting users, allowing their IDs again, and exporting their data.

use std::sync::Arc;

use futures_util::stream::{BoxStream, try_unfold};
use roost_api::Freshness;
use roost_api::accounts::{DeletedMessages, Deletion, DeletionQuery, ExportLine, Restored};
use roost_api::reports::Report;
use roost_api::users::PushRegistration;
use roost_protocol::{CompactString, Conversations, ErrorBody, ErrorCode, Relations, build};
use roost_storage::model::UserId;
use roost_storage::store::MetadataKey;
use roost_storage::users::{AccessChange, Erasing, Reading, Writings};

use crate::convert::user_id;
use crate::devices::device_kind_out;
use crate::errors::error;
use crate::messages::message_out;
use crate::notifications::push::PushToken;
use crate::profiles::stored::decode_profile;
use crate::reads::shown_ms;
use crate::reports::report_out;
use crate::settings::decode;
use crate::{Backend, Requester, Service};

/// The lines of an export, in parts. Each part is read once the previous one was taken.
pub type Export = BoxStream<'static, Result<Vec<ExportLine>, ErrorBody>>;

/// The next part of an export.
enum Part {
    Begin,
    Relations(Option<CompactString>),
    Conversations(Option<CompactString>),
    Written(Reading),
    Reports,
    End,
}

impl Service {
    /// Begins to delete a user. The cluster finishes by itself.
    pub async fn delete_user(
        &self,
        by: &Backend,
        user: &str,
        query: DeletionQuery,
    ) -> Result<Deletion, ErrorBody> {
        let keeps_messages = query.messages != Some(DeletedMessages::Remove);
        self.change_access(by, user_id(user)?, AccessChange::Delete { keeps_messages }).await?;
        tracing::info!(by = by.user.as_str(), user, keeps_messages, "deleting a user");
        // Not a local read: this node may learn of it a moment later.
        self.deletion(by, user, Freshness::default()).await
    }

    /// The progress of a user's deletion.
    pub async fn deletion(
        &self,
        _: &Backend,
        user: &str,
        freshness: Freshness,
    ) -> Result<Deletion, ErrorBody> {
        self.read_barrier_unless(freshness.local).await?;
        let user = user_id(user)?;
        let found = self.reads.view(move |view| view.deletion(&user)).await?;
        let (deletion, left) =
            found.ok_or_else(|| error(ErrorCode::NotFound, "this user was not deleted"))?;
        let step = left.map(|left| match left {
            Erasing::Conversations | Erasing::Leaving(_) => "conversations",
            Erasing::Messages(..) => "messages",
            Erasing::Relations => "relations",
            Erasing::Queue => "queue",
        });
        Ok(Deletion {
            done: step.is_none(),
            step: step.map(str::to_owned),
            at_ms: deletion.at_ms,
            messages: if deletion.keeps_messages {
                DeletedMessages::Keep
            } else {
                DeletedMessages::Remove
            },
            successor: deletion.successor.into(),
        })
    }

    /// Allows a deleted user's ID to be used again.
    pub async fn restore_user(&self, by: &Backend, user: &str) -> Result<Restored, ErrorBody> {
        self.change_access(by, user_id(user)?, AccessChange::Restore).await?;
        tracing::info!(by = by.user.as_str(), user, "restored a deleted user ID");
        Ok(Restored { user: user.into() })
    }

    /// Everything that a user has or wrote.
    pub async fn export_user(
        self: &Arc<Self>,
        _: &Backend,
        user: &str,
    ) -> Result<Export, ErrorBody> {
        let (service, user) = (Arc::clone(self), user_id(user)?);
        self.read_barrier().await?;
        Ok(Box::pin(try_unfold(Some((Part::Begin, 1_u64)), move |state| {
            let (service, user) = (Arc::clone(&service), user.clone());
            async move {
                let Some((part, count)) = state else { return Ok(None) };
                let (lines, next) =
                    Requester::Export.scope(read(&service, user, part, count)).await?;
                let count = count + lines.len() as u64;
                Ok(Some((lines, next.map(|next| (next, count)))))
            }
        })))
    }
}

/// The lines of one part, and the next part.
async fn read(
    service: &Service,
    user: UserId,
    part: Part,
    count: u64,
) -> Result<(Vec<ExportLine>, Option<Part>), ErrorBody> {
    Ok(match part {
        Part::Begin => (user_lines(service, user).await?, Some(Part::Relations(None))),
        Part::Relations(after) => {
            let page = service.reads.relations(user, build!(Relations { after })).await?;
            let next =
                page.next.map_or(Part::Conversations(None), |next| Part::Relations(Some(next)));
            let lines =
                page.relations.into_iter().map(|relation| ExportLine::Relation { relation });
            (lines.collect(), Some(next))
        }
        Part::Conversations(after) => {
            let requested = build!(Conversations { after });
            let page = service.reads.conversations(user, requested).await?;
            let next = match page.next {
                Some(next) => Part::Conversations(Some(next)),
                None => Part::Written(Reading::default()),
            };
            let lines = page.conversations.into_iter().map(|mut one| {
                // The last message may be another user's.
                one.last = None;
                ExportLine::Conversation { conversation: Box::new(one) }
            });
            (lines.collect(), Some(next))
        }
        Part::Written(mut reading) => {
            let clock_ms = service.cluster.unix_ms();
            let read = service.reads.view(move |view| {
                let found = view.writings(&user, &mut reading, shown_ms(view, clock_ms))?;
                Ok((found, reading))
            });
            match read.await? {
                (Some(found), reading) => (written(found), Some(Part::Written(reading))),
                (None, _) => (Vec::new(), Some(Part::Reports)),
            }
        }
        Part::Reports => {
            let read = service.reads.view(move |view| {
                let mut lines = Vec::new();
                for id in view.reports_by(&user)? {
                    // The message is another user's.
                    let report =
                        view.report(id)?.map(|it| Report { message: None, ..report_out(it) });
                    lines.extend(report.map(|report| ExportLine::Report { report }));
                }
                Ok(lines)
            });
            (read.await?, Some(Part::End))
        }
        Part::End => (vec![ExportLine::End { lines: count }], None),
    })
}

/// The user's own line, and its devices.
async fn user_lines(service: &Service, user: UserId) -> Result<Vec<ExportLine>, ErrorBody> {
    let now = service.cluster.unix_ms();
    let features = service.features()?;
    let read = service.reads.view(move |view| {
        let profile = view
            .metadata(&MetadataKey::User(user.clone()))?
            .and_then(|record| decode_profile(&record));
        let bounds = view.queue_bounds(&user)?;
        let mut lines = vec![ExportLine::User {
            user: user.clone().into(),
            profile,
            head: bounds.head,
            tail: bounds.tail,
            last_seen_at_ms: view.last_seen_ms(&user)?,
        }];
        for (id, device) in view.devices(&user)? {
            let push = decode::<PushToken>(
                view.metadata(&MetadataKey::Device(user.clone(), id.clone()))?.as_ref(),
            );
            let follower = features.follower(view, &user, &id, now)?;
            lines.push(ExportLine::Device {
                id: id.into(),
                device: device_kind_out(device.kind),
                cursor: device.cursor,
                registered_at_ms: device.registered_at_ms,
                push: push.map(|PushToken { token, service }| PushRegistration { token, service }),
                follower,
            });
        }
        Ok(lines)
    });
    read.await
}

fn written(Writings { conversation, messages, reactions }: Writings) -> Vec<ExportLine> {
    let id = conversation.as_str();
    let messages = messages.into_iter().map(|message| ExportLine::Message {
        conversation: id.into(),
        message: message_out(message),
    });
    let reactions = reactions.into_iter().map(|(seq, reactions)| ExportLine::Reactions {
        conversation: id.into(),
        seq,
        reactions,
    });
    messages.chain(reactions).collect()
}
