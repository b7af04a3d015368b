//! Reads, tries and sets the default retention.

use roost_api::retention as api;
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::retention::{DefaultRetention, Retention};

use super::{retention, retention_out};
use crate::convert::conversation_id;
use crate::errors::{bad_request, field};
use crate::reads::shown_ms;
use crate::{Admin, Service};

/// The conversations of one page of a forecast.
const FORECAST_PAGE: usize = 2_000;

fn checked(asked: api::DefaultRetention) -> Result<DefaultRetention, ErrorBody> {
    match retention(asked.retention)? {
        Retention::UntilDelivered { .. } => {
            Err(bad_request("`until_delivered` is only for single conversations"))
        }
        retention => {
            Ok(DefaultRetention { retention, members_may_change: asked.members_may_change })
        }
    }
}

impl Service {
    /// The default retention.
    pub async fn default_retention(
        &self,
        _: &Admin,
    ) -> Result<api::DefaultRetentionStatus, ErrorBody> {
        self.read_barrier().await?;
        let default = self.reads.read_inline(|view| view.default_retention())?.map(|it| {
            let (retention, members_may_change) =
                (retention_out(it.retention), it.members_may_change);
            api::DefaultRetention { retention, members_may_change }
        });
        Ok(api::DefaultRetentionStatus { default })
    }

    /// Sets the default retention, which the leader then gives each conversation.
    pub async fn set_default_retention(
        &self,
        _: &Admin,
        default: api::DefaultRetention,
    ) -> Result<api::DefaultRetentionStatus, ErrorBody> {
        self.commit(Command::SetDefaultRetention(checked(default)?)).await?;
        Ok(api::DefaultRetentionStatus { default: Some(default) })
    }

    /// What a default retention would do to the next conversations.
    pub async fn try_default_retention(
        &self,
        _: &Admin,
        trial: api::DefaultRetentionTrial,
    ) -> Result<api::DefaultRetentionForecast, ErrorBody> {
        let default = checked(trial.default)?;
        let after = field("after", trial.after.as_deref().map(conversation_id).transpose())?;
        self.read_barrier().await?;
        let clock_ms = self.unix_ms();
        let found = self.reads.view(move |view| {
            let ids = view.stored_conversations(after.as_ref(), FORECAST_PAGE)?;
            let present = view.default_retention()?.map_or(Retention::Forever, |it| it.retention);
            let mut forecast = api::DefaultRetentionForecast::default();
            for id in &ids {
                let Some(messages) = view.would_follow(id, default, shown_ms(view, clock_ms))?
                else {
                    continue;
                };
                forecast.conversations += 1;
                forecast.replaced +=
                    u64::from(view.conversation(id)?.is_some_and(|it| it.retention != present));
                forecast.messages += messages;
                if messages > 0 && view.is_under_hold(id)? {
                    forecast.held_messages += messages;
                }
            }
            forecast.next = ids.get(FORECAST_PAGE - 1).map(ToString::to_string);
            Ok(forecast)
        });
        found.await
    }
}
