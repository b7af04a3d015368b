//! Bounds each user's share of the disk. A daily limit alone would only delay a full disk.
//!
//! - The default daily allowance and the default file quota are at most a tenth of the disk.
//! - A user is *over its share* once its writes add up to a quarter of the disk. From 80 %, its files count too, and the
//!   share is a twentieth of the space that is left, so those who have stored most are the first.
//! - Such a user uploads nothing, and writes only as much a day as people type. Others keep the remaining space.
//!
//! A node counts its users' bytes in memory, and adds them to one replicated record in steps of some megabytes, so the
//! totals cover all nodes and outlast a restart. Deletions are not subtracted: instead the totals halve every 30 days.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use parking_lot::Mutex;
use roost_api::policies::DEFAULT_BYTES_PER_DAY;
use roost_api::usage::UserLimits;
use roost_cluster::{DiskSpace, jobs};
use roost_config::limits::DEFAULT_FILE_QUOTA_BYTES;
use roost_protocol::ErrorBody;
use roost_storage::Fault;
use roost_storage::model::{SettingId, UserId};
use roost_storage::store::{MetadataKey, View};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::sync::Notify;

use crate::Service;
use crate::errors::limit_reached;
use crate::settings::active::Active;
use crate::settings::change::change;

const KIB: u64 = 1024;
/// The daily allowance of a user who is over its share. The busiest people need two thirds of it.
const MIN_BYTES_PER_DAY: u64 = 1024 * KIB;
const HALF_LIFE: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// When a refused upload is worth another try.
const UPLOAD_RETRY_MS: u64 = 60 * 60 * 1_000;
/// A user's bytes are recorded once they reach this, or half a percent of a smaller disk.
const MAX_STEP_BYTES: u64 = 8 * 1024 * KIB;
/// The users in the record, which must fit into a setting.
const MAX_RECORDED: usize = 100;
/// The users whom a node counts. Beyond that, it forgets the half who wrote least.
const MAX_COUNTED: usize = 32 * 1024;

/// What the users who wrote most have written.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct HeavyUsers {
    /// The time of the totals, in milliseconds since the Unix epoch.
    at_ms: u64,
    /// By a hash of the user's ID, so that a deleted user leaves no name here.
    kib: BTreeMap<u64, u64>,
}

fn hash(user: &UserId) -> u64 {
    Sha256::digest(user.as_str())[..8].iter().fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

impl HeavyUsers {
    pub(crate) fn metadata_key() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("heavy-users").expect("a short name"))
    }

    fn decayed(&self, kib: u64, now_ms: u64) -> u64 {
        let age = Duration::from_millis(now_ms.saturating_sub(self.at_ms));
        (kib as f64 * 0.5_f64.powf(age.div_duration_f64(HALF_LIFE))).round() as u64
    }

    fn bytes_of(&self, user: &UserId, now_ms: impl FnOnce() -> u64) -> u64 {
        if self.kib.is_empty() {
            return 0;
        }
        self.kib.get(&hash(user)).map_or(0, |kib| self.decayed(*kib, now_ms()).saturating_mul(KIB))
    }

    /// In a full record, a new user takes over the smallest total, as in the Space-Saving algorithm. So nobody is underrated.
    fn add(&mut self, user: &UserId, bytes: u64, now_ms: u64) {
        let decayed = self.kib.iter().map(|(user, kib)| (*user, self.decayed(*kib, now_ms)));
        self.kib = decayed.filter(|(_, kib)| *kib > 0).collect();
        self.at_ms = self.at_ms.max(now_ms);
        let user = hash(user);
        let mut before = self.kib.remove(&user);
        if self.kib.len() >= MAX_RECORDED {
            let smallest = self.kib.iter().min_by_key(|(_, kib)| **kib).map(|(user, _)| *user);
            before = smallest.and_then(|smallest| self.kib.remove(&smallest));
        }
        self.kib.insert(user, before.unwrap_or(0).saturating_add(bytes / KIB));
    }
}

/// What this node's users have written that the record does not have yet.
#[derive(Debug, Default)]
pub(crate) struct Unrecorded {
    bytes: Mutex<HashMap<UserId, u64>>,
    is_due: Notify,
}

/// The bytes that a user may have stored. `is_raised` says that an operator has given it more than the default allowance.
fn share(disk: DiskSpace, is_raised: bool) -> u64 {
    match (disk.is_scarce(), is_raised) {
        (true, _) => (disk.max.saturating_sub(disk.used) / 20).max(MIN_BYTES_PER_DAY),
        (false, true) => u64::MAX,
        (false, false) => disk.max / 4,
    }
}

fn tenth(disk: DiskSpace) -> u64 {
    (disk.max / 10).max(MIN_BYTES_PER_DAY)
}

fn step_bytes(disk: DiskSpace) -> u64 {
    (disk.max / 200).clamp(MIN_BYTES_PER_DAY / 4, MAX_STEP_BYTES)
}

/// The bytes of a user's files, unless files move to a bucket.
fn file_bytes(view: &View<'_>, user: &UserId) -> Result<u64, Fault> {
    Ok(if view.bucket()?.is_on { 0 } else { view.file_usage(Some(user))?.charged() })
}

impl Service {
    /// The disk that users share; `None` where they are not held to shares.
    fn shared_disk(&self) -> Option<DiskSpace> {
        self.cluster.tightest_disk().filter(|_| !self.options.raises_default_limits)
    }

