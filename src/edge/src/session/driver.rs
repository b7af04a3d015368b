//! A session's task: it feeds events to the state machine and executes its actions.
//!
//! Each connection has one task and one timer. On each wake-up it handles all ready events, then writes their output
//! together. It holds no buffer while idle.

mod clock;
mod memory;
mod pace;

use std::cell::Cell;
use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::ops::ControlFlow;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as TaskContext, Poll, Waker, ready};
use std::time::Duration;

use roost_protocol::{CloseCode, ErrorCode, Framing};
use roost_service::Requester;
use roost_service::devices::admit::{Admitted, admit};
use roost_service::devices::session::DeviceSession;
use roost_service::devices::turns::Turns;
use roost_service::hub::notifier::{Marks, Notifier};
use roost_service::hub::registry::Registration;
use roost_service::memory::Holder;
use roost_service::requests::caller::Origin;
use roost_service::requests::query::Reader;
use roost_service::requests::submit::{Failure, Started};
use roost_service::requests::table::answer;
use tokio::time::{Instant, timeout};

use self::memory::Claims;
use super::early::EarlyFrames;
use super::event::{Action, Event, Job, Packing};
use super::machine::{Held, Session};
use super::sources::{Running, Source};
use super::timer::{Deadlines, Timer};
use crate::Context;
use crate::bounds::load::Period;
use crate::limits::UNCLAIMED_BYTES;
use crate::listeners::transport::{CloseReason, Inbound, Link, Outbox};
use crate::session::spans::Spans;

/// Maximum events handled between writes.
const MAX_EVENTS: usize = 64;
/// Time that requests in flight have to finish when the node stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// The close reason for a slow reader, which may still see the code.
const TOO_SLOW: (CloseCode, &str) = (CloseCode::TooSlow, "the client did not read");

thread_local! {
    /// Space for a step's actions, so that no idle connection keeps its own.
    static ACTIONS: Cell<Vec<Action>> = const { Cell::new(Vec::new()) };
}

/// The result of a background operation.
enum Done {
    Event(Event),
    Admitted(Box<Admitted>),
    /// A [pause](pace) is over.
    Paused,
}

struct Driver<L> {
    context: Arc<Context>,
    session: Session,
    link: L,
    early: EarlyFrames,
    outbox: Outbox,
    claims: Claims,
    running: Running<Done>,
    input: Source,
    shutdown: Source,
    turns: Turns,
    notifier: Arc<Notifier>,
    registration: Option<Registration>,
    /// Whether the device may have been removed unnoticed.
    must_recheck_device: bool,
    device_session: Option<Arc<DeviceSession>>,
    deadlines: Deadlines,
    timer: Timer,
    /// The clock's reading when the task woke.
    now: Instant,
    /// The latest period in which this session counted towards the node's load.
    counted: Period,
    /// The kind of delayed output when the timer was last set.
    held: Option<Held>,
    stopping: bool,
    expires_at_ms: u64,
    spans: Spans,
}

/// Runs a session until its connection ends. `refused` closes it at once, with a reason.
pub(crate) async fn serve<L: Link>(
    context: Arc<Context>,
    link: L,
    framing: Framing,
    refused: Option<CloseCode>,
) {
    let linger = context.options.linger;
    let task = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    let mut driver = Box::new(Driver::new(Arc::clone(&context), link, framing, &task));
    let close_reason = match refused {
        Some(code) => driver.step(Event::End(code)).break_value().flatten(),
        None => {
            let mut stopping = Box::pin(context.stopping());
            poll_fn(|cx| driver.poll(stopping.as_mut(), cx)).await
        }
    };
    Box::pin(driver.finish(close_reason, linger)).await;
}

impl<L: Link> Driver<L> {
    fn new(context: Arc<Context>, link: L, framing: Framing, task: &Waker) -> Self {
        let options = &context.options;
        let now = Instant::now();
        let deadlines = Deadlines {
            alarm: now + options.connect_timeout,
            queue_poll: clock::next_tick(&context, now, options.poll_interval),
            probe: clock::next_tick(&context, now, options.keep_alive),
            idle: L::NEEDS_KEEP_ALIVE.then_some(now + options.idle_timeout),
            write: None,
            release: None,
        };
        let notifier = Arc::new(Notifier::default());
        Self {
            session: Session::new(framing, rand::random()),
            link,
            early: EarlyFrames::default(),
            outbox: Outbox::default(),
            claims: Claims::new(context.memory(), &notifier, Holder::Strangers),
            running: Running::new(task),
            input: Source::new(task),
            shutdown: Source::new(task),
            turns: Turns::default(),
            notifier,
            registration: None,
            must_recheck_device: false,
            device_session: None,
            timer: Timer::at(deadlines.first(), task),
            deadlines,
            now,
            counted: Period::default(),
            held: None,
            stopping: false,
            expires_at_ms: u64::MAX,
            spans: Spans::default(),
            context,
        }
    }

