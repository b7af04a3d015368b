//! Interrupts streaming messages whose sender has timed out.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use roost_cluster::jobs::{self, Job};
use roost_protocol::ErrorBody;
use roost_protocol::limits::{MAX_STREAMING_MS, STREAMING_SILENCE_MS};
use roost_storage::command::{Actor, Attempt, Command};
use roost_storage::messages::{Amendment, Message, StreamingEnd, VersionedEdit};
use roost_storage::model::ClientId;
use roost_storage::signals::Streaming;

use super::texts::Key;
use super::{leader, shown, streaming_message};
use crate::Service;
use crate::reads::shown_ms;
use crate::settings::active;

/// Poll interval for ended and abandoned messages.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Messages that the leader checks per step.
const BATCH_SIZE: usize = 256;

pub(crate) fn start(service: &Arc<Service>) {
    let job = |name| Job::every(name, POLL_INTERVAL).sleeps_when_idle();
    service.spawn(job("streamed_replies"), |it| clean_up(it).boxed());
    service.spawn(job("abandoned_replies").on_leader(), |it| interrupt_abandoned(it).boxed());
}

/// Drops the texts of messages that have ended.
async fn clean_up(service: &Service) {
    loop {
        service.hub.live.clock_ms.store(service.cluster.unix_ms(), Ordering::Relaxed);
        leader::record_term(service);
        // Pieces are not logged, so they would not keep the node awake.
        if service.reads.read_inline(|view| view.streaming(None, 1)).is_ok_and(|it| !it.is_empty())
        {
            service.jobs.wake();
        }
        tokio::select! {
            biased;
            _ = jobs::tick() => {}
            // The clock must be current before the first piece arrives.
            () = service.jobs.awake(), if service.jobs.is_idle() => {}
        }
        // Whatever fails is tried again in the next step.
        let _ = drop_ended(service).await;
    }
}

/// Interrupts the messages whose sender is gone.
async fn interrupt_abandoned(service: &Service) {
    let silence = service.cluster.timing().scale(Duration::from_millis(STREAMING_SILENCE_MS));
    // A new leader waits for senders that could not reach it before.
    jobs::tick_after(silence / 2).await;
    while jobs::tick().await {
        let mut after = None;
        while let Ok(next @ Some(_)) = interrupt_silent(service, after, silence).await {
            after = next;
        }
    }
}

async fn drop_ended(service: &Service) -> Result<(), ErrorBody> {
    let (keys, clock_ms) = (service.hub.live.texts.lock().keys(), service.cluster.unix_ms());
    for keys in keys.chunks(BATCH_SIZE).map(<[Key]>::to_vec) {
        let ended = service.reads.view(move |view| {
            let mut ended = Vec::new();
            for key in keys {
                if streaming_message(view, &key, shown_ms(view, clock_ms))?.is_none() {
                    ended.push(key);
                }
            }
            Ok(ended)
        });
        ended.await?.iter().for_each(|key| service.hub.live.texts.lock().remove(key));
    }
    Ok(())
}

/// Interrupts those of the next streaming messages that are silent or too old; returns the last one if there are more.
async fn interrupt_silent(
    service: &Service,
    after: Option<Streaming>,
    silence: Duration,
) -> Result<Option<Streaming>, ErrorBody> {
    let (hub, clock_ms) = (service.hub.clone(), service.cluster.unix_ms());
    let found = service.reads.view(move |view| {
        let mut open = view.streaming(after.as_ref(), BATCH_SIZE)?;
        let mut silent = Vec::new();
        for Streaming { conversation, seq, at_ms } in &open {
            let (key, age) = ((conversation.clone(), *seq), clock_ms.abs_diff(*at_ms));
            let Some(message) = streaming_message(view, &key, shown_ms(view, clock_ms))? else {
                continue;
            };
            let received = hub.live.texts.lock().last_piece_at(&key, &message);
            let quiet = received.map_or(Duration::from_millis(age), |at| at.elapsed());
            if quiet >= silence || age >= MAX_STREAMING_MS {
                silent.push((key, message));
            }
        }
        let has_more = open.len() == BATCH_SIZE;
        Ok((silent, open.pop().filter(|_| has_more)))
    });
    let (mut silent, next) = found.await?;
    if active::load(service)?.filter.is_some() {
        silent.retain(|(_, message)| service.filter.pace.reserve(&message.sender, None).is_ok());
    }
    // Some are refused, since they were finished just now.
    join_all(silent.into_iter().map(|(key, message)| interrupt(service, key, message))).await;
    Ok(next)
}

/// Ends a message with its text so far. A repetition is refused, since it is no longer streaming.
async fn interrupt(
    service: &Service,
    (conversation, seq): Key,
    message: Message,
) -> Result<(), ErrorBody> {
    let attempt = Attempt(rand::random());
    let client_id = ClientId::new(format!("interrupt-{:016x}", attempt.0)).expect("a short ID");
    let mut end = StreamingEnd::new(Amendment {
        actor: Actor::Admin,
        conversation,
        seq,
        client_id,
        attempt,
        asked: None,
        body: None,
        data: None,
        interrupts: true,
    });
    shown::compare(service, &mut end, &message, service.deadline()).await?;
    // It must not end a later run.
    let mut edit = VersionedEdit::new(end);
    edit.version = Some(message.version());
    let command = Command::EditVersion(Box::new(edit));
    let _ = service.cluster.submit(command, service.deadline()).await;
    Ok(())
}
