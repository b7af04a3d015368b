//! A group's owner adds a member at one node and removes it at another, or the reverse, while the leader's response to the
//! first node is [late or lost](crate::late). That node then forwards its request again, which must not undo the second.

use std::time::Duration;

use roost_checker::history::Answer;
use roost_protocol::{
    AddMembers, CompactString, ConversationKind, CreateConversation, RemoveMembers, Request,
    Response, build,
};
use tokio::time::sleep;

use super::Client;
use crate::backend::Backend;
use crate::connection::Connection;
use crate::late::ResponseFault;
use crate::record::Caller;

/// The pause between rounds, and between a round's two requests.
const PAUSE: Duration = Duration::from_millis(250);
/// How long a response is held: within the timeout of a forward if it is lost, and otherwise beyond it.
const DELAYS: [(u64, bool); 3] = [(600, true), (1_500, true), (3_500, false)];

/// Runs two devices of one user until the workload stops.
pub(crate) async fn toggle_member([mut first, mut second]: [Client; 2], backend: Backend) {
    backend.ready().await;
    let (net, member) = (first.shared.net.clone(), CompactString::new(&first.shared.users[1].0));
    let mut group = None;
    while !first.stopping() {
        sleep(PAUSE).await;
        let Some(here) = first.connect_at_random().await else { continue };
        let Some(conversation) = &group else {
            let create = Request::CreateConversation(build!(CreateConversation {
                kind: ConversationKind::Group,
                client_id: first.client_id()
            }));
            if let Some(Response::Created(created)) = first.call_once(here, create).await {
                group = Some(created.conversation);
            }
            continue;
        };
        let Some(there) = second.connect_at_random().await else {
            here.0.leave(false);
            continue;
        };
        let members = vec![member.clone()];
        let mut changes = [
            Request::AddMembers(build!(AddMembers {
                conversation: conversation.clone(),
                members: members.clone()
            })),
            Request::RemoveMembers(build!(RemoveMembers {
                conversation: conversation.clone(),
                members
            })),
        ];
        if first.random.percent(25) {
            changes.reverse();
        }
        let ([change, undo], (delay_ms, is_lost)) = (changes, *first.random.pick(&DELAYS));
        let (pattern, delay) = (conversation.to_string(), Duration::from_millis(delay_ms));
        net.late.set((!first.stopping()).then_some(ResponseFault {
            from: here.1.node,
            pattern,
            delay,
            is_lost,
        }));
        tokio::join!(first.call_once(here, change), async {
            sleep(PAUSE).await;
            net.late.set(None);
            second.call_once(there, undo).await
        });
    }
}

impl Client {
    async fn connect_at_random(&mut self) -> Option<(Connection, Caller)> {
        let node = self.random.within(1, self.shared.nodes);
        Some((self.connect(node).await?, Caller { process: self.process, node }))
    }

    /// Makes one recorded call, without a retry, and closes the connection.
    async fn call_once(
        &self,
        (mut connection, caller): (Connection, Caller),
        operation: Request,
    ) -> Option<Response> {
        let call = self.begin(caller, &operation);
        let result = connection.call(operation).await;
        connection.leave(false);
        let Ok(ok) = result else {
            self.record_failure(caller, call, result);
            return None;
        };
        self.shared.record.ok(caller, call, Answer::of(&ok));
        Some(ok)
    }
}
