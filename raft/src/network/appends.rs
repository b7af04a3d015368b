//! A stream of appends to one peer, one call at a time.
//!
//! A call without entries says only what is committed. On a slow link, the next entry would wait a round trip for its
//! reply. So that entry goes out at once, and its reply stands for both, as with [`merge_commits`](super::merge_commits).

use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::base::BoxStream;
use openraft::error::RPCError;
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2 as _;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, StreamAppendResult};
use tokio::time::sleep;

use super::Peer;
use crate::types::TypeConfig;

/// A reply that takes longer than this does not come from a local network.
const LOCAL_REPLY: Duration = Duration::from_millis(5);

/// The replies to these requests. They end after the first that is not a success.
pub(super) fn replies<S>(
    peer: &mut Peer,
    requests: S,
    option: RPCOption,
) -> BoxStream<'_, Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    let state = Some((peer, requests.fuse(), option));
    Box::pin(futures_util::stream::unfold(state, |state| async move {
        let (peer, mut requests, option) = state?;
        let mut request = requests.next().await?;
        loop {
            let (prev, is_empty) = (request.prev_log_id, request.entries.is_empty());
            let last = request.entries.last().map(|entry| entry.log_id).or(prev);
            let later = async {
                sleep(LOCAL_REPLY).await;
                requests.next().await
            };
            let reply = tokio::select! {
                biased;
                reply = peer.append_entries(request, option.clone()) => reply,
                Some(later) = later, if is_empty => {
                    request = later;
                    continue;
                }
            };
            let goes_on = matches!(reply, Ok(AppendEntriesResponse::Success));
            let reply = reply.map(|reply| reply.into_stream_result(prev, last));
            return Some((reply, goes_on.then_some((peer, requests, option))));
        }
    }))
}
