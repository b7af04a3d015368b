//! Wakes a session through flags that other tasks set and its own task consumes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering};
use std::task::{Context, Poll};

use futures_util::task::AtomicWaker;
use roost_protocol::{CloseCode, ErrorBody, ErrorCode, Push};
use roost_storage::model::UserId;

use super::mailbox::Mailbox;
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::memory::{Claim, Evict, Holder, Pool};

/// The queue may have grown unnoticed.
pub(crate) const POLL: u16 = 1;
/// The device connected elsewhere.
pub(crate) const REPLACED: u16 = 2;
/// The node stops.
pub(crate) const STOPPED: u16 = 4;
/// The queue grew.
pub(crate) const GREW: u16 = 8;
const MAIL: u16 = 16;
const SLOW: u16 = 32;
/// The device was removed.
pub(crate) const REMOVED: u16 = 64;
/// A snapshot replaced the node's state, or a token key was withdrawn.
pub(crate) const STATE_REPLACED: u16 = 128;
/// The session's memory was given to another.
const EVICTED: u16 = 256;

/// A session's wake-up flags and mailbox.
#[derive(Debug, Default)]
pub struct Notifier {
    waker: AtomicWaker,
    tail: AtomicU64,
    flags: AtomicU16,
    /// Whether the queue grew by an unknown amount.
    longer: AtomicBool,
    /// Whether the session is queued for a wave, a batched wake-up of many sessions.
    in_wave: AtomicBool,
    /// The number of the latest wave that woke it.
    last_wave: AtomicU16,
    /// Whether queue growth does not wake the session.
    quiet: AtomicBool,
    /// Whether it gets typing indicators: once connected, unless pushes are off.
    wants_ephemeral: AtomicBool,
    /// Whether nobody is looking at the device.
    background: AtomicBool,
    /// Whether a liveness probe is unanswered.
    probe_pending: AtomicBool,
    /// Pushes that do not come from its queue.
    pub(crate) mail: Mailbox,
}

/// The consumed flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Marks {
    /// The reported queue tail; 0 if none was reported.
    pub tail: u64,
    /// Whether it has also grown by an unknown amount.
    pub longer: bool,
    /// Whether the queue may have grown unnoticed.
    pub look: bool,
    /// Whether that is because a snapshot replaced the node's state, or a token key was withdrawn.
    pub replaced: bool,
    /// Whether something is in the mailbox.
    pub mail: bool,
    /// Why the session is to end.
    pub end: Option<CloseCode>,
}

impl Evict for Notifier {
    fn evict(&self) {
        self.set_flag(EVICTED);
    }
}

impl Notifier {
    /// An empty claim, whose eviction ends the session.
    pub fn claim(self: &Arc<Self>, pool: &Arc<Pool>, holder: Holder) -> Claim {
        pool.claim(holder, Some(Arc::<Self>::downgrade(self)))
    }

