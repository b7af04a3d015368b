//! Message search: this node's index follows the cluster's setting, and [searches](answer) are admitted and answered.
//!
//! The index itself is in [`roost_search`]. The [`Hub`](crate::Hub) holds it, since that sees what is applied.

pub(crate) mod answer;
mod admission;
mod admin;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use roost_api::Warning;
use roost_api::search::SearchSettings;
use roost_cluster::jobs::{self, Job};
use roost_cluster::{DiskSpace, host};
use roost_protocol::ErrorBody;
use roost_search::{Space, State, Worker};
use roost_storage::model::SettingId;
use roost_storage::store::MetadataKey;

use self::admission::Admission;
use crate::{Service, settings};

/// Interval of disk checks while search is on, and of attempts to switch it.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Poll interval of the setting while search is off.
const DISABLED_POLL_INTERVAL: Duration = Duration::from_secs(60);
/// A deletion that is older gets a warning.
const PURGE_OVERDUE: Duration = Duration::from_secs(45 * 60);

/// The search's part of the service.
#[derive(Default)]
pub(crate) struct Searches {
    admission: Admission,
    /// Locked while search is turned on or off.
    maintainer: Mutex<Maintainer>,
}

/// The index's maintenance worker.
#[derive(Default)]
enum Maintainer {
    #[default]
    None,
    Running {
        _worker: Worker,
    },
    /// The node has shut down.
    Closed,
}

/// The setting's metadata key.
pub(crate) fn metadata_key() -> MetadataKey {
    MetadataKey::Setting(SettingId::new("search").expect("a short name"))
}

/// The setting, as this node has it; `None` if it was never set.
pub(crate) fn setting(service: &Service) -> Result<Option<SearchSettings>, ErrorBody> {
    settings::stored(service, &metadata_key())
}

pub(crate) fn is_enabled(service: &Service) -> Result<bool, ErrorBody> {
    Ok(setting(service)?.is_some_and(|it| it.enabled))
}

pub(crate) fn start(service: &Arc<Service>) {
    let job = Job::every("search_setting", POLL_INTERVAL).and_on(service.hub.settings_changed());
    service.spawn(job.limit_minutes(30).sleeps_when_idle(), |it| follow(it).boxed());
    let (jobs, index) = (&service.jobs, service.hub.search_index());
    jobs.watch_thread(Job::on_demand("search_index").limit_minutes(60), index.indexing.clone());
    jobs.watch_thread(Job::on_demand("search_merge").limit_minutes(360), index.merging.clone());
}

/// Keeps an index while the setting says so.
async fn follow(service: &Arc<Service>) {
    let Some(data) = &service.options.data else { return };
    let (mut every, mut is_on) = (POLL_INTERVAL, None);
    while jobs::tick_or_sleep(every).await {
        let requested = is_enabled(service).ok();
        if requested == Some(true) {
            let space = service.cluster.status().disk_space.map_or(Space::Ample, space);
            service.hub.search_index().set_space(space);
        }
        if let Some(on) = requested.filter(|_| requested != is_on) {
            let (service, folder) = (Arc::clone(service), data.join(roost_search::FOLDER));
            is_on = jobs::report(host::blocking(move || switch(&service, &folder, on)).await)
                .and(requested);
        }
        every = if requested == Some(false) && is_on == requested {
            DISABLED_POLL_INTERVAL
        } else {
            POLL_INTERVAL
        };
    }
}

fn space(space: DiskSpace) -> Space {
    if space.available(roost_cluster::Consumer::SearchBuild) == 0 {
        Space::NearlyFull
    } else if space.is_scarce() {
        Space::Scarce
    } else {
        Space::Ample
    }
}

/// Starts maintaining the index, or stops and deletes it.
fn switch(service: &Service, folder: &Path, on: bool) -> io::Result<()> {
    let (index, store) = (service.hub.search_index(), service.cluster.store());
    let mut maintainer = service.searches.maintainer.lock();
    match (&*maintainer, on) {
        (Maintainer::Closed, _) | (Maintainer::Running { .. }, true) => {}
        (Maintainer::None, true) => {
            let (folder, options) = (folder.to_owned(), service.options.search.clone());
            let worker = Worker::start(Arc::clone(index), Arc::clone(store), folder, options)?;
            *maintainer = Maintainer::Running { _worker: worker };
        }
        (_, false) => {
            *maintainer = Maintainer::None;
            let removed = roost_search::remove(folder);
            index.switch_off(store);
            removed?;
        }
    }
    Ok(())
}

impl Service {
    /// Saves the search index and stops maintaining it. After the store's last checkpoint, that spares the next start a
    /// comparison of the two.
    pub async fn close_search(self: Arc<Self>) {
        // Fails only if the runtime ends.
        let _ =
            host::run_blocking(move || *self.searches.maintainer.lock() = Maintainer::Closed).await;
    }
}

/// What an operator should know about this node's index.
pub(crate) fn warning(service: &Service) -> Option<Warning> {
    let status = service.hub.search_index().status();
    let (code, message, action) = match status.state {
        State::Failed => (
            "search_failed",
            format!("the search index cannot be written: {}", status.problem.unwrap_or_default()),
            "Check the disk and the permissions of the data directory. The node retries by itself",
        ),
        State::Paused => (
            "search_paused",
            format!(
                "the search index is incomplete, and its build is paused at {} %",
                status.percent
            ),
            "Free up disk space or raise max_disk, or run `roost search disable`",
        ),
        _ if status.purge_age >= PURGE_OVERDUE => (
            "search_purge_overdue",
            format!(
                "the search index has text that was deleted {} minutes ago",
                status.purge_age.as_secs() / 60
            ),
            "Check the node's CPU and disk. `roost search rebuild` removes the text at once",
        ),
        _ => return None,
    };
    Some(Warning::new(code, message, action, status.state == State::Failed))
}
