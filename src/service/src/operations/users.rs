//! What a user has: tokens, a queue, conversations and devices. Also requests on a user's behalf.

use std::collections::BTreeMap;
use std::sync::Arc;

use roost_api::users::{
    ConversationList, ConversationsQuery, DEFAULT_TOKEN_TTL_S, Device, DeviceRemoval, Devices,
    MAX_TOKEN_TTL_S, NewToken, PushRegistration, QueueQuery, Token, UserRequest, UserResponse,
};
use roost_api::{Deleted, Freshness};
use roost_config::auth::{Grant, Rights};
use roost_protocol::limits::{MAX_ID_BYTES, MAX_PLACE_BYTES, MAX_PUSH_TOKEN_BYTES};
use roost_protocol::reply::{Noted, Page};
use roost_protocol::request::{Conversations, Pull, SetPush};
use roost_protocol::{
    AnyOperation, ConversationOrder, Encoding, ErrorBody, ErrorCode, OkBody, Operation,
    RequestError,
};
use roost_storage::command::{Attempt, Command};
use roost_storage::note::About;

use super::field;
use crate::commands::{self, Work, devices_own};
use crate::convert::{device_id, device_kind_out, user_id};
use crate::errors::{bad_request, error};
use crate::events::push::PushToken;
use crate::limits::check_text;
use crate::reads::answer::{Asker, answer};
use crate::settings::active;
use crate::signals::signal::Signal;
use crate::{Backend, Caller, Service, signers};

impl Service {
    /// Issues a token for a user.
    pub async fn create_token(&self, _: &Backend, wanted: &NewToken) -> Result<Token, ErrorBody> {
        let ttl_s = wanted.ttl_s.unwrap_or(DEFAULT_TOKEN_TTL_S);
        if !(1..=MAX_TOKEN_TTL_S).contains(&ttl_s) {
            return Err(bad_request(format!("`ttl_s` must be between 1 and {MAX_TOKEN_TTL_S}")));
        }
        let user = field("user", user_id(&wanted.user))?;
        let device = field("device", wanted.device.as_deref().map(device_id).transpose())?;
        signers::ensure_published(self).await?;
        let (grant, now_ms) =
            (Grant { user, device, rights: Rights::User, ttl_s }, self.cluster.unix_ms());
        let token = self.auth.signer().mint_at(&grant, now_ms);
        let token =
            token.map_err(|_| error(ErrorCode::Internal, "the token could not be signed"))?;
        Ok(Token { token, expires_at_ms: now_ms + ttl_s * 1_000 })
    }

    /// A page of a user's queue.
    pub async fn pull_queue(
        &self,
        _: &Backend,
        user: &str,
        query: QueueQuery,
    ) -> Result<Page, ErrorBody> {
        let QueueQuery { after, limit, mark, local } = query;
        let (user, deadline) = (user_id(user)?, self.deadline());
        // A position from before a restore means nothing now.
        let known = match &mark {
            Some(mark) => self.reads.gave(mark, deadline).await?,
            None => true,
        };
        let after = if known { after } else { 0 };
        let pull = Pull { after, limit, linearizable: !local, applied: None };
        self.reads.pull(user, pull, 0, deadline).await
    }

    /// A page of a user's conversations.
    pub async fn conversations(
        &self,
        _: &Backend,
        user: &str,
        query: ConversationsQuery,
    ) -> Result<ConversationList, ErrorBody> {
        let ConversationsQuery { order, after, limit, local } = query;
        let is_by_activity = order == Some(ConversationOrder::Activity);
        let most = if is_by_activity { MAX_PLACE_BYTES } else { MAX_ID_BYTES };
        check_text("after", after.as_deref(), most).map_err(|why| bad_request(why.message))?;
        let user = user_id(user)?;
        self.refreshed(local).await?;
        let page = Conversations { order, after, limit, applied: None };
        let page = self.reads.conversations(user.clone(), page).await?;
        self.reads.whole(user, OkBody::Conversations(page).into()).await.map(ConversationList)
    }