    /// Ready when the connection is to end.
    fn poll(
        &mut self,
        stopping: Pin<&mut impl Future<Output = ()>>,
        cx: &mut TaskContext<'_>,
    ) -> Poll<CloseReason> {
        self.now = Instant::now();
        let load = &self.context.load;
        self.session.set_busy(load.is_busy(load.period(self.now)));
        if !self.stopping && self.shutdown.poll(|cx| stopping.poll(cx)).is_ready() {
            self.stopping = true;
            self.deadlines.alarm = self.now + SHUTDOWN_TIMEOUT;
            if let ControlFlow::Break(close_reason) = self.step(Event::ShuttingDown) {
                return Poll::Ready(close_reason);
            }
        }
        match self.work(cx) {
            ControlFlow::Break(close_reason) => Poll::Ready(close_reason),
            ControlFlow::Continue(()) => Poll::Pending,
        }
    }

    fn work(&mut self, cx: &mut TaskContext<'_>) -> ControlFlow<CloseReason> {
        let mut left = MAX_EVENTS;
        loop {
            while left > 0
                && let Poll::Ready(event) = self.poll_event(cx)
            {
                left -= 1;
                self.step(event?)?;
            }
            let written = self.write(cx)?;
            if left == 0 {
                // Yield to other tasks.
                cx.waker().wake_by_ref();
                return self.claim_memory();
            }
            let any_expired = self.poll_deadlines()?;
            if !written && !any_expired {
                return self.claim_memory();
            }
        }
    }

    fn poll_event(&mut self, cx: &mut TaskContext<'_>) -> Poll<ControlFlow<CloseReason, Event>> {
        if let Poll::Ready(done) = self.running.poll() {
            if self.session.is_throttled {
                self.session.is_throttled = !self.context.is_within_share(&self.device().user);
            }
            return Poll::Ready(ControlFlow::Continue(self.done(done)));
        }
        if let Poll::Ready(marks) = self.notifier.poll_marks(cx) {
            return Poll::Ready(self.on_notified(marks));
        }
        if self.session.wants_input() {
            let inbound = match self.early.next() {
                Some(early) => early,
                None => ready!(self.input.poll(|cx| self.link.poll_next(cx))),
            };
            return Poll::Ready(self.on_inbound(inbound));
        }
        if self.session.is_admitting() && self.early.has_capacity() {
            let inbound = match ready!(self.input.poll(|cx| self.link.poll_next(cx))) {
                early @ (Inbound::Frame(_) | Inbound::Unreadable(_)) => {
                    self.early.push(early);
                    Inbound::Alive
                }
                other => other,
            };
            return Poll::Ready(self.on_inbound(inbound));
        }
        Poll::Pending
    }

    /// Feeds the state machine an event, and all that follows from it at once.
    fn step(&mut self, event: Event) -> ControlFlow<CloseReason> {
        let mut actions = ACTIONS.take();
        let mut following = VecDeque::new();
        let mut next = Some(event);
        let mut flow = ControlFlow::Continue(());
        while let Some(mut event) = next.take().or_else(|| following.pop_front()) {
            self.spans.end(&self.context, &event);
            if let Some(code) = self.why_withhold(&event) {
                event = Event::End(code);
            }
            let event = self.fit_memory(event);
            let (request, unsent) = (pace::Work::of(&event), self.session.unsent_bytes());
            self.session.step(&*self.context, event, &mut actions);
            self.pace(request, unsent);
            flow = actions.drain(..).try_for_each(|action| {
                self.execute(action).map_continue(|event| {
                    match event {
                        // One event at a time needs no allocation.
                        Some(event) if next.is_none() && following.is_empty() => next = Some(event),
                        Some(event) => following.push_back(event),
                        None => {}
                    }
                })
            });
            if flow.is_break() {
                break;
            }
        }
        ACTIONS.set(actions);
        flow
    }

    /// The close code, if an event has data that may have been read after the connection's token was revoked.
    fn why_withhold(&self, event: &Event) -> Option<CloseCode> {
        let has_data = match event {
            Event::Page(page) => page.is_ok(),
            Event::Answered { result, .. } => result.is_ok(),
            Event::EncodedPage(_) | Event::Pushes(_) => true,
            _ => return None,
        };
        match self.device_session.as_ref()?.check(&self.context) {
            _ if self.notifier.is_removed() => Some(CloseCode::Unauthorized),
            Ok(()) => None,
            Err(why) if why.code == ErrorCode::Unauthorized => Some(CloseCode::Unauthorized),
            // The store is being replaced, and another node can tell.
            Err(_) => has_data.then_some(CloseCode::ShuttingDown),
        }
    }

