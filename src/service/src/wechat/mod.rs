//! Bridges to WeChat official accounts.
//!
//! Each follower is a [linked device](roost_storage::wechat::Link) of one user: its own, or one that a backend has bound.
//! Any node takes callbacks. The leader sends the replies, from that device's queue.
//!
//! | module | |
//! | --- | --- |
//! | [`account`] | an official account's settings |
//! | [`follower`] | what is remembered of a follower |
//! | [`envelope`], [`fields`] | verifying, decrypting and reading a callback |
//! | [`callback`] | storing it once |
//! | [`media`] | fetching its picture, recording or video afterwards |
//! | [`api`], [`failure`] | WeChat's API, and what its errors mean |
//! | [`compose`], [`turn`], [`replies`] | what a follower is sent, sending it, and when |
//! | [`watches`] | which followers' queues the leader is told of |

pub(crate) mod account;
pub(crate) mod api;
mod callback;
pub(crate) mod compose;
mod envelope;
mod failure;
mod fields;
pub(crate) mod follower;
pub(crate) mod media;
pub(crate) mod replies;
mod turn;
pub(crate) mod watches;
mod admin;
pub(crate) mod followers;

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use self::account::Account;
use self::api::Api;
use crate::Service;

pub use self::account::pause_all;

/// Maximum bytes of picture uploads in flight.
const UPLOAD_BYTES: usize = 64 * 1024 * 1024;

/// State shared by a node's bridges.
pub(crate) struct Bridges {
    /// Each account's client, with its access token.
    clients: Mutex<HashMap<String, Arc<Api>>>,
    uploads: Semaphore,
    downloads: Semaphore,
}

impl Default for Bridges {
    fn default() -> Self {
        Self {
            clients: Mutex::default(),
            uploads: Semaphore::new(UPLOAD_BYTES),
            downloads: Semaphore::new(media::MAX_DOWNLOADS),
        }
    }
}

impl Bridges {
    fn api(&self, service: &Service, account: &Account) -> Result<Arc<Api>, String> {
        let mut clients = self.clients.lock();
        if let Some(api) = clients.get(&account.name).filter(|api| api.is_for(account)) {
            return Ok(Arc::clone(api));
        }
        let api = Arc::new(Api::new(service, account)?);
        clients.insert(account.name.clone(), Arc::clone(&api));
        Ok(api)
    }
}