    /// A user's devices.
    pub async fn devices(
        &self,
        _: &Backend,
        user: &str,
        freshness: Freshness,
    ) -> Result<Devices, ErrorBody> {
        let user = user_id(user)?;
        self.refreshed(freshness.local).await?;
        let policy = active::load(self)?.policies.push_tokens;
        let look = self.reads.view(move |view| {
            let mut tokens = BTreeMap::new();
            for (id, note) in view.notes_of_devices(&user)? {
                tokens
                    .extend(PushToken::read(view, policy, (&user, &id), &note)?.map(|it| (id, it)));
            }
            let devices = view.devices(&user)?.into_iter().map(|(id, device)| Device {
                push: tokens
                    .remove(&id)
                    .map(|PushToken { token, service }| PushRegistration { token, service }),
                id: id.into(),
                kind: device_kind_out(device.kind),
                cursor: device.cursor,
                registered_at_ms: device.registered_at_ms,
            });
            Ok(Devices { devices: devices.collect() })
        });
        look.await
    }

    /// Removes a device with its cursor, and ends its connection. A valid token lets it in again, as a new device, unless
    /// that is revoked too.
    pub async fn remove_device(
        &self,
        by: &Backend,
        user: &str,
        device: &str,
        DeviceRemoval { revoke }: DeviceRemoval,
    ) -> Result<Deleted, ErrorBody> {
        let ids = (user_id(user)?, device_id(device)?);
        let removed = if revoke {
            let (_, applied) = self.revoke(ids.0, Some(ids.1)).await?;
            Deleted { deleted: true, applied }
        } else {
            self.commit_deletion(Command::RemoveDevice { user: ids.0, device: ids.1 }).await?
        };
        tracing::info!(by = by.user.as_str(), user, device, revoke, "removed a device");
        Ok(removed)
    }

    /// Sets how a device is notified while it is offline; with `None`, not at all.
    pub async fn set_push(
        &self,
        _: &Backend,
        user: &str,
        device: &str,
        push: Option<PushRegistration>,
    ) -> Result<Noted, ErrorBody> {
        let push = push.map(|PushRegistration { token, service }| PushToken { token, service });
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
        let about = About::Device(user_id(user)?, device_id(device)?);
        self.execute_as::<SetPush>(commands::set_push(about, push.as_ref())?).await
    }

    /// Executes one operation of the client protocol as this user.
    pub async fn request_as_user(
        &self,
        _: &Backend,
        user: &str,
        request: UserRequest,
    ) -> Result<UserResponse, ErrorBody> {
        let user = field("user", user_id(user))?;
        let operation = decode(request)?;
        let deadline = self.deadline();
        let response = match commands::work(&user, None, operation, Attempt(rand::random()))? {
            Work::Submit(command) => self.execute(Caller::Backend, command).await?.into(),
            Work::Look(query) => {
                self.refreshed(false).await?;
                let asker = Asker { user, device: None, signal: Arc::new(Signal::default()) };
                answer(self, asker, query, 0, deadline).await?
            }
            Work::Acknowledge { .. } | Work::TellTime => return Err(devices_own()),
        };
        Ok(UserResponse(response))
    }
}

/// Reads a request's one field as the client protocol does.
fn decode(UserRequest(mut request): UserRequest) -> Result<AnyOperation, ErrorBody> {
    request.insert("id".to_owned(), 0.into());
    let bytes = serde_json::to_vec(&request).map_err(|why| bad_request(why.to_string()))?;
    match Encoding::Json.decode_any_request(&bytes) {
        // They concern a device or a connection, and there is none.
        Ok((_, AnyOperation::Released(Operation::Connect(_) | Operation::Presence(_), _))) => {
            Err(devices_own())
        }
        Ok((_, operation)) => Ok(operation),
        Err(RequestError::Refused { code, message, .. }) => Err(error(code, message)),
        Err(RequestError::BadFrame(why)) => Err(bad_request(why)),
    }
}