    fn on_inbound(&mut self, inbound: Inbound) -> ControlFlow<CloseReason, Event> {
        self.notifier.heard();
        if let Some(idle) = &mut self.deadlines.idle {
            *idle = self.now + self.context.options.idle_timeout;
        }
        match inbound {
            Inbound::Frame(bytes) => ControlFlow::Continue(Event::Frame(bytes)),
            Inbound::Alive => ControlFlow::Continue(Event::Nothing),
            Inbound::Pong => {
                // Buffers on the way may free space in steps that take longer than the write timeout.
                self.deadlines.write =
                    self.deadlines.write.map(|at| self.deadlines.idle.unwrap_or(at).max(at));
                ControlFlow::Continue(Event::Nothing)
            }
            Inbound::Unreadable(code) => ControlFlow::Continue(Event::Unreadable(code)),
            Inbound::Ended => ControlFlow::Break(None),
        }
    }

    fn done(&mut self, done: Done) -> Event {
        match done {
            Done::Event(event) => event,
            Done::Paused => self.resume(),
            Done::Admitted(admitted) => {
                let Admitted { admission, seat: registration, expires_at_ms, device_session } =
                    *admitted;
                match admission.window {
                    0 => self.notifier.be_quiet(),
                    _ => self.notifier.be_attentive(),
                }
                let holder = Holder::Named(device_session.user.clone());
                self.claims = Claims::new(self.context.memory(), &self.notifier, holder);
                self.link.admitted();
                self.registration = Some(registration);
                self.device_session = Some(device_session);
                self.expires_at_ms = expires_at_ms;
                if !self.stopping {
                    self.set_token_alarm();
                }
                Event::Admitted(Box::new(admission))
            }
        }
    }

    fn on_notified(&mut self, marks: Marks) -> ControlFlow<CloseReason, Event> {
        if let Some(code) = marks.end {
            return ControlFlow::Continue(Event::End(code));
        }
        if self.notifier.wants_sign() {
            self.link.probe();
            // QUIC notices the answer only when it is polled.
            self.input.reset();
        }
        self.must_recheck_device |= marks.replaced;
        // `look` requests a poll of the queue.
        if marks.look {
            let event = self.poll_queue();
            self.step(event)?;
        }
        if marks.longer {
            self.step(Event::GrewByUnknown)?;
        }
        if marks.mail {
            self.step(Event::Mail)?;
        }
        ControlFlow::Continue(Event::Grew(marks.tail))
    }

    /// Writes queued output. Returns whether a session frame was completed.
    fn write(&mut self, cx: &mut TaskContext<'_>) -> ControlFlow<CloseReason, bool> {
        let rest = match self.link.poll_write(&mut self.outbox, cx) {
            Poll::Ready(Ok(())) => false,
            Poll::Ready(Err(_)) => return ControlFlow::Break(None),
            Poll::Pending => true,
        };
        let (frames, bytes) = self.outbox.take_written();
        let has_advanced = self.outbox.take_advanced();
        let options = &self.context.options;
        if has_advanced && self.deadlines.write.is_some() {
            // The client is reading, but cannot answer a ping that is queued behind a long frame.
            self.deadlines.idle = self.deadlines.idle.map(|_| self.now + options.idle_timeout);
        }
        if !rest {
            self.deadlines.write = None;
        } else if has_advanced || self.deadlines.write.is_none() {
            self.deadlines.write = self.deadlines.write.max(Some(self.now + options.write_timeout));
        }
        if frames > 0 {
            let period = self.context.load.period(self.now);
            if std::mem::replace(&mut self.counted, period) != period {
                self.context.load.count(period);
            }
            self.step(Event::Written { frames, bytes })?;
        }
        ControlFlow::Continue(frames > 0)
    }

