//! A simulated client's sends: new messages with `data`, mentions and replies up to their limits, and retries of earlier
//! ones.

use std::collections::BTreeMap;

use roost_checker::history::{Answer, Op};
use roost_protocol::limits::{
    MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_ID_BYTES, MAX_MENTIONS,
};
use roost_protocol::{CompactString, Request, Response, SendMessage, Target, build};

use super::{Client, KnownMessage};
use crate::connection::{CallError, Connection};
use crate::record::Caller;

/// A send that may have to be repeated.
pub(super) type PendingSend = Request;

impl Client {
    fn next_send(&mut self) -> PendingSend {
        if self.random.percent(70)
            && let Some(send) = self.unconfirmed.pop()
        {
            return send;
        }
        if self.random.percent(5)
            && let Some(send) = self.last_acked.clone()
        {
            return send;
        }
        self.new_send()
    }

    pub(super) fn new_send(&mut self) -> PendingSend {
        let groups = self.own_groups();
        let target = if self.only_new {
            // Nobody can mute, ban or block it there.
            Target::User(CompactString::new(&self.user))
        } else if groups.is_empty() || self.random.percent(30) {
            Target::User(self.any_user())
        } else {
            Target::Conversation(self.random.pick(&groups).clone())
        };
        let client_id = self.client_id();
        let padding = *self.random.pick(&[0, 0, 0, 40, 400, 3_000]);
        let mut body = format!("{client_id} {}", "x".repeat(padding));
        // Some expire within the run, some when a clock jumps, some never.
        let lifetimes = [300, 5_000, 60_000, 2 * 3_600_000, 10 * 24 * 3_600_000];
        let ttl_ms = self.random.percent(20).then(|| *self.random.pick(&lifetimes));
        let has_extras = !self.only_new && self.random.percent(self.shared.other_ops_percent);
        let extras = if has_extras { self.extras(&target) } else { SendMessage::default() };
        if has_extras && self.random.within(0, 199) == 0 {
            body += &"y".repeat(MAX_BODY_BYTES - body.len());
        }
        let content_type = has_extras.then(|| self.text(MAX_CONTENT_TYPE_BYTES));
        let content_type = content_type.filter(|text| !text.is_empty());
        Request::Send(build!(SendMessage {
            target,
            client_id,
            body: body.into_bytes().into(),
            content_type,
            ttl_ms,
            ..extras
        }))
    }

    /// A message that has only its rarely used fields.
    fn extras(&mut self, target: &Target) -> SendMessage {
        let newest = match target {
            Target::Conversation(id) => {
                let all = self.shared.messages.lock();
                all.iter().rev().find(|known| known.conversation == *id).map(|known| known.seq)
            }
            Target::User(_) => None,
        };
        let mut mentions = Vec::new();
        if self.random.percent(40) {
            mentions.push(self.any_user());
        }
        if self.random.percent(5) {
            let unknown_user = |n| CompactString::new(format!("{n:x>MAX_ID_BYTES$}"));
            mentions.extend((mentions.len()..MAX_MENTIONS).map(unknown_user));
        }
        build!(SendMessage {
            reply_to: newest.filter(|_| self.random.percent(40)),
            mentions,
            data: self.data(),
            silent: self.random.percent(20)
        })
    }

    /// Application data: none, a little, or as much as there may be.
    pub(super) fn data(&mut self) -> BTreeMap<CompactString, CompactString> {
        let text = self.text(MAX_DATA_BYTES - 1);
        if text.is_empty() { BTreeMap::new() } else { [("k".into(), text)].into() }
    }

    /// A text that is empty, short, or as long as the limit.
    pub(super) fn text(&mut self, limit: usize) -> CompactString {
        let bytes = *self.random.pick(&[0, 5, 5, 5, limit]);
        let word = format!("{:08x}", self.random.next() >> 32);
        word.repeat(bytes.div_ceil(word.len()))[..bytes].into()
    }

    /// A new client ID.
    pub(super) fn client_id(&mut self) -> CompactString {
        self.sends += 1;
        format!("{}-{}", self.process, self.sends).into()
    }

    /// One of the users who have clients.
    pub(super) fn any_user(&mut self) -> CompactString {
        CompactString::new(&self.random.pick(&self.shared.users).0)
    }

    /// The groups that it believes its user to be in.
    pub(super) fn own_groups(&self) -> Vec<CompactString> {
        let all = self.shared.groups.lock();
        let own = all.iter().filter(|(_, members)| members.contains(&self.user));
        own.map(|(id, _)| CompactString::new(id)).collect()
    }

    /// Sends a new message or retries an earlier one.
    pub(crate) async fn send(&mut self, connection: &mut Connection, caller: Caller) -> bool {
        let send = self.next_send();
        let call = self.begin(caller, &send);
        let result = connection.call(send.clone()).await;
        self.record_send(caller, call, send, result)
    }

    /// Records an invocation and returns its call ID.
    pub(super) fn begin(&self, caller: Caller, operation: &Request) -> u64 {
        self.shared.record.begin(caller, Op::of(&self.user, &self.device, operation))
    }

    /// Records a send's outcome; returns whether the connection is still usable.
    pub(super) fn record_send(
        &mut self,
        caller: Caller,
        call: u64,
        send: PendingSend,
        result: Result<Response, CallError>,
    ) -> bool {
        match result {
            Ok(ref ok @ Response::Sent(ref sent)) => {
                self.applied = self.applied.max(sent.applied);
                self.last_acked = Some(send);
                let (conversation, sender) = (sent.conversation.clone(), self.user.clone());
                self.shared.messages.lock().push(KnownMessage {
                    conversation,
                    seq: sent.seq,
                    sender,
                });
                self.shared.record.ok(caller, call, Answer::of(ok));
                true
            }
            result => {
                self.unconfirmed.push(send);
                self.record_failure(caller, call, result)
            }
        }
    }
}
