//! The nodes' token signing keys. Each node signs with its own, and publishes its public key, and that of the key in its
//! key directory, as a cluster setting. A key stays valid until it is retired, even after its node has left. Retirement
//! is permanent, and a node that has no valid key left makes a new one.

use std::collections::BTreeMap;

use roost_cluster::{NodeId, host};
use roost_config::auth::SigningKey;
use roost_config::keys;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::model::SettingId;
use roost_storage::store::{MetadataKey, Store};
use roost_storage::{Fault, Gather as _};

use crate::Service;
use crate::errors::{bad_request, error};
use crate::settings::change::{Write, encode, swap, update};
use crate::settings::{active, decode, keep, metadata_command, stored};

/// The number of settings records ("pages") for keys. Each holds about forty, and they fill in order.
const PAGES: usize = 16;
/// Bytes that a new key leaves free in a setting, for the numbers of further nodes that hold its keys.
const SPARE_BYTES: usize = 512;

/// Public keys by key ID. A value is the JWK's `x` followed by the IDs of the nodes that hold the key, as in `x@3@4`;
/// empty if retired.
type Page = BTreeMap<String, String>;

/// All published keys, by page.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Signers(Vec<Page>);

/// A signing key's record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    /// The `x` of its JWK; empty once it is retired.
    x: String,
    /// The nodes that hold its private half, or did; none once it is retired.
    pub nodes: Vec<NodeId>,
}

impl Key {
    fn of(value: &str) -> Self {
        let mut parts = value.split('@');
        let x = parts.next().unwrap_or_default().to_owned();
        Self { x, nodes: parts.filter_map(|node| node.parse().ok()).collect() }
    }

    /// Whether the key no longer signs tokens that nodes accept.
    pub(crate) fn is_retired(&self) -> bool {
        self.x.is_empty()
    }
}

impl Signers {
    /// The keys by their names. A key that two nodes published at once in two settings is retired if one says so.
    pub fn keys(&self) -> BTreeMap<String, Key> {
        let mut keys = BTreeMap::new();
        for (kid, value) in self.0.iter().flatten() {
            if value.is_empty() || !keys.contains_key(kid) {
                keys.insert(kid.clone(), Key::of(value));
            }
        }
        keys
    }

    fn entry(&mut self, kid: &str) -> Option<&mut String> {
        self.0.iter_mut().find_map(|page| page.get_mut(kid))
    }

    /// Records that a node holds a key, unless that is retired.
    fn publish(&mut self, kid: &str, x: &str, node: NodeId) -> Result<(), ErrorBody> {
        if let Some(value) = self.entry(kid) {
            if !value.is_empty() && !Key::of(value).nodes.contains(&node) {
                *value = format!("{value}@{node}");
            }
            return Ok(());
        }
        let value = format!("{x}@{node}");
        let bytes = |kid: &str, value: &str| kid.len() + value.len() + r#""":"","#.len();
        let fits = |page: &Page| {
            let used: usize = page.iter().map(|(kid, value)| bytes(kid, value)).sum();
            used + bytes(kid, &value) + SPARE_BYTES <= MAX_METADATA_BYTES
        };
        let index = self.0.iter().position(fits).unwrap_or(self.0.len());
        if index == PAGES {
            let message = "the cluster has too many token keys: retire those of removed nodes";
            return Err(error(ErrorCode::TooLarge, message));
        }
        self.0.resize_with(self.0.len().max(index + 1), Page::new);
        self.0[index].insert(kid.to_owned(), value);
        Ok(())
    }

    /// Whether this is the only valid key.
    fn is_last(&self, kid: &str) -> bool {
        let valid = self.keys().into_iter().filter(|(_, key)| !key.is_retired());
        valid.map(|(kid, _)| kid).eq([kid])
    }

    fn retire(&mut self, kid: &str) -> Result<(), ErrorBody> {
        let is_last = self.is_last(kid);
        match self.entry(kid) {
            None => Err(error(ErrorCode::NotFound, "no node of this cluster has such a key")),
            Some(_) if is_last => Err(bad_request("this is the only key that signs tokens")),
            Some(value) => {
                value.clear();
                Ok(())
            }
        }
    }
}

fn metadata_key(page: usize) -> MetadataKey {
    let name = if page == 0 { "signers".to_owned() } else { format!("signers-{}", page + 1) };
    MetadataKey::Setting(SettingId::new(name).expect("a short name"))
}

/// All keys, as this node has them.
fn known(service: &Service) -> Result<Signers, ErrorBody> {
    let pages = (0..PAGES).map_while(|page| stored(service, &metadata_key(page)).transpose());
    pages.collect::<Result<_, _>>().map(Signers)
}

/// Whether any key was retired, as far as this node knows.
pub(crate) fn has_retired(service: &Service) -> Result<bool, ErrorBody> {
    Ok(known(service)?.keys().values().any(Key::is_retired))
}

