//! Bounds reply loops between bots.
//!
//! A reply's client ID encodes its chain and depth, so the limit survives leader changes. With three bots a chain also
//! branches, so the leader counts its replies as well.

use std::collections::BTreeMap;

use roost_storage::model::WebhookId;
use serde_json::Value;

use crate::webhooks::digest;

/// Chains whose replies are counted at a time.
const MAX_CHAINS: usize = 10_000;
/// The shared chain of all replies to `expired` events, which may have been bot replies but have lost their client IDs.
const EXPIRED: u32 = 0;

/// A reply's position in a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Link {
    /// 1 for a reply to a person.
    depth: u32,
    /// Identifies the event that began the chain.
    root: u32,
}

impl Link {
    /// The client id of a reply to the call that ends at `last`: the same whoever makes the call.
    pub(crate) fn client_id(self, hook: &WebhookId, last: u64, index: usize) -> String {
        let Self { depth, root } = self;
        format!("bot/{root:x}/{depth:x}/{:x}/{last:x}/{index:x}", digest(&[hook.as_str()]))
    }

    /// The link of an event, if it is a bot's reply.
    fn of(event: &Value, is_bot: impl Fn(&str) -> bool) -> Option<Self> {
        let message = &event["message"];
        let is_reply = event["kind"] == "message" && message["sender"].as_str().is_some_and(is_bot);
        let id = message["client_id"].as_str().filter(|_| is_reply)?.strip_prefix("bot/")?;
        let mut numbers = id.split('/').map(|part| u32::from_str_radix(part, 16).ok());
        Some(Self { root: numbers.next()??, depth: numbers.next()?? })
    }

    /// The link that begins a chain: identical for all bots that reply to one message.
    fn first(event: &Value) -> Self {
        let subject = match &event["message"]["seq"] {
            Value::Null => event["id"].to_string(),
            seq => format!("{} {seq}", event["conversation"]),
        };
        Self { depth: 1, root: (digest(&[&subject]) >> 32) as u32 }
    }
}

/// How often bots have replied to bots, by chain.
#[derive(Debug, Default)]
pub(crate) struct Chains(BTreeMap<u32, usize>);

impl Chains {
    /// The link of the replies to a call's events. Read marks begin no chain where there is one: an open chat window
    /// makes one for each message.
    pub(crate) fn link(&mut self, events: &[Value], is_bot: impl Fn(&str) -> bool) -> Link {
        let mut deepest = None;
        for event in events.iter().rev().filter(|event| event["kind"] != "read") {
            let expired = (event["kind"] == "expired").then_some(Link { depth: 1, root: EXPIRED });
            let Some(link) = expired.or_else(|| Link::of(event, &is_bot)) else {
                self.0.remove(&EXPIRED);
                return Link::first(event);
            };
            deepest = deepest.max(Some(link));
        }
        match deepest {
            Some(Link { depth, root }) => Link { depth: depth.saturating_add(1), root },
            None => Link::first(events.last().unwrap_or(&Value::Null)),
        }
    }

    /// Counts replies, unless their chain has reached the limit; 0 is no limit.
    pub(crate) fn admit(&mut self, link: Link, replies: usize, limit: u32) -> bool {
        if limit == 0 || link.depth == 1 || replies == 0 {
            return true;
        }
        if self.0.len() >= MAX_CHAINS && !self.0.contains_key(&link.root) {
            self.0.pop_last();
        }
        let count = self.0.entry(link.root).or_default();
        let is_admitted = link.depth <= limit && *count < limit as usize;
        *count += if is_admitted { replies } else { 0 };
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use roost_storage::limits::MAX_ID_BYTES;
    use serde_json::json;

    use super::*;

    fn message(sender: &str, client_id: &str) -> Value {
        let message = json!({ "seq": 1, "sender": sender, "client_id": client_id });
        json!({ "kind": "message", "conversation": "g", "message": message })
    }

    /// The replies to a person's message among bots that answer everything, while the person reads along.
    fn replies(bots: usize, limit: u32, forgets: bool) -> usize {
        let mut chains = Chains::default();
        let (mut messages, mut received) = (vec![message("ann", "bot/0/ff/")], 0);
        while received < messages.len() && messages.len() <= 1_000 {
            let events = [messages[received].clone(), json!({ "kind": "read" })];
            received += 1;
            for n in 0..bots {
                let name = format!("bot{n}");
                if forgets {
                    chains = Chains::default();
                }
                let link = chains.link(&events, |user| user.starts_with("bot"));
                if events[0]["message"]["sender"] != name && chains.admit(link, 1, limit) {
                    let id = link.client_id(&WebhookId::new(&name).unwrap(), 1, 0);
                    messages.push(message(&name, &id));
                }
            }
        }
        messages.len() - 1
    }

    #[test]
    fn a_chain_ends_at_its_limit() {
        assert_eq!(replies(2, 1, false), 2, "people always get replies");
        assert_eq!(replies(2, 10, false), 12);
        assert_eq!(replies(2, 10, true), 20, "whoever leads");
        assert_eq!(replies(5, 10, false), 15, "also where it branches");
        assert!(replies(2, 0, false) >= 1_000);
    }

    #[test]
    fn replies_to_expired_events_end_until_something_else_happens() {
        let mut chains = Chains::default();
        let mut replies = |event: Value| {
            let link = chains.link(&[event], |_| true);
            chains.admit(link, 1, 3)
        };
        assert_eq!((0..9).filter(|_| replies(json!({ "kind": "expired" }))).count(), 3);
        assert!(replies(message("ann", "1")) && replies(json!({ "kind": "expired" })));
    }

    #[test]
    fn the_longest_client_id_fits() {
        let link = Link { depth: u32::MAX, root: u32::MAX };
        assert!(link.client_id(&WebhookId::new("a").unwrap(), u64::MAX, 15).len() <= MAX_ID_BYTES);
    }
}
