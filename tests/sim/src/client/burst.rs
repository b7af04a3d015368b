//! Pipelined sends that exceed a small node's budget, and must stay in order.

use std::collections::BTreeMap;

use roost_protocol::Response;

use super::Client;
use crate::connection::Connection;
use crate::record::Caller;

impl Client {
    /// Sends several new messages before the first one is answered.
    pub(super) async fn burst(&mut self, connection: &mut Connection, caller: Caller) -> bool {
        let count = self.random.within(2, 8);
        let sends: Vec<_> = (0..count).map(|_| self.new_send()).collect();
        let calls: Vec<_> = sends.iter().map(|send| self.begin(caller, send)).collect();
        let results = connection.calls(sends.clone()).await;
        // The sends of one connection take effect in the order in which they were sent.
        let mut newest: BTreeMap<String, u64> = BTreeMap::new();
        let mut succeeded = true;
        for ((send, call), result) in sends.into_iter().zip(calls).zip(results) {
            if let Ok(Response::Sent(sent)) = &result {
                let before = newest.insert(sent.conversation.to_string(), sent.seq);
                if before.is_some_and(|before| before >= sent.seq) {
                    let what = format!("call {call} overtook one that its connection sent before");
                    self.shared.record.violate("order of sends", what);
                }
            }
            succeeded &= self.record_send(caller, call, send, result);
        }
        succeeded
    }
}