    /// Executes an action, and returns any event that results immediately.
    fn execute(&mut self, action: Action) -> ControlFlow<CloseReason, Option<Event>> {
        self.spans.begin(&self.context, &action, self.now);
        match action {
            Action::Send(frame, packing) => {
                let len = frame.len();
                let compressed =
                    (packing == Packing::Compressible).then(|| self.link.compress(&frame));
                self.outbox.push(compressed.flatten().unwrap_or(frame), len);
                // A proxy may buffer minutes of a slow link. Pings between the frames show that the client still reads.
                if L::NEEDS_KEEP_ALIVE && self.session.is_saturated() {
                    self.link.probe();
                }
            }
            Action::Close { code, message } => return ControlFlow::Break(Some((code, message))),
            Action::Count { operation, error } => self.context.metrics.answered(operation, error),
            Action::CountPushed(items) => {
                self.context.metrics.pushed_items.inc_by(items as u64);
            }
            Action::Submit { id, request, attempt } => {
                let job = Job::Request { id, operation: request.kind() };
                let origin = Origin::device(self.device(), attempt);
                let started = self.context.start(origin, &mut self.turns, request, self.now);
                if let Ok(started) = &started {
                    self.session.is_throttled = started.uses_up_share();
                }
                return ControlFlow::Continue(self.await_outcome(job, started));
            }
            Action::Hurry => self.context.hurry(),
            Action::Acknowledge { ids, seq, wait } => {
                let started =
                    self.context.start_acknowledgement(self.device(), seq, wait, self.now);
                let job = Job::Acks { ids, seq };
                return ControlFlow::Continue(self.await_outcome(job, started.map_err(Into::into)));
            }
            Action::Admit { id, connect } => {
                let (context, notifier) = (Arc::clone(&self.context), Arc::clone(&self.notifier));
                self.start(async move {
                    match admit(&context, id, connect, notifier).await {
                        Ok(admitted) => Done::Admitted(Box::new(admitted)),
                        Err(error) => Done::Event(Event::Refused { id, error }),
                    }
                });
            }
            Action::Read { id, request, seen } => {
                let operation = request.kind();
                let device = self.device();
                let user = &device.user;
                if let Some(result) = self.context.reads.answer_now(user, &request, seen) {
                    return ControlFlow::Continue(Some(Event::Answered { id, operation, result }));
                }
                let (user, device, notifier) =
                    (user.clone(), Some(Arc::clone(device)), Arc::clone(&self.notifier));
                let (context, deadline) = (Arc::clone(&self.context), self.deadline());
                self.start(async move {
                    let requester = Requester::User(user.clone());
                    let by = Reader {
                        service: &context,
                        user,
                        device,
                        is_privileged: false,
                        notifier,
                        seen,
                        deadline,
                    };
                    let result = requester.scope(answer(request, by)).await;
                    Done::Event(Event::Answered { id, operation, result })
                });
            }
            Action::SetBackground(on) => {
                self.registration.iter().for_each(|it| it.set_background(on));
            }
            Action::TakeMail => {
                return ControlFlow::Continue(Some(Event::Pushes(self.notifier.take_mail())));
            }
            Action::ReadQueue { after, limit } => {
                let limit = self.page_limit(limit);
                let user = &self.device().user;
                if let Some(framing) = self.session.page_framing()
                    && let Some(page) = self.context.reads.encoded_page(user, after, limit, framing)
                {
                    return ControlFlow::Continue(Some(Event::EncodedPage(page)));
                }
                if let Some(page) = self.context.reads.push_page_now(user, after, limit) {
                    return ControlFlow::Continue(Some(Event::Page(page)));
                }
                let (user, reads) = (user.clone(), self.context.reads.clone());
                self.start(async move {
                    Done::Event(Event::Page(reads.push_page(user, after, limit).await))
                });
            }
        }
        ControlFlow::Continue(None)
    }

    fn device(&self) -> &Arc<DeviceSession> {
        self.device_session.as_ref().expect("requests and pushes follow an admission")
    }

    /// Waits for a job's outcome in the background; returns it if the job could not start.
    fn await_outcome(&mut self, job: Job, started: Result<Started, Failure>) -> Option<Event> {
        let started = match started {
            Ok(started) => started,
            Err(why) => return Some(job.ended(Err(why))),
        };
        let context = Arc::clone(&self.context);
        self.start(async move { Done::Event(job.ended(context.finish(started).await)) });
        None
    }

    fn start(&mut self, work: impl Future<Output = Done> + Send + 'static) {
        self.running.push(Box::pin(work));
    }

    fn deadline(&self) -> Instant {
        self.now + self.context.options.request_timeout
    }

    /// Flushes the outbox, with a timeout, and closes the link.
    async fn finish(mut self: Box<Self>, close_reason: CloseReason, linger: Duration) {
        let _ = self.step(Event::Disconnected);
        if matches!(close_reason, Some((CloseCode::Overloaded, _)))
            && self.session.unsent_bytes() > UNCLAIMED_BYTES
        {
            // Its memory is needed now, and the client would not read so far soon.
            return;
        }
        let Self { mut link, mut outbox, registration, running, .. } = *self;
        // Unregister first, so that a client that reconnects at once does not collide with its old session.
        drop((registration, running));
        let rest: io::Result<()> =
            match timeout(linger, poll_fn(|cx| link.poll_write(&mut outbox, cx))).await {
                Ok(written) => written,
                Err(_) if close_reason == Some(TOO_SLOW) => Ok(()),
                Err(_) => return,
            };
        if rest.is_ok() {
            link.close(close_reason, linger).await;
        }
    }
}
