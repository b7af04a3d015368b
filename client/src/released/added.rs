//! The operations that were added after [`Calls`](crate::Calls) was released, and their pushes.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, OnceLock};

use roost_protocol::added::{
    AddedAnswer, AddedPush, Append, Join, Partial, PartialText, Report, Search, SearchPage, Signal,
};
use roost_protocol::current::Response;
use roost_protocol::reply::{Changed, HistoryPage, MembersCount};
use roost_protocol::request::{Edit, History};
use roost_protocol::{Additions, AnyAnswer, AnyOperation, CompactString, OkBody, Operation};
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

use crate::error::ClientError;
use crate::requests::wrong_response;

/// Maximum pushes buffered for the slowest reader.
const MAX_BUFFERED: usize = 256;

/// The operations of a node that [`Calls`](crate::Calls) lacks. A message is sent into a thread, or as a streaming one,
/// by its [`Body`](roost_protocol::Body).
pub trait AddedCalls: Sync {
    /// Carries out any operation, with all its fields.
    fn call_any(
        &self,
        operation: AnyOperation,
    ) -> impl Future<Output = Result<AnyAnswer, ClientError>> + Send;

    /// Joins an open group or channel.
    fn join(
        &self,
        conversation: CompactString,
    ) -> impl Future<Output = Result<MembersCount, ClientError>> + Send {
        let mut join = Join::default();
        join.conversation = conversation;
        expect(self.call_any(AnyOperation::Added(join.into())), |answer| match answer {
            AnyAnswer::Released(OkBody::Members(count)) => Some(count),
            _ => None,
        })
    }

    /// Reports a message or a user.
    fn report(&self, report: Report) -> impl Future<Output = Result<(), ClientError>> + Send {
        expect(self.call_any(AnyOperation::Added(report.into())), |_| Some(()))
    }

    /// Sends an ephemeral signal to connected members. A [`Client`](crate::Client) may send it twice.
    fn signal(&self, signal: Signal) -> impl Future<Output = Result<(), ClientError>> + Send {
        expect(self.call_any(AnyOperation::Added(signal.into())), |_| Some(()))
    }

    /// Appends a chunk at `offset` to a streaming message; returns the offset from which the node needs the text next.
    fn append(
        &self,
        conversation: CompactString,
        seq: u64,
        offset: u64,
        body: String,
    ) -> impl Future<Output = Result<u64, ClientError>> + Send {
        let mut chunk = Append::default();
        (chunk.conversation, chunk.seq, chunk.offset, chunk.body) =
            (conversation, seq, offset, body);
        expect(self.call_any(AnyOperation::Added(chunk.into())), |answer| match answer {
            AnyAnswer::Added(AddedAnswer::Appended(appended)) => Some(appended.offset),
            _ => None,
        })
    }

    /// Reads the text that a streaming message has so far.
    fn partial(
        &self,
        conversation: CompactString,
        seq: u64,
    ) -> impl Future<Output = Result<PartialText, ClientError>> + Send {
        let mut partial = Partial::default();
        (partial.conversation, partial.seq) = (conversation, seq);
        expect(self.call_any(AnyOperation::Added(partial.into())), |answer| match answer {
            AnyAnswer::Added(AddedAnswer::Partial(text)) => Some(text),
            _ => None,
        })
    }

    /// Reads a page of the messages that match, the newest first. The ranges of a hit are offsets in bytes, so they slice
    /// its text directly.
    fn search(
        &self,
        search: Search,
    ) -> impl Future<Output = Result<SearchPage, ClientError>> + Send {
        expect(self.call_any(AnyOperation::Added(search.into())), |answer| match answer {
            AnyAnswer::Added(AddedAnswer::Search(page)) => Some(page),
            _ => None,
        })
    }

    /// Reads the replies in the thread that starts at `root`.
    fn thread(
        &self,
        request: History,
        root: u64,
    ) -> impl Future<Output = Result<HistoryPage, ClientError>> + Send {
        let mut additions = Additions::default();
        additions.thread = Some(root);
        let operation = AnyOperation::Released(Operation::History(request), additions);
        expect(self.call_any(operation), |answer| match answer {
            AnyAnswer::Released(OkBody::History(page)) => Some(page),
            _ => None,
        })
    }

    /// Replaces a message's data, and leaves its body. Repeat it with the same `client_id` if the outcome is unknown.
    fn edit_data(
        &self,
        conversation: CompactString,
        seq: u64,
        client_id: CompactString,
        data: BTreeMap<CompactString, CompactString>,
    ) -> impl Future<Output = Result<Changed, ClientError>> + Send {
        let mut additions = Additions::default();
        (additions.keeps_body, additions.data) = (true, Some(data));
        let edit = Edit { conversation, seq, client_id, body: Default::default() };
        let operation = AnyOperation::Released(Operation::Edit(edit), additions);
        expect(self.call_any(operation), |answer| match answer {
            AnyAnswer::Released(OkBody::Changed(changed)) => Some(changed),
            _ => None,
        })
    }
}

/// The part of a call's response that `pick` finds, unless it is the response to another operation.
async fn expect<T>(
    call: impl Future<Output = Result<AnyAnswer, ClientError>>,
    pick: impl FnOnce(AnyAnswer) -> Option<T>,
) -> Result<T, ClientError> {
    pick(call.await?).ok_or_else(wrong_response)
}

/// The response to a released operation.
pub(crate) fn released(response: Response) -> Result<OkBody, ClientError> {
    if let AnyAnswer::Released(ok) = any_answer(response)? { Ok(ok) } else { Err(wrong_response()) }
}

pub(crate) fn any_answer(response: Response) -> Result<AnyAnswer, ClientError> {
    AnyAnswer::from_current(response).ok_or_else(wrong_response)
}

/// Signals, chunks of streaming messages, and changes of watched profiles. A reader that falls behind loses the oldest.
#[derive(Debug)]
pub struct AddedPushes(broadcast::Receiver<AddedPush>);

impl AddedPushes {
    /// The next event; `None` once the connection or the client, with all its handles, is gone.
    pub async fn next(&mut self) -> Option<AddedPush> {
        loop {
            match self.0.recv().await {
                Ok(push) => return Some(push),
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return None,
            }
        }
    }
}

/// The broadcast channel for these pushes, allocated on the first subscription.
#[derive(Debug, Clone, Default)]
pub(crate) struct Listeners(Arc<OnceLock<broadcast::Sender<AddedPush>>>);

impl Listeners {
    pub(crate) fn listen(&self) -> AddedPushes {
        AddedPushes(self.0.get_or_init(|| broadcast::Sender::new(MAX_BUFFERED)).subscribe())
    }

    pub(crate) fn notify(&self, push: AddedPush) {
        if let Some(listeners) = self.0.get() {
            // There may be no subscribers left.
            let _ = listeners.send(push);
        }
    }
}