fn stored_in(store: &Store) -> Result<Signers, Fault> {
    let records = (0..PAGES)
        .map_while(|page| store.view(|view| view.metadata(&metadata_key(page))).transpose());
    let pages = records.map(|record| Ok(decode(Some(&record?)).unwrap_or_default()));
    pages.collect::<Result<_, Fault>>().map(Signers)
}

/// The names of the keys whose tokens a store accepts.
pub fn valid_in(store: &Store) -> Result<Vec<String>, Fault> {
    let keys = stored_in(store)?.keys().into_iter();
    Ok(keys.filter(|(_, key)| !key.is_retired()).map(|(kid, _)| kid).collect())
}

/// The commands that retire in a store the keys that are retired in a later one.
pub(crate) fn carry_over(store: &Store, later: &Store) -> Result<Vec<Command>, Fault> {
    let old = stored_in(store)?;
    let mut new = old.clone();
    for (kid, _) in stored_in(later)?.keys().iter().filter(|(_, key)| key.is_retired()) {
        // Also one that is unknown here, since the key directory may have it. It fitted into the later pages.
        let _ = new.publish(kid, "", 0);
        new.entry(kid).into_iter().for_each(String::clear);
    }
    let changed = new.0.iter().enumerate().filter(|(index, it)| old.0.get(*index) != Some(it));
    let command = |(index, page)| metadata_command(metadata_key(index), Some(page)).ok();
    Ok(changed.filter_map(command).collect())
}

/// The write that makes a change of one key.
fn plan(
    service: &Service,
    change: impl FnOnce(&mut Signers) -> Result<(), ErrorBody>,
) -> Result<(Write, ()), ErrorBody> {
    let records =
        (0..PAGES).map_while(|page| service.reads.metadata(&metadata_key(page)).transpose());
    let records: Vec<_> = records.collect::<Result<_, _>>()?;
    let old =
        Signers(records.iter().map(|record| decode(Some(record)).unwrap_or_default()).collect());
    let mut new = old.clone();
    change(&mut new)?;
    let mut pages = new.0.iter().enumerate();
    let Some((index, page)) = pages.find(|(index, page)| old.0.get(*index) != Some(page)) else {
        return Ok((None, ()));
    };
    Ok((swap(&metadata_key(index), records.get(index).cloned(), Some(encode(page)?)), ()))
}

/// Accepts the tokens of the keys that this node knows of.
pub(crate) fn load_keys(service: &Service) -> Result<(), ErrorBody> {
    let keys = known(service)?.keys().into_iter().map(|(kid, key)| (kid, key.x));
    service.change_keys(|auth| auth.follow_nodes(&keys.gather()));
    Ok(())
}

/// Publishes this node's missing keys. Returns whether all are published.
pub(crate) async fn follow(service: &Service) -> bool {
    let _changing = service.changing_signer.lock().await;
    let Ok(known) = known(service) else { return false };
    record_retired(service, &known).await;
    if let Err(why) = renew_if_all_retired(service, &known).await {
        tracing::error!(
            "this node's token keys are retired, and it cannot make a new one: {why:#}"
        );
        return false;
    }
    let node = service.cluster.node_id();
    for key in service.auth.signers() {
        let publish = |all: &mut Signers| all.publish(key.kid(), key.public_x(), node);
        let mut requested = known.clone();
        if publish(&mut requested).is_ok() && requested == known {
            continue;
        }
        // Older state machine versions have no settings; the next poll retries.
        if let Err(why) = update(service, || plan(service, publish)).await {
            if why.code == ErrorCode::TooLarge {
                tracing::error!(why = why.message, "this node's token key cannot be published");
                continue;
            }
            tracing::debug!(why = why.message, "this node's token keys can't be published yet");
            return false;
        }
    }
    true
}

/// The key that this node signs with. It is published first if the node has just joined, or has replaced it.
///
/// # Errors
/// `not_available` if the other nodes would refuse its tokens.
pub async fn signer(service: &Service) -> Result<&SigningKey, ErrorBody> {
    let accepted = || {
        // If the store is unavailable, the keys are as they were last read.
        let _ = active::load(service);
        let key = service.auth.signer();
        // The node's own key signs only once it is published, and older versions have no published keys.
        let is_refused =
            service.auth.signers().next().is_some_and(|first| first.kid() == key.kid())
                && known(service).is_ok_and(|all| {
                    !all.0.is_empty() && all.keys().get(key.kid()).is_none_or(Key::is_retired)
                });
        (!is_refused).then_some(key)
    };
    if let Some(key) = accepted() {
        return Ok(key);
    }
    if Box::pin(follow(service)).await {
        service.await_own_writes().await?;
    }
    accepted()
        .ok_or_else(|| error(ErrorCode::NotAvailable, "this node's token key is not published yet"))
}

