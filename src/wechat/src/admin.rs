//! Managing the bridges to WeChat official accounts.

use roost_api::Removed;
use roost_api::push::Pause;
use roost_api::wechat::{NewWeChatAccount, WeChatAccount, WeChatAccountSet, WeChatAccounts};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Condition;

use super::account::{Account, missing};
use super::api::Api;
use crate::WeChat;
use crate::needs::Admin;
use crate::needs::admin::{PAUSED, check_name};
use crate::needs::errors::{bad_request, error};
use crate::needs::limits::MAX_WECHAT_ACCOUNTS;
use crate::needs::settings::change::{change, update};
use crate::needs::settings::metadata_command;

impl WeChat {
    /// Creates or changes a bridge, which is not paused afterwards.
    pub async fn set_wechat_account(
        &self,
        _: &Admin,
        name: String,
        request: NewWeChatAccount,
    ) -> Result<WeChatAccountSet, ErrorBody> {
        check_name(&name)?;
        let (account, mut unchecked) = (Account::new(&self.options, &name, &request)?, None);
        if !request.skip_check {
            let api = Api::new(self, &account).map_err(|why| error(ErrorCode::Internal, why))?;
            if let Err(why) = api.access_token(None).await {
                if let Some(field) = why.wrong_field() {
                    return Err(bad_request(format!("`{field}`: {why}")));
                }
                unchecked = Some(why.to_string());
            }
        }
        update(self, || {
            // Before the others are read, so that none can be added unseen.
            let version = self.cluster().store().settings_version().unwrap_or(0);
            let mut others = self.reads.read_inline(Account::all)?;
            let existing = others.iter().find(|it| it.name == name && it.app_id == account.app_id);
            let previous_key = existing.and_then(|it| {
                if it.aes_key == account.aes_key { &it.previous_key } else { &it.aes_key }.clone()
            });
            let account = Account { previous_key, ..account.clone() };
            others.retain(|other| other.name != name);
            if others.len() >= MAX_WECHAT_ACCOUNTS {
                return Err(error(
                    ErrorCode::TooLarge,
                    format!("there are {MAX_WECHAT_ACCOUNTS} WeChat accounts already"),
                ));
            }
            let own = account.prefix();
            if let Some(other) = others
                .iter()
                .find(|it| it.prefix().starts_with(&own) || own.starts_with(&it.prefix()))
            {
                return Err(bad_request(format!(
                    "`name`: its followers' IDs could not be told from those of `{}`",
                    other.name
                )));
            }
            if self.reads.read_inline(|view| view.deletion(&account.user))?.is_some() {
                return Err(error(ErrorCode::NotFound, "`user`: this user was deleted"));
            }
            Ok((
                Some((
                    metadata_command(Account::metadata_key(&name)?, Some(&account))?,
                    Condition::Settings(version),
                )),
                (),
            ))
        })
        .await?;
        Ok(WeChatAccountSet { callback: format!("/v1/wechat/{name}"), name, unchecked })
    }

    /// Pauses or resumes a bridge's replies. Callbacks are stored all the same.
    pub async fn pause_wechat_account(
        &self,
        _: &Admin,
        name: &str,
        pause: Pause,
    ) -> Result<Pause, ErrorBody> {
        change(self, Account::metadata_key(name)?, |account: &mut Option<Account>| {
            account.as_mut().ok_or_else(missing)?.paused = pause.paused.then(|| PAUSED.to_owned());
            Ok(pause)
        })
        .await
    }

    /// Removes a bridge with its credentials. Its followers and their bindings stay.
    pub async fn remove_wechat_account(&self, _: &Admin, name: &str) -> Result<Removed, ErrorBody> {
        change(self, Account::metadata_key(name)?, |account: &mut Option<Account>| {
            account.take().ok_or_else(missing)
        })
        .await?;
        Ok(Removed { deleted: true })
    }

    /// The bridges, without their secrets.
    pub async fn list_wechat_accounts(&self, _: &Admin) -> Result<WeChatAccounts, ErrorBody> {
        self.read_barrier().await?;
        let (callbacks, replies) =
            (&self.metrics.outbound.callbacks, &self.metrics.outbound.wechat);
        let accounts = self.reads.view(Account::all).await?.into_iter().map(|account| {
            let Account { name, user, app_id, allow_plain, paused, .. } = account;
            let health = self.health().get(crate::needs::outbound::WECHAT, &name);
            WeChatAccount {
                user: user.to_string(),
                app_id,
                allow_plain,
                paused,
                received: callbacks.get(&name, "stored"),
                uncommitted: callbacks.get(&name, "uncommitted"),
                delivered: replies.get(&name, "delivered"),
                failed: replies.get(&name, "failed"),
                dropped: replies.get(&name, "dropped"),
                credentials_rejected: health.is_rejected(),
                last_error: health.last_error.lock().clone(),
                name,
            }
        });
        let status = self.cluster().status();
        Ok(WeChatAccounts {
            accounts: accounts.collect(),
            node: status.node,
            leader: status.leader,
        })
    }
}
