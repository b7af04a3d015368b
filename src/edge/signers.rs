//! Whose tokens the cluster's nodes accept of each other. Each signs with a key of its own, and publishes the other half of
//! that, and of the key in its key folder, as a setting of the cluster. A key is retired for good.

use std::collections::BTreeMap;

use roost_cluster::{NodeId, host};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Gather as _;
use roost_storage::model::SettingId;
use roost_storage::note::About;
use serde::{Deserialize, Serialize};

use super::Context;
use super::errors::error;
use super::events::refresh;
use super::settings::{keep, read};
use crate::keys;

/// Keys from which on those of nodes that left are forgotten: a setting holds some forty.
const MANY: usize = 24;

/// Public keys by their names, each as the `x` of its JWK with the node that published it, `x@3`; empty for one that is
/// retired.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Signers(pub(super) BTreeMap<String, String>);

impl Signers {
    /// The keys alone.
    fn keys(&self) -> BTreeMap<String, String> {
        let key = |value: &String| value.split('@').next().unwrap_or_default().to_owned();
        self.0.iter().map(|(kid, value)| (kid.clone(), key(value))).gather()
    }

    /// Forgets keys of nodes that belong to the cluster no more, if there are many keys. Who has a token that one of
    /// them signed needs a new one.
    fn forget_gone(&mut self, is_member: impl Fn(NodeId) -> bool) {
        let gone = |value: &String| {
            let by = value.split_once('@').and_then(|(_, node)| node.parse().ok());
            by.is_some_and(|node| !is_member(node))
        };
        if self.0.len() > MANY {
            self.0.retain(|_, value| !gone(value));
        }
    }
}

fn about() -> About {
    About::Setting(SettingId::new("signers").expect("a short name"))
}

/// Takes up what this node knows of all keys.
pub(super) async fn take_up(context: &Context) -> Option<Signers> {
    let known = read::<Signers>(context, about()).await.ok()?.unwrap_or_default();
    context.auth.follow_nodes(&known.keys());
    Some(known)
}

/// Takes up the others' keys, and publishes this node's own where they are missing.
pub(super) async fn follow(context: &Context) {
    let Some(known) = take_up(context).await else { return };
    note_retired(context, &known).await;
    if published(context, known.clone()) == known {
        return;
    }
    // What another node writes at the same time may be lost: it looks again, as this one does.
    let Ok(()) = refresh(context).await else { return };
    let Ok(found) = read::<Signers>(context, about()).await else { return };
    let mut all = published(context, found.unwrap_or_default());
    let members = context.cluster.status().nodes;
    all.forget_gone(|node| members.contains_key(&node));
    // Older rules know no settings; the next look tries again.
    if let Err(why) = keep(context, about(), Some(&all)).await {
        tracing::debug!(why = why.message, "this node's token keys can't be published yet");
    }
}

/// These, and this node's.
fn published(context: &Context, mut known: Signers) -> Signers {
    for key in context.auth.signers() {
        let value = || format!("{}@{}", key.public_x(), context.cluster.node_id());
        known.0.entry(key.kid().to_owned()).or_insert_with(value);
    }
    known
}

/// Tells who signs tokens on this machine that the key folder's key is retired.
async fn note_retired(context: &Context, known: &Signers) {
    let shared = context.auth.signers().next().map(|key| key.kid().to_owned());
    let retired = shared.filter(|kid| known.0.get(kid).is_some_and(String::is_empty));
    let (Some(kid), Some(data)) = (retired, context.options.data.clone()) else { return };
    let noted = host::apart(move || {
        if keys::is_retired(&data, &kid) { Ok(()) } else { keys::note_retired(&data, &kid) }
    });
    if let Ok(Err(why)) = noted.await {
        tracing::warn!(%why, "`roost token` can't be told on this machine that its key is retired");
    }
}

/// All keys.
pub(super) async fn all(context: &Context) -> Result<Signers, ErrorBody> {
    refresh(context).await?;
    Ok(read::<Signers>(context, about()).await?.unwrap_or_default())
}

/// Has all nodes refuse the tokens of a key, from now on and for good.
pub(super) async fn retire(context: &Context, kid: &str) -> Result<(), ErrorBody> {
    let mut all = all(context).await?;
    let others = all.0.iter().filter(|(other, x)| *other != kid && !x.is_empty()).count();
    match all.0.get_mut(kid) {
        None => {
            return Err(error(ErrorCode::NotFound, "no node of this cluster has such a key"));
        }
        Some(_) if others == 0 => {
            return Err(error(ErrorCode::BadRequest, "this is the only key that signs tokens"));
        }
        Some(x) => x.clear(),
    }
    keep(context, about(), Some(&all)).await?;
    take_up(context).await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_nodes_that_left_make_room_for_others() {
        let all = |keys: usize| {
            let mut all: BTreeMap<_, _> =
                (0..keys).map(|n| (format!("k{n}"), format!("x@{n}"))).collect();
            all.insert("retired".to_owned(), String::new());
            Signers(all)
        };
        let left = |mut all: Signers| {
            all.forget_gone(|node| node >= 20);
            all.0.len()
        };
        assert_eq!(left(all(10)), 11, "there is room");
        assert_eq!(left(all(30)), 11, "10 members' and the retired one");
        assert_eq!(all(1).keys()["k0"], "x");
    }
}