/// Gives this node a new key if it has no other left.
async fn renew_if_all_retired(service: &Service, known: &Signers) -> anyhow::Result<()> {
    let known = known.keys();
    if service.auth.signers().all(|key| known.get(key.kid()).is_some_and(Key::is_retired)) {
        renew(service).await?;
    }
    Ok(())
}

/// Replaces this node's own key. The caller holds `changing_signer`.
async fn renew(service: &Service) -> anyhow::Result<()> {
    if let Some(kid) = service.auth.signers().last().map(|key| key.kid().to_owned())
        && let Some(data) = service.options.data.clone()
    {
        let new = host::run_blocking(move || keys::TokenKeys::renew(&data, &kid)).await??;
        service.auth.replace_own(&new)?;
        tracing::info!(kid = new.kid, "made a new token key, since this node has no other left");
    }
    Ok(())
}

/// Records for local token signers that the key directory's key is retired.
async fn record_retired(service: &Service, known: &Signers) {
    let shared = service.auth.signers().next().map(|key| key.kid().to_owned());
    let retired = shared.filter(|kid| known.keys().get(kid).is_some_and(Key::is_retired));
    let (Some(kid), Some(data)) = (retired, service.options.data.clone()) else { return };
    let recorded = host::run_blocking(move || {
        if keys::is_retired(&data, &kid) { Ok(()) } else { keys::note_retired(&data, &kid) }
    });
    if let Ok(Err(why)) = recorded.await {
        tracing::warn!(%why, "cannot tell `roost token` on this machine that its key is retired");
    }
}

/// All keys.
pub async fn all(service: &Service) -> Result<Signers, ErrorBody> {
    service.read_barrier().await?;
    known(service)
}

/// Permanently revokes a key's tokens on all nodes, and all file URLs: its holder could read their key in a backup.
pub(crate) async fn retire(service: &Service, kid: &str) -> Result<(), ErrorBody> {
    if all(service).await?.is_last(kid) {
        // First its successor, so that the cluster always has a key.
        let changing = service.changing_signer.lock().await;
        renew(service).await.map_err(|why| {
            error(
                ErrorCode::Internal,
                format!("cannot make a key to replace the last one: {why:#}"),
            )
        })?;
        drop(changing);
        Box::pin(follow(service)).await;
    }
    update(service, || plan(service, |all| all.retire(kid))).await?;
    // The next request for a URL creates another.
    let discarded = keep(service, crate::files::url_key_setting(), None::<&()>).await;
    // Before the answer, so that the operator's next command signs with another key.
    record_retired(service, &known(service)?).await;
    discarded
}

/// The valid keys that a node holds and no other member does, by this node's state.
pub(crate) fn exclusive_keys(service: &Service, node: NodeId) -> Result<Vec<String>, ErrorBody> {
    let members = service.cluster.status().nodes;
    let is_remaining = |holder: &NodeId| *holder != node && members.contains_key(holder);
    let keys = known(service)?.keys().into_iter();
    let own =
        keys.filter(|(_, key)| key.nodes.contains(&node) && !key.nodes.iter().any(is_remaining));
    // This node may not have published its keys yet.
    let is_here = |kid: &String| service.auth.signers().any(|key| key.kid() == kid);
    let here_stays = service.cluster.node_id() != node;
    Ok(own.map(|(kid, _)| kid).filter(|kid| !(here_stays && is_here(kid))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_key_is_forgotten_however_many_nodes_came_and_went() {
        let (mut all, x) = (Signers::default(), "x".repeat(43));
        let kid = |node: u64| format!("{node:043}");
        let published =
            (1..).take_while(|node| all.publish(&kid(*node), &x, *node).is_ok()).count();
        assert!(published > 500, "{published}");
        assert_eq!(all.keys().len(), published);
        assert!(all.0.iter().all(|page| encode(page).unwrap().len() <= MAX_METADATA_BYTES));
        // Retired keys free their slots, and stay retired.
        (1..=4).for_each(|node| all.retire(&kid(node)).unwrap());
        all.publish(&kid(9_999), &x, 9_999).unwrap();
        all.publish(&kid(1), &x, 1).unwrap();
        assert!(all.keys()[&kid(1)].is_retired());
    }

    #[test]
    fn a_key_names_each_of_its_holders_once() {
        let mut all = Signers::default();
        for node in [1, 2, 1] {
            all.publish("shared", "x", node).unwrap();
        }
        assert_eq!(all.keys()["shared"], Key { x: "x".to_owned(), nodes: vec![1, 2] });
        assert_eq!(all.retire("shared").unwrap_err().code, ErrorCode::BadRequest);
        assert_eq!(all.retire("other").unwrap_err().code, ErrorCode::NotFound);
    }
}
