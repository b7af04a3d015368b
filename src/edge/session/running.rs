//! What a session waits for while it goes on.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use roost_cluster::Pending;
use tokio::time::Instant;

use super::admit::Admitted;
use super::event::{Event, Job};
use super::submit::{Request, Unsettled};
use crate::edge::bounds::budget::Ticket;

/// What work under way gave.
pub(super) enum Done {
    Event(Event),
    Admitted(Box<Admitted>),
    Unsettled(Box<Unsettled>),
}

/// Work under way.
#[expect(
    clippy::large_enum_variant,
    reason = "the large one is the usual one, and each is on the heap"
)]
pub(super) enum Running {
    /// A request that was submitted on a condition, and its place in the node's budget.
    Request(Option<(Request, Ticket)>, Pending),
    /// Acknowledgements that were submitted, and their place in the node's budget.
    Acks(Option<(Job, Ticket)>, Pending),
    /// Anything else.
    Other(Pin<Box<dyn Future<Output = Done> + Send>>),
}

impl Future for Running {
    type Output = Done;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Done> {
        match &mut *self {
            Self::Request(request, pending) => {
                let result = ready!(pending.as_mut().poll(cx));
                let (request, ticket) =
                    request.take().expect("a future is not polled after its end");
                ticket.done(Instant::now());
                Poll::Ready(request.settle(result))
            }
            Self::Acks(job, pending) => {
                let result = ready!(pending.as_mut().poll(cx));
                let (job, ticket) = job.take().expect("a future is not polled after its end");
                ticket.done(Instant::now());
                Poll::Ready(Done::Event(Event::Committed { job, result }))
            }
            Self::Other(work) => work.as_mut().poll(cx),
        }
    }
}
