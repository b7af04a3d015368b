//! Simulates a restore from a backup, while devices, a backend and a webhook receiver keep their state from before it.
//!
//! A node is [backed up](backup), and the cluster goes on before it is lost. The restored cluster takes a second node, and
//! new users; it may be lost too, and restored from the same backup. An ID that the [outside] world kept must never lead to
//! another user's data, a kept position must continue exactly or be refused, and nothing in the backup may be deleted.
//! An unfinished [import] must resume.

mod backup;
mod import;
mod outside;

use anyhow::{Context as _, bail, ensure};
use roost_config::auth::Rights;
use roost_protocol::ErrorCode;
use roost_storage::command::{Command, Reply, Retired};
use roost_storage::devices::DeviceKind;
use roost_storage::messages::{MAX_TTL_MS, Target};
use roost_storage::model::{ConversationId, DeviceId};
use roost_storage::retention::Retention;
use roost_storage::webhooks::FeedLimits;

use self::backup::Backup;
use self::outside::{AssignedIds, Mirror, create_group, request};
use crate::client::{IdleDevice, Messages};
use crate::epilogue::{STEP_MS, send, user};
use crate::plan::Step;
use crate::readback;
use crate::tokens::tokens;
use crate::webhooks::{self, FEED, Receiver};
use crate::world::World;

/// The user whose devices remember their positions, and the one who writes to it.
const READER: &str = "returner";
const WRITER: &str = "correspondent";
/// The only member of an `until_delivered` group.
const ARCHIVED: &str = "archived";
/// A user who is deleted before the backup.
const DELETED: &str = "departed";
/// How long webhooks stay paused at least, in milliseconds: longer than a scan for delivered messages takes.
const PAUSED_MS: u64 = 8_000;

/// External state at one moment.
struct ExternalState {
    assigned_ids: AssignedIds,
    device: IdleDevice,
    mirror: Mirror,
    /// Whether the backup includes this state.
    is_in_backup: bool,
}

/// The current cluster's history.
#[derive(Clone, Default)]
struct Timeline {
    /// The reader's messages.
    messages: Messages,
    mirror: Mirror,
}

fn conversation() -> ConversationId {
    ConversationId::direct(&user(WRITER), &user(READER))
}

/// Runs the scenario, leaving the restored cluster in `world`.
pub(crate) fn run(world: &mut World, from_replica: bool) -> anyhow::Result<()> {
    let source = if from_replica { world.replica()? } else { world.voters()[0] };
    world.commit(Command::Feed { retention_limits: Some(FeedLimits::default()) })?;
    world.commit(webhooks::setting(FEED, None))?;
    world.commit(send(DELETED, Target::User(user(WRITER)), "goodbye"))?;
    world.commit(Command::Retired(Retired::DeleteUser {
        user: user(DELETED),
        keeps_messages: false,
    }))?;
    let mut timeline = Timeline::default();
    timeline.mirror.read(world, &conversation())?;
    let earlier = world.random.percent(50).then(|| Backup::take(world, source)).transpose()?;
    let mut external_states =
        vec![ExternalState { is_in_backup: true, ..timeline.advance(world)? }];

    import::begin(world)?;
    world.environment.receiver.set_down(true);
    let archived = send_for_the_webhook(world)?;
    world.until(STEP_MS, "nodes did not agree", World::nodes_agree)?;
    let backup = match earlier {
        Some(earlier) => earlier.extend(world)?,
        None => Backup::take(world, source)?,
    };
    let saved = timeline.clone();
    world.environment.receiver.set_down(false);
    import::finish(world)?;

    for _ in 0..world.random.within(1, 2) {
        external_states.push(timeline.advance(world)?);
        let mut tokenless_device = new_device(world)?;
        tokenless_device.sends_resume_token = false;
        timeline.sync(world, &tokenless_device)?;
        catch_up_webhooks(world)?;

        world.trace.line(&format!("the cluster is restored from node {source}'s backup"));
        backup.restore(world)?;
        let resume_ms = world.now_ms + PAUSED_MS;
        timeline = saved.clone();
        // Without a resume token, a restore shows only until the queue has grown past the device's position.
        timeline.sync(world, &tokenless_device)?;
        let joins = [Step::Join { node: 2, dies_after_ms: None }, Step::JoinReplica { node: 2 }];
        let join = *world.random.pick(&joins);
        world.take_step(join)?;
        let new: Vec<_> = (0..world.random.within(1, 2))
            .map(|_| timeline.advance(world))
            .collect::<Result<_, _>>()?;
        external_states.iter().try_for_each(|external| timeline.check(world, external))?;
        external_states.extend(new);
        check_deleted_user(world)?;
        import::finish(world)?;
        world.advance(resume_ms.saturating_sub(world.now_ms));
        timeline.resume_webhooks(world, &saved, &archived)?;
    }
    world.until(STEP_MS, "nodes did not agree", World::nodes_agree)?;
    readback::check(world).map_err(anyhow::Error::msg)
}

fn new_device(world: &World) -> anyhow::Result<IdleDevice> {
    IdleDevice::new(world, READER, format!("device-{}", world.now_ms))
}