    /// Reserves memory for `count` more watches of its user.
    ///
    /// # Errors
    /// `overloaded` if the pool has none for that user.
    pub(crate) fn reserve_watches(
        self: &Arc<Self>,
        pool: &Arc<Pool>,
        user: &UserId,
        count: usize,
    ) -> Result<(), ErrorBody> {
        let claim = || self.claim(pool, Holder::Named(user.clone()));
        self.mail.reserve_watches(claim, count).map_err(|_| {
            let message = "this node has no memory for more watches of this user";
            error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS)
        })
    }

    /// Disables wake-ups on queue growth, for a session without pushes.
    pub fn be_quiet(&self) {
        self.quiet.store(true, Ordering::Relaxed);
    }

    /// Whether nothing is pushed to this session.
    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet.load(Ordering::Relaxed)
    }

    /// Whether the connection is in the background, and so has no presence.
    pub(crate) fn is_background(&self) -> bool {
        self.background.load(Ordering::Relaxed)
    }

    /// After the registration, use [`Registration::set_background`](super::registry::Registration::set_background).
    pub(crate) fn set_background(&self, is_background: bool) {
        self.background.store(is_background, Ordering::Relaxed);
    }

    /// Enables typing indicators.
    pub fn be_attentive(&self) {
        self.wants_ephemeral.store(true, Ordering::Relaxed);
    }

    /// Enqueues a best-effort push, which a slow session loses.
    pub(crate) fn put_best_effort(&self, push: &Arc<Push>) {
        if self.wants_ephemeral.load(Ordering::Relaxed) && self.mail.put_best_effort(push).is_ok() {
            self.set_flag(MAIL);
        }
    }

    /// Enqueues a reliable push, or closes a slow session.
    pub(crate) fn put(&self, push: &Arc<Push>) {
        self.set_flag(if self.mail.put(push).is_ok() { MAIL } else { SLOW });
    }

    /// Takes a batch from the mailbox, and sets the flag again if more remains.
    pub fn take_mail(&self) -> Vec<Arc<Push>> {
        let (pushes, more) = self.mail.take();
        if more {
            self.set_flag(MAIL);
        }
        pushes
    }

    /// Requests a liveness probe of the client.
    pub(crate) fn request_probe(&self) {
        self.probe_pending.store(true, Ordering::Relaxed);
        self.set_flag(POLL);
    }

    /// Whether the probe is still unanswered.
    pub fn wants_sign(&self) -> bool {
        self.probe_pending.load(Ordering::Relaxed)
    }

    /// Records that the client is alive.
    pub fn heard(&self) {
        if self.wants_sign() {
            self.probe_pending.store(false, Ordering::Relaxed);
        }
    }

    /// Notes that the queue grew, up to `tail` if that is known. Returns whether the session is to be woken for that.
    pub(crate) fn grew(&self, tail: Option<u64>) -> bool {
        match tail {
            Some(tail) => drop(self.tail.fetch_max(tail, Ordering::Relaxed)),
            None => self.longer.store(true, Ordering::Release),
        }
        !self.is_quiet()
    }

    /// Returns `false` if it already waits in a wave, whose wake-up then shows all growth so far.
    pub(crate) fn join_wave(&self) -> bool {
        !self.in_wave.swap(true, Ordering::AcqRel)
    }

    /// The number of the latest wave that woke it.
    pub(crate) fn last_wave(&self) -> u16 {
        self.last_wave.load(Ordering::Relaxed)
    }

    /// Wakes the session for its growth, in the wave of this number.
    pub(crate) fn leave_wave(&self, number: u16) {
        self.last_wave.store(number, Ordering::Relaxed);
        // A swap, to see the growth that others noted when they found it in the wave.
        self.in_wave.swap(false, Ordering::AcqRel);
        self.set_flag(GREW);
    }

    /// Sets flags, and wakes the session.
    pub(crate) fn set_flag(&self, flag: u16) {
        // Only the first flag since the last poll needs a wake-up.
        if self.flags.fetch_or(flag, Ordering::Release) == 0 {
            self.waker.wake();
        }
    }

    /// Ready once any flag is set.
    pub fn poll_marks(&self, cx: &mut Context<'_>) -> Poll<Marks> {
        if self.flags.load(Ordering::Relaxed) == 0 {
            self.waker.register(cx.waker());
            if self.flags.load(Ordering::Relaxed) == 0 {
                return Poll::Pending;
            }
        }
        Poll::Ready(self.take())
    }

    /// Whether the device was removed, and the session has not seen that yet.
    pub fn is_removed(&self) -> bool {
        self.flags.load(Ordering::Acquire) & REMOVED != 0
    }

    /// Returns and clears the flags.
    pub(crate) fn take(&self) -> Marks {
        let flags = self.flags.swap(0, Ordering::Acquire);
        let end = if flags & REPLACED != 0 {
            Some(CloseCode::Replaced)
        } else if flags & REMOVED != 0 {
            Some(CloseCode::Unauthorized)
        } else if flags & EVICTED != 0 {
            Some(CloseCode::Overloaded)
        } else if flags & SLOW != 0 {
            Some(CloseCode::TooSlow)
        } else {
            (flags & STOPPED != 0).then_some(CloseCode::ShuttingDown)
        };
        let (must_poll, mail) = (flags & POLL != 0, flags & MAIL != 0);
        let (tail, replaced) = (self.tail.load(Ordering::Relaxed), flags & STATE_REPLACED != 0);
        let longer = self.longer.swap(false, Ordering::Acquire);
        Marks { tail, longer, look: must_poll, replaced, mail, end }
    }
}
