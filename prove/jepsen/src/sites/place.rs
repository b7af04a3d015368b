//! A hub's or a site's cluster, and calls to its HTTP API that outlast the loss of a node.

use anyhow::{Context as _, anyhow, bail};
use rand::seq::IndexedRandom as _;
use reqwest::Method;
use roost_client::protocol::{ErrorBody, ErrorCode, HistoryPage, Message};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::RwLock;

use crate::cluster::{Cluster, retry};

pub(super) struct Place {
    pub(super) name: &'static str,
    pub(super) cluster: Cluster,
    /// A restore excludes the writers, since it outdates the sequences and client IDs that they use.
    pub(super) history: RwLock<()>,
}

/// A node's final word on a request.
pub(super) type Response = Result<Value, ErrorBody>;

impl Place {
    pub(super) fn new(name: &'static str, cluster: Cluster) -> Self {
        Self { name, cluster, history: RwLock::default() }
    }

    /// A random node that runs.
    pub(super) fn any_node(&self) -> anyhow::Result<u64> {
        let mut nodes = self.cluster.numbers();
        nodes.retain(|node| self.cluster.is_up(*node));
        nodes.choose(&mut rand::rng()).copied().with_context(|| format!("{} is down", self.name))
    }

    /// One attempt at one node. It fails if another may do better.
    pub(super) async fn attempt(
        &self,
        node: u64,
        (method, path): (Method, &str),
        body: Option<&Value>,
    ) -> anyhow::Result<Response> {
        let (status, mut answer) = self.cluster.request(node, method, path, body.cloned()).await?;
        if status.is_success() && !answer.is_null() {
            return Ok(Ok(answer));
        }
        let error: ErrorBody = serde_json::from_value(answer["error"].take())?;
        if error.retry {
            bail!("{path} at {}: {}", self.name, error.message);
        }
        Ok(Err(error))
    }

    async fn ask(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> anyhow::Result<Response> {
        retry(|| async {
            self.attempt(self.any_node()?, (method.clone(), path), body.as_ref()).await
        })
        .await
    }

    /// Repeats a request until it succeeds or is refused. A refusal is an error.
    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> anyhow::Result<Value> {
        let response = self.ask(method, path, body).await?;
        response.map_err(|error| anyhow!("{} refuses {path}: {}", self.name, error.message))
    }

    /// Reads something that this place may lack.
    pub(super) async fn find<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Option<T>> {
        match self.ask(Method::GET, path, None).await? {
            Ok(found) => Ok(Some(serde_json::from_value(found)?)),
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            Err(error) => bail!("{} refuses {path}: {}", self.name, error.message),
        }
    }

    /// A conversation's newest messages, oldest first; none if this place lacks it.
    pub(super) async fn newest(&self, id: &str, limit: usize) -> anyhow::Result<Vec<Message>> {
        let page: Option<HistoryPage> = self.find(&newest_path(id, limit)).await?;
        Ok(page.map(|it| it.messages).unwrap_or_default())
    }

    /// All of a conversation's messages.
    pub(super) async fn messages(&self, id: &str) -> anyhow::Result<Vec<Message>> {
        let mut all = Vec::<Message>::new();
        loop {
            let after = all.last().map_or(0, |it| it.seq);
            let path = format!("/v1/conversations/{id}/messages?after={after}&limit=500");
            let Some(page) = self.find::<HistoryPage>(&path).await? else { return Ok(all) };
            all.extend(page.messages);
            if !page.more {
                return Ok(all);
            }
        }
    }
}

pub(super) fn newest_path(id: &str, limit: usize) -> String {
    format!("/v1/conversations/{id}/messages?limit={limit}")
}
