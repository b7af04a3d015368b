//! The link between a site and its hub: a [`Net`] of its own, in place of HTTPS.
//!
//! So a call or its answer may be delayed or lost, and a call may arrive twice, or after the site has given up on it.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_sites::{Failure, Sites, Transport};
use roost_storage::sites::{self, Secret};
use roost_storage::store::Store;
use tokio::time::timeout;

use super::disclosure::Disclosure;
use super::plan::{LinkFault, LinkTrouble, SitePlan};
use crate::net::{Envelope, Host, Net, Payload};
use crate::plan::WARMUP_MS;
use crate::random::Random;
use crate::trace::Trace;

/// The address of all of the site's nodes. The hub's nodes have their own numbers, which are lower.
const SITE: Host = 10;
/// How long a call may take beyond its extra time, as over HTTPS.
const STALL: Duration = Duration::from_secs(15);

/// The first byte of a response, in place of an HTTP status.
const OK: u8 = 0;
const UNAUTHORIZED: u8 = 1;
const FAILED: u8 = 2;

pub(super) struct Link {
    net: Net,
    troubles: Vec<LinkTrouble>,
    random: Random,
    trace: Trace,
}

impl Link {
    pub(super) fn new(plan: &SitePlan, random: &Random, trace: Trace) -> Self {
        let net = Net::new(random.fork("link"), plan.conditions.clone(), trace.clone());
        Self { net, troubles: Vec::new(), random: random.fork("addresses"), trace }
    }

    pub(super) fn hub_end(&self, disclosure: Disclosure) -> LinkEnd {
        LinkEnd(End::Hub(self.net.clone(), disclosure))
    }

    pub(super) fn site_end(&self, hub_nodes: u64) -> LinkEnd {
        let target = Arc::new(Mutex::new((1, self.random.clone())));
        let (net, trace) = (self.net.clone(), self.trace.clone());
        LinkEnd(End::Site(SimTransport { net, hub_nodes, target, trace }))
    }

    pub(super) fn deliver(&self, now_ms: u64) {
        self.net.deliver(now_ms);
    }

    /// Applies the faults that are active now.
    pub(super) fn follow(&mut self, faults: &[LinkFault], now_ms: u64) {
        self.net.set_fault_free(now_ms < WARMUP_MS);
        let active = faults.iter().filter(|it| (it.at_ms..it.at_ms + it.for_ms).contains(&now_ms));
        let troubles: Vec<_> = active.map(|fault| fault.trouble).collect();
        if troubles != self.troubles {
            self.set(troubles);
        }
    }

    /// Ends the random faults, and all troubles but these.
    pub(super) fn heal_except(&mut self, troubles: &[LinkTrouble]) {
        self.net.set_fault_free(true);
        self.set(troubles.to_vec());
    }

    fn set(&mut self, troubles: Vec<LinkTrouble>) {
        self.trace.line(&format!("the link's troubles are {troubles:?}"));
        let (mut cut, mut slowest_ms) = (BTreeSet::new(), 0);
        let (up, down) = ((1..SITE).map(|id| (SITE, id)), (1..SITE).map(|id| (id, SITE)));
        for trouble in &troubles {
            match *trouble {
                LinkTrouble::Cut => cut.extend(up.clone().chain(down.clone())),
                LinkTrouble::LosesRequests => cut.extend(up.clone()),
                LinkTrouble::LosesResponses => cut.extend(down.clone()),
                LinkTrouble::Slow { round_trip_ms } => slowest_ms = slowest_ms.max(round_trip_ms),
            }
        }
        self.net.set_round_trip(slowest_ms);
        self.net.cut(cut);
        self.troubles = troubles;
    }
}

/// A cluster's end of a link.
pub(crate) struct LinkEnd(End);

enum End {
    Hub(Net, Disclosure),
    Site(SimTransport),
}