    fn is_over_share(&self, user: &UserId, settings: &Active, disk: DiskSpace, daily: u64) -> bool {
        let mut stored = settings.heavy_users.bytes_of(user, || self.cluster.unix_ms());
        if disk.is_scarce() {
            let files = self.reads.read_inline(|view| file_bytes(view, user));
            stored = stored.saturating_add(files.unwrap_or(0));
        }
        // What is not on the disk has been deleted.
        stored.min(disk.used) > share(disk, daily > DEFAULT_BYTES_PER_DAY)
    }

    /// What the disk leaves of a user's daily allowance of bytes.
    pub(super) fn max_daily_bytes(
        &self,
        user: &UserId,
        limits: &UserLimits,
        settings: &Active,
    ) -> u64 {
        let Some((daily, disk)) = limits.user_bytes_per_day.zip(self.shared_disk()) else {
            return u64::MAX;
        };
        if self.is_over_share(user, settings, disk, daily) {
            MIN_BYTES_PER_DAY
        } else if daily <= DEFAULT_BYTES_PER_DAY {
            tenth(disk)
        } else {
            u64::MAX
        }
    }

    /// Refuses a new upload of a user who is over its share.
    pub(crate) fn check_disk_share(
        &self,
        user: &UserId,
        limits: &UserLimits,
    ) -> Result<(), ErrorBody> {
        match limits.user_bytes_per_day.zip(self.shared_disk()) {
            Some((daily, disk)) if self.is_over_share(user, &self.settings.get(), disk, daily) => {
                let message = "this user has stored too large a share of the disk; delete files, or try again later";
                Err(limit_reached("disk_share", message).after_ms(UPLOAD_RETRY_MS))
            }
            _ => Ok(()),
        }
    }

    /// The file quota of users who have none of their own.
    pub(crate) fn default_file_quota(&self) -> u64 {
        let quota = self.options.file_quota_bytes;
        let has_limit = self.settings.get().policies.user_bytes_per_day.is_some();
        let disk = self.shared_disk().filter(|_| has_limit && quota <= DEFAULT_FILE_QUOTA_BYTES);
        disk.map_or(quota, |disk| quota.min(tenth(disk)))
    }

    /// Counts the bytes that a user's write has stored.
    pub(super) fn count_stored(&self, user: &UserId, bytes: u64) {
        let Some(disk) = self.shared_disk() else { return };
        let mut users = self.unrecorded_bytes.bytes.lock();
        if users.len() >= MAX_COUNTED {
            let mut totals: Vec<u64> = users.values().copied().collect();
            let (_, &mut median, _) = totals.select_nth_unstable(MAX_COUNTED / 2);
            users.retain(|_, total| *total > median);
        }
        let total = users.entry(user.clone()).or_default();
        *total = total.saturating_add(bytes);
        if *total >= step_bytes(disk) {
            self.unrecorded_bytes.is_due.notify_one();
        }
    }
}

/// Adds to the record what users have written at this node. It never returns.
pub(crate) async fn run(service: &Service) {
    let Unrecorded { bytes: unrecorded, is_due } = &service.unrecorded_bytes;
    loop {
        jobs::idle(is_due.notified()).await;
        let step = service.shared_disk().map_or(MAX_STEP_BYTES, step_bytes);
        let due: Vec<(UserId, u64)> =
            unrecorded.lock().extract_if(|_, total| *total >= step).collect();
        if due.is_empty() {
            continue;
        }
        let recorded =
            change(service, HeavyUsers::metadata_key(), |users: &mut Option<HeavyUsers>| {
                for (user, bytes) in &due {
                    users.get_or_insert_default().add(user, *bytes, service.cluster.unix_ms());
                }
                Ok::<_, ErrorBody>(())
            });
        if recorded.await.is_err() {
            // The user's next write tries again.
            let mut unrecorded = unrecorded.lock();
            for (user, bytes) in due {
                *unrecorded.entry(user).or_default() += bytes;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use roost_storage::limits::MAX_METADATA_BYTES;

    use super::*;

    #[test]
    fn the_share_shrinks_from_80_percent_on_also_for_a_raised_limit() {
        const GB: u64 = 1_000_000_000;
        let at =
            |percent, is_raised| share(DiskSpace { used: percent * GB, max: 100 * GB }, is_raised);
        assert_eq!([at(79, false), at(80, false), at(90, false)], [25 * GB, GB, GB / 2]);
        assert_eq!([at(79, true), at(80, true), at(100, true)], [u64::MAX, GB, MIN_BYTES_PER_DAY]);
    }

    #[test]
    fn a_heavy_user_stays_recorded_among_many_and_its_total_halves_in_a_month() {
        const TIB: u64 = 1 << 40;
        let (mut users, eve) = (HeavyUsers::default(), UserId::new("eve").unwrap());
        for n in 0..1_000 {
            users.add(&UserId::new(format!("u{n}")).unwrap(), TIB, 0);
            users.add(&eve, TIB, 0);
        }
        assert!(serde_json::to_vec(&users).unwrap().len() <= MAX_METADATA_BYTES);
        assert_eq!(users.bytes_of(&eve, || 0), 1_000 * TIB);
        assert_eq!(users.bytes_of(&eve, || HALF_LIFE.as_millis() as u64), 500 * TIB);
    }
}
