//! Push notifications: devices' tokens with their [`access`], members' preferences and [`quiet_hours`], whom a message notifies ([`rule`]), each notification's content ([`push`], [`badges`]), its
//! time ([`scan`], [`grace`]), and its delivery by webhooks ([`notify`]) or the built-in [`senders`].

mod rule;
mod quiet_hours;
pub mod push;
pub mod access;
pub mod scan;
pub mod grace;
pub(crate) mod notify;
pub mod badges;
pub(crate) mod backlog;
pub mod senders;

use roost_api::conversations::NotificationsChange;
use roost_api::users::PushRegistration;
use roost_protocol::limits::{MAX_ID_BYTES, MAX_PUSH_TOKEN_BYTES};
use roost_protocol::{Done, ErrorBody, SetNotifications, SetPush, build};
use roost_storage::command::Command;
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::store::MetadataKey;
use roost_storage::version;

use self::access::PushAccess;
use self::push::PushToken;
use crate::convert::{conversation_id, device_id, user_id};
use crate::errors::{bad_request, needs_connection};
use crate::limits::check_text;
use crate::requests::caller::Origin;
use crate::requests::write::{Encoder, Write};
use crate::settings::change::encode;
use crate::settings::metadata_command;
use crate::{Backend, Service};

impl Write for SetPush {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let device = by.device.ok_or_else(needs_connection)?.clone();
        match (PushToken::of(self.clone()), by.credential) {
            (Some(token), Some(credential)) if by.version >= version::SAFE_DEFAULTS => {
                let access = PushAccess::of(credential, by.service.unix_ms());
                access.command((by.user, &device), encode(&token)?)
            }
            (token, _) => {
                metadata_command(MetadataKey::Device(by.user.clone(), device), token.as_ref())
            }
        }
    }
}

impl Write for SetNotifications {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let (user, conversation) = (by.user.clone(), conversation_id(&self.conversation)?);
        Ok(match self.mentions && !self.on {
            true => Command::NotifyOfMentions { user, conversation },
            false => Command::SetPreferences {
                user,
                conversation,
                payload: PreferencesUpdate {
                    notifications: Some(self.on),
                    ..PreferencesUpdate::default()
                },
            },
        })
    }
}

impl Service {
    /// Turns a member's notifications on or off.
    pub async fn set_notifications(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        change: NotificationsChange,
    ) -> Result<Done, ErrorBody> {
        let (on, mentions) = (change.on, change.mentions == Some(true));
        conversation_id(id)?;
        self.as_user(
            user_id(user)?,
            build!(SetNotifications { conversation: id.into(), on, mentions }),
        )
        .await
    }

    /// Sets how a device is notified while it is offline; with `None`, not at all.
    pub async fn set_push(
        &self,
        by: &Backend,
        user: &str,
        device: &str,
        push: Option<PushRegistration>,
    ) -> Result<Done, ErrorBody> {
        if push.as_ref().is_some_and(|push| !(1..=MAX_PUSH_TOKEN_BYTES).contains(&push.token.len()))
        {
            return Err(bad_request(format!(
                "`token` must have 1 to {MAX_PUSH_TOKEN_BYTES} bytes"
            )));
        }
        check_text(
            "service",
            push.as_ref().and_then(|push| push.service.as_deref()),
            MAX_ID_BYTES,
        )?;
        let (token, service) = push.map_or((None, None), |push| (Some(push.token), push.service));
        let origin = Origin::backend(user_id(user)?, true).with_device(by, device_id(device)?);
        self.write(origin, build!(SetPush { token, service })).await
    }
}