impl LinkEnd {
    /// Connects a node that is starting. Call it before the node's jobs run, which would choose HTTPS.
    pub(crate) fn attach(&self, id: Host, sites: &Arc<Sites>, store: &Arc<Store>) {
        match &self.0 {
            End::Site(transport) => sites.start_link(Box::new(transport.clone())),
            End::Hub(net, disclosure) => {
                let (net, disclosure) = (net.clone(), disclosure.clone());
                let (sites, store) = (sites.clone(), store.clone());
                tokio::spawn(Arc::new(HubNode { id, net, sites, store, disclosure }).listen());
            }
        }
    }
}

/// A site's way to its hub. It stays with one of the hub's nodes until a call fails.
#[derive(Clone)]
struct SimTransport {
    net: Net,
    hub_nodes: u64,
    target: Arc<Mutex<(Host, Random)>>,
    trace: Trace,
}

impl SimTransport {
    async fn send(&self, bytes: Bytes, extra_time: Duration) -> Result<Bytes, Failure> {
        let node = self.target.lock().0;
        let request = |call| Payload::Request { call, conn: 0, bytes };
        let response = timeout(STALL + extra_time, self.net.call(SITE, node, 0, request)).await;
        let response = response.map_err(|_| Failure::Stall)?.ok().flatten();
        let response = response.ok_or_else(|| Failure::Other("the connection broke".to_owned()))?;
        match response[0] {
            OK => Ok(response.slice(1..)),
            UNAUTHORIZED => Err(Failure::Unknown),
            _ => Err(Failure::Other(String::from_utf8_lossy(&response[1..]).into_owned())),
        }
    }
}

impl Transport for SimTransport {
    fn call<'a>(
        &'a self,
        link: &'a sites::Link,
        body: Vec<u8>,
        extra_time: Duration,
    ) -> Pin<Box<dyn Future<Output = Result<Bytes, Failure>> + Send + 'a>> {
        Box::pin(async move {
            let result = self.send([&link.key[..], &body].concat().into(), extra_time).await;
            if let Err(why) = &result {
                let (node, random) = &mut *self.target.lock();
                self.trace.line(&format!("a call to the hub's node {node} fails: {why}"));
                *node = random.within(1, self.hub_nodes);
            }
            result
        })
    }
}

/// A hub's node, as one site reaches it.
struct HubNode {
    id: Host,
    net: Net,
    sites: Arc<Sites>,
    store: Arc<Store>,
    disclosure: Disclosure,
}

impl HubNode {
    async fn listen(self: Arc<Self>) {
        let mut inbox = self.net.listen(self.id);
        while let Some(Envelope { payload, .. }) = inbox.recv().await {
            if let Payload::Request { call, bytes, .. } = payload {
                tokio::spawn(Box::pin(self.clone().respond(call, bytes)));
            }
        }
    }

    async fn respond(self: Arc<Self>, call: u64, request: Bytes) {
        let response = match self.serve(&request).await {
            Ok(answer) => [&[OK], &answer[..]].concat(),
            Err(why) if why.code == ErrorCode::Unauthorized => vec![UNAUTHORIZED],
            Err(why) => [&[FAILED], why.message.as_bytes()].concat(),
        };
        self.net.send(self.id, SITE, Payload::Reply { call, bytes: Some(response.into()) });
    }

    async fn serve(&self, request: &[u8]) -> Result<Vec<u8>, ErrorBody> {
        let (key, call) = request.split_at(size_of::<Secret>());
        let (name, key) = (self.disclosure.site(), URL_SAFE_NO_PAD.encode(key));
        let applied = || self.store.applied_state().applied.map_or(0, |last| last.index);
        let caller = self.sites.authenticate(name.as_str(), &key).await?;
        let first = applied();
        let answer = self.sites.serve(&caller, call).await?;
        self.disclosure.record(first..=applied(), call, &answer);
        Ok(answer)
    }
}

/// Its node has stopped, so the calls to it break.
impl Drop for HubNode {
    fn drop(&mut self) {
        self.net.forget(self.id);
    }
}
