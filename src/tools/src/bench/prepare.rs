//! Setup: opens sessions and creates conversations concurrently.
//!
//! A group is created by `create_conversation`, and a direct conversation by its first message. Their client IDs are the
//! same in each run, so later runs reuse them.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use roost_client::protocol::{
    CompactString, ConversationKind, CreateConversation, Request, Response, SendMessage, Target,
    build,
};

use super::progress::Progress;
use super::session::{Nodes, Session, SessionSpec};
use super::tally::Counters;
use super::workload::{Workload, user_name};

/// Connections opened at once.
const CONCURRENT_CONNECTS: usize = 32;
/// Concurrent conversation creations, across all sessions.
const CONCURRENT_CREATES: usize = 1_024;
/// Timeout for creating one conversation.
pub(crate) const CREATE_TIMEOUT: Duration = Duration::from_secs(60);

/// Opens sessions of users `0..count` without pushes, in turn at each node.
///
/// # Errors
/// A node refuses, or does not answer.
pub(crate) async fn open_sessions(
    nodes: &Arc<Nodes>,
    count: usize,
    device: &'static str,
) -> anyhow::Result<Vec<Arc<Session>>> {
    let opening = (0..count).map(|user| async move {
        let spec = SessionSpec { user, device, node: user, window: 0 };
        let (session, _pushes) = Session::open(nodes, spec).await?;
        Ok::<_, anyhow::Error>(Arc::new(session))
    });
    stream::iter(opening).buffered(CONCURRENT_CONNECTS).try_collect().await
}

/// Creates the workload's conversations, reusing existing ones.
///
/// # Errors
/// A node rejects a request, or none responds in time.
pub(crate) async fn create_conversations(
    plan: &mut Workload,
    sessions: &[Arc<Session>],
) -> anyhow::Result<()> {
    let counters = Arc::new(Counters::default());
    let _progress = Progress::start("creating conversations", counters.clone());
    let mut size_classes = std::mem::take(&mut plan.size_classes);
    for kind in &mut size_classes {
        let size = kind.size;
        let creations = (0..kind.ids.len()).map(|index| {
            let (session, counters) = (&sessions[index % sessions.len()], &counters);
            let request = create_request(plan, size, index);
            async move {
                let id = create_conversation(session, &request).await?;
                counters.done();
                Ok::<_, anyhow::Error>((index, id))
            }
        });
        let mut results = stream::iter(creations).buffer_unordered(CONCURRENT_CREATES);
        while let Some((index, id)) = results.try_next().await? {
            kind.ids[index] = id;
        }
    }
    plan.size_classes = size_classes;
    Ok(())
}

/// The request that creates a conversation.
fn create_request(plan: &Workload, size: usize, index: usize) -> Request {
    let members = plan.members(size, index);
    let client_id = plan.creation_id(size, index);
    if size == 2 {
        return Request::Send(build!(SendMessage {
            target: Target::User(user_name(members[1])),
            client_id,
            body: "bench".into()
        }));
    }
    group_of(&members[1..], client_id)
}

/// The request that creates a group of the caller and `others`.
pub(crate) fn group_of(others: &[usize], client_id: CompactString) -> Request {
    Request::CreateConversation(build!(CreateConversation {
        kind: ConversationKind::Group,
        members: others.iter().map(|user| user_name(*user)).collect(),
        client_id
    }))
}

/// Creates a conversation unless it exists, and returns its ID.
///
/// # Errors
/// A node rejects the request, or none responds in time.
pub(crate) async fn create_conversation(
    session: &Session,
    request: &Request,
) -> anyhow::Result<CompactString> {
    let response = session.retry(request, CREATE_TIMEOUT).await;
    match response.context("cannot create a conversation")? {
        Response::Sent(sent) => Ok(sent.conversation),
        Response::Created(created) => Ok(created.conversation),
        _ => bail!("cannot create a conversation: unexpected response type"),
    }
}
