//! The callers of a write, and the checks that apply to each.

use std::sync::Arc;

use roost_config::auth::Credential;
use roost_storage::command::Attempt;
use roost_storage::model::{DeviceId, UserId};

use crate::Backend;
use crate::devices::session::DeviceSession;
use crate::filter::Author;

/// The interface that a write came by.
#[derive(Debug, Clone)]
pub enum Caller {
    /// A user's device, over WebSocket or QUIC.
    Device(Arc<DeviceSession>),
    /// The application's backend, over HTTP. Unless it is privileged, it has only the rights of the user that it names.
    Backend { is_privileged: bool },
    /// A bot, in its reply to a webhook call.
    Bot,
    /// A follower of a WeChat official account, who wrote a message or caused an event.
    Bridge { is_event: bool },
}

/// The checks that depend on the cluster's settings.
#[derive(Clone, Copy)]
pub(crate) struct Checks<'a> {
    /// The device whose token, rate limits and policies are checked.
    pub(crate) device: Option<&'a DeviceSession>,
    /// Its author kind for the filter; `None` if it is never filtered.
    pub(crate) filter: Option<Author>,
}

impl Caller {
    /// This is the only list of exemptions. No caller is exempt from validation, from the command budget, or from the roles
    /// and bans that `apply` enforces.
    pub(crate) fn checks(&self) -> Checks<'_> {
        let (device, filter) = match self {
            Self::Device(device) => (Some(&**device), Some(Author::User)),
            Self::Backend { .. } => (None, Some(Author::Backend)),
            Self::Bridge { is_event: false } => (None, Some(Author::User)),
            // The backend must receive events, above all of an unsubscription.
            Self::Bot | Self::Bridge { is_event: true } => (None, None),
        };
        Checks { device, filter }
    }
}

/// A write's caller and acting user.
#[derive(Debug)]
pub struct Origin {
    pub(crate) caller: Caller,
    /// The acting user, whose budget share is charged; [`UserId::feed`] if there is none.
    pub(crate) user: UserId,
    pub(crate) device: Option<DeviceId>,
    pub(crate) attempt: Attempt,
    /// The token of a backend that acts for a device.
    backend: Option<Backend>,
}

impl Origin {
    /// The origin of a connected device's write.
    pub fn device(session: &Arc<DeviceSession>, attempt: Attempt) -> Self {
        let (user, device) = (session.user.clone(), Some(session.device.clone()));
        Self { caller: Caller::Device(Arc::clone(session)), user, device, attempt, backend: None }
    }

    pub(crate) fn backend(user: UserId, is_privileged: bool) -> Self {
        Self {
            caller: Caller::Backend { is_privileged },
            user,
            device: None,
            attempt: Attempt(rand::random()),
            backend: None,
        }
    }

    pub(crate) fn with_device(self, by: &Backend, device: DeviceId) -> Self {
        Self { device: Some(device), backend: Some(by.clone()), ..self }
    }

    /// The token with which somebody acts for the device.
    pub(crate) fn credential(&self) -> Option<&Credential> {
        match &self.caller {
            Caller::Device(session) => Some(&session.lease),
            _ => Some(self.backend.as_ref()?),
        }
    }
}