/// Sends an `until_delivered` message that every device has acknowledged, so that only the webhook holds it.
fn send_for_the_webhook(world: &mut World) -> anyhow::Result<(String, u64)> {
    let (user, device) = (user(ARCHIVED), DeviceId::new("phone")?);
    let kind = DeviceKind::App;
    world.commit(Command::RegisterDevice { user: user.clone(), device: device.clone(), kind })?;
    let group = create_group(world, &user, Retention::UntilDelivered { ttl_ms: MAX_TTL_MS })?;
    world.commit(send(ARCHIVED, Target::Conversation(group.clone()), "archive-this"))?;
    let seq = world.reference.store.queue_bounds(&user)?.tail;
    world.commit(Command::Acknowledge { user, device, seq })?;
    Ok((group.to_string(), 1))
}

fn catch_up_webhooks(world: &mut World) -> anyhow::Result<()> {
    world.until(STEP_MS, "webhooks did not catch up", |it| {
        Receiver::has_caught_up(&it.reference.store)
    })
}

/// A token that was revoked before the backup stays so.
fn check_deleted_user(world: &mut World) -> anyhow::Result<()> {
    let (_, old) = tokens(&world.environment.keys, [DELETED.to_owned()])?.remove(0);
    let checked = request(world, |edge, token| {
        let old = old.clone();
        async move { edge.backend(&token).await?.0.authenticate(&old, Rights::User).await.map(drop) }
    })?;
    let code = checked.map_err(|error| error.code);
    ensure!(code == Err(ErrorCode::Unauthorized), "a deleted user's token got {code:?}");
    Ok(())
}

impl Timeline {
    /// Makes writes unique to this timeline, and lets external clients observe them.
    fn advance(&mut self, world: &mut World) -> anyhow::Result<ExternalState> {
        for _ in 0..world.random.within(1, 4) {
            let body = format!("sent-at-{}", world.now_ms);
            let sent = world.commit(send(WRITER, Target::User(user(READER)), &body))?;
            let Reply::Sent { conversation, seq, .. } = sent else { bail!("a send gave {sent:?}") };
            self.messages.insert((conversation.to_string(), seq), body);
        }
        let assigned_ids = AssignedIds::create(world, &format!("customer-{}", world.now_ms))?;
        let device = new_device(world)?;
        self.sync(world, &device)?;
        ensure!(
            self.mirror.read(world, &conversation())?,
            "a feed cursor of this history was refused"
        );
        Ok(ExternalState { assigned_ids, device, mirror: self.mirror.clone(), is_in_backup: false })
    }

    /// Brings a device online until it shows exactly this history's messages.
    fn sync(&self, world: &mut World, device: &IdleDevice) -> anyhow::Result<()> {
        let mut nodes = world.intact_nodes();
        world.random.shuffle(&mut nodes);
        let online = device.go_online(world, nodes);
        let is_equal = |_: &World| device.memory.lock().messages == self.messages;
        let synced = world.until(STEP_MS, "it did not catch up", is_equal);
        online.abort();
        synced.with_context(|| {
            format!("{} has {:?} of {:?}", device.name, device.memory.lock(), self.messages)
        })
    }

    /// Reconnects external clients with their state from before the restore.
    fn check(&self, world: &mut World, external: &ExternalState) -> anyhow::Result<()> {
        let ExternalState { assigned_ids, device, mirror, is_in_backup } = external;
        assigned_ids.check(&world.reference.store, *is_in_backup)?;
        let is_ahead = !is_in_backup || device.memory.lock().messages != mirror.messages;
        self.sync(world, device)?;
        let was_reset = std::mem::take(&mut device.memory.lock().was_reset);
        ensure!(was_reset == is_ahead, "{} got `restored`: {was_reset}", device.name);
        let mut mirror = mirror.clone();
        let is_cursor_accepted = mirror.read(world, &conversation())?;
        ensure!(
            is_cursor_accepted == *is_in_backup,
            "the feed cursor of {assigned_ids:?} was accepted: {is_cursor_accepted}"
        );
        ensure!(
            !is_cursor_accepted || mirror.messages == self.messages,
            "the feed gave {mirror:?}"
        );
        Ok(())
    }

    /// Resumes the webhooks. The feed's must get the message that it awaited in the backup, and all later ones.
    fn resume_webhooks(
        &self,
        world: &mut World,
        saved: &Self,
        awaited: &(String, u64),
    ) -> anyhow::Result<()> {
        for (id, mut hook) in world.reference.store.feed().webhooks {
            ensure!(hook.settings.paused.take().is_some(), "webhook {id} was not paused");
            if [FEED, webhooks::BOT].contains(&id.as_str()) {
                world.commit(Command::SetWebhook { id, settings: hook.settings, after: None })?;
            }
        }
        catch_up_webhooks(world)?;
        let later = self.messages.keys().filter(|key| !saved.messages.contains_key(key));
        for message in later.chain([awaited]) {
            ensure!(
                world.environment.receiver.has_received(message),
                "the webhook did not get {message:?}"
            );
        }
        Ok(())
    }
}
