//! Detects persistently failing outbound destinations, for operator warnings. Only each device's latest outcome counts,
//! so retries do not inflate the failure rate.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::StatusCode;
use tokio::time::Instant;

use crate::Error;

/// How long a destination fails before it is reported.
const REPORT_AFTER: Duration = Duration::from_secs(15);
/// How long a failure counts once other requests succeed: a device's, which spans its longest backoff, and any other.
const WINDOWS: (Duration, Duration) = (Duration::from_secs(180), Duration::from_secs(45));
/// How long a failure counts while no request succeeds.
const UNRESOLVED_WINDOW: Duration = Duration::from_secs(65 * 60);
/// Maximum outcomes of a destination.
const MAX_OUTCOMES: usize = 2_048;

/// An error's likely cause. The value is the number of consecutive failures needed to report it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// A configuration error, reported even if other requests succeed.
    Settings = 0,
    /// The remote service or the network failed.
    Service = 1,
    /// The error may be specific to this request.
    Request = 2,
    /// The error is usually specific to the device.
    Device = 3,
}

/// A kind of error.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{why}")]
pub struct Problem {
    /// The scope of the failure.
    pub scope: Scope,
    /// The error, without secrets or message text.
    pub why: String,
    /// The likely cause, and what to do.
    pub remedy: &'static str,
    /// Whether the service rejects the credentials.
    pub is_rejection: bool,
    /// Whether the service asks for fewer requests.
    pub is_throttled: bool,
}

impl Problem {
    /// A problem other than rejected credentials.
    pub fn new(scope: Scope, why: impl Into<String>, remedy: &'static str) -> Self {
        Self { scope, why: why.into(), remedy, is_rejection: false, is_throttled: false }
    }

    /// With the remedy that an HTTP status suggests.
    pub fn of_status(scope: Scope, why: String, status: StatusCode) -> Self {
        let remedy = match status.as_u16() {
            401 | 403 => "Check the credentials and their permissions, and this node's clock",
            407 => "Check the credentials in outbound_proxy",
            406 | 429 => "The service throttles requests: raise its quota, or send less",
            408 | 500.. => "The service is down or overloaded: check its log or status page",
            _ => "Check the URL and the settings, and the service's log",
        };
        Self {
            is_rejection: matches!(status.as_u16(), 401 | 403),
            is_throttled: status == StatusCode::TOO_MANY_REQUESTS,
            ..Self::new(scope, why, remedy)
        }
    }
}

impl From<Error> for Problem {
    fn from(why: Error) -> Self {
        let scope = match why {
            Error::NotAllowed(why) => {
                return Self::new(Scope::Service, why, "Correct the URL, or allow its address");
            }
            Error::Connection(_) => Scope::Service,
            Error::Stall(_) | Error::TooLong(_) => Scope::Request,
        };
        let why = why.to_string();
        let remedy = if why.contains("certificate") {
            "Renew the service's certificate, or add its CA to webhook_authorities"
        } else if why.contains("tunnel error") {
            "Allow this host at the proxy, and check the credentials in outbound_proxy"
        } else {
            "Check that the service runs, and this node's DNS, firewall and outbound_proxy"
        };
        Self::new(scope, why, remedy)
    }
}

/// A persistent failure.
#[derive(Debug, Clone)]
pub struct Finding {
    /// The host, or the kind of request.
    pub destination: String,
    /// The error.
    pub problem: Problem,
    /// The number of recent devices or requests with this error, and their total.
    pub share: (usize, usize),
}

#[derive(Debug, Default)]
struct Destination {
    outcomes: HashMap<u64, (Instant, Option<Problem>)>,
    /// How many outcomes had no device.
    requests: u64,
    failing_since: Option<Instant>,
    findings: Vec<Finding>,
}

impl Destination {
    fn evaluate(&mut self, name: &str, now: Instant) -> Vec<Finding> {
        self.outcomes.retain(|_, (at, _)| now - *at < UNRESOLVED_WINDOW);
        let window = if self.requests == 0 { WINDOWS.0 } else { WINDOWS.1 };
        let last_success = self.outcomes.values().filter(|it| it.1.is_none()).map(|it| it.0).max();
        let (mut kinds, mut all, mut consecutive, mut newest) = (BTreeMap::new(), 0, 0, None);
        for (at, problem) in self.outcomes.values() {
            let is_unresolved = Some(*at) > last_success;
            if is_unresolved || now - *at < window {
                (all, consecutive) = (all + 1, consecutive + usize::from(is_unresolved));
                let Some(problem) = problem else { continue };
                *kinds.entry(problem).or_insert(0) += 1;
                newest = newest.max(Some(*at));
            }
        }
        let (failed, scope) =
            (kinds.values().sum::<usize>(), kinds.keys().next().map(|it| it.scope));
        let is_total = scope
            .is_some_and(|it| consecutive + usize::from(last_success.is_none()) >= it as usize);
        let is_failing = is_total || failed >= 3 && failed * 10 >= all;
        self.failing_since = is_failing.then(|| self.failing_since.unwrap_or(now));
        // Ignore a brief failure that successes have followed.
        let until = newest.filter(|_| !is_total && self.requests > 0).unwrap_or(now);
        if scope != Some(Scope::Settings)
            && self.failing_since.is_none_or(|at| until - at < REPORT_AFTER)
        {
            return Vec::new();
        }
        let min = kinds.values().fold(1, |max, count| max.max(*count)).min(3);
        kinds.retain(|problem, count| *count >= min || problem.scope == Scope::Settings);
        let finding = |(problem, count): (&Problem, usize)| Finding {
            destination: name.to_owned(),
            problem: problem.clone(),
            share: (count, all),
        };
        kinds.into_iter().take(4).map(finding).collect()
    }
}

/// The health of one webhook, sender or other caller. Its destinations must be few.
#[derive(Debug, Default)]
pub struct Monitor {
    destinations: Mutex<BTreeMap<String, Destination>>,
    /// The latest error, persistent or not.
    pub last_error: Mutex<Option<String>>,
}

impl Monitor {
    /// Records an outcome, in place of this device's previous one.
    pub fn device(&self, destination: &str, device: impl Hash, problem: Option<Problem>) {
        let device = BuildHasherDefault::<DefaultHasher>::new().hash_one(device);
        self.record(destination, Some(device), problem);
    }

    /// Records the outcome of a request that is for no device.
    pub fn request(&self, destination: &str, problem: Option<Problem>) {
        self.record(destination, None, problem);
    }

    fn record(&self, name: &str, device: Option<u64>, problem: Option<Problem>) {
        if let Some(problem) = &problem {
            *self.last_error.lock() = Some(problem.why.clone());
        }
        let mut all = self.destinations.lock();
        let Destination { outcomes, requests, .. } = all.entry(name.to_owned()).or_default();
        if outcomes.len() >= MAX_OUTCOMES {
            let mut times: Vec<_> = outcomes.values().map(|it| it.0).collect();
            let median = *times.select_nth_unstable(MAX_OUTCOMES / 2).1;
            outcomes.retain(|_, (at, _)| *at > median);
        }
        *requests += u64::from(device.is_none());
        outcomes.insert(device.unwrap_or(*requests), (Instant::now(), problem));
    }

    /// Forgets all outcomes: the settings have changed, or another node makes the calls.
    pub fn reset(&self) {
        self.destinations.lock().clear();
        *self.last_error.lock() = None;
    }

    /// What the last [review](Self::review) found.
    pub fn findings(&self) -> Vec<Finding> {
        self.destinations.lock().values().flat_map(|it| it.findings.clone()).collect()
    }

    /// Whether one of these is a rejection of the credentials.
    pub fn is_rejected(&self) -> bool {
        self.findings().iter().any(|it| it.problem.is_rejection)
    }

    /// Evaluates each destination, and logs what has changed. To be called about once a second.
    pub fn review(&self, caller: &str, name: &str) {
        self.destinations.lock().retain(|destination, it| {
            let found = it.evaluate(destination, Instant::now());
            for Finding { problem, .. } in &found {
                if it.findings.iter().all(|known| known.problem != *problem) {
                    tracing::error!(
                        caller,
                        name,
                        destination,
                        "calls keep failing: {problem}. {}",
                        problem.remedy
                    );
                }
            }
            if found.is_empty() && !it.findings.is_empty() {
                tracing::info!(caller, name, destination, "calls no longer fail");
            }
            it.findings = found;
            !it.outcomes.is_empty()
        });
    }
}

/// A node's monitors, by kind of caller and name.
#[derive(Debug, Default)]
pub struct Health(Mutex<BTreeMap<(&'static str, String), Arc<Monitor>>>);

impl Health {
    /// A caller's monitor.
    pub fn of(&self, caller: &'static str, name: &str) -> Arc<Monitor> {
        Arc::clone(self.0.lock().entry((caller, name.to_owned())).or_default())
    }

    /// Like [`Self::of`], without registering a new monitor.
    pub fn get(&self, caller: &'static str, name: &str) -> Arc<Monitor> {
        self.0.lock().get(&(caller, name.to_owned())).cloned().unwrap_or_default()
    }

    /// Removes a caller's monitor.
    pub fn forget(&self, caller: &'static str, name: &str) {
        self.0.lock().remove(&(caller, name.to_owned()));
    }

    /// All monitors.
    pub fn all(&self) -> BTreeMap<(&'static str, String), Arc<Monitor>> {
        self.0.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs `act` once a second, and returns whether there is a finding after each.
    async fn watch(monitor: &Monitor, seconds: u32, act: impl Fn(u32)) -> Vec<bool> {
        let mut found = Vec::new();
        for second in 0..seconds {
            act(second);
            tokio::time::sleep(Duration::from_secs(1)).await;
            monitor.review("push", "p");
            found.push(!monitor.findings().is_empty());
        }
        found
    }

    fn failure(scope: Scope, fails: bool) -> Option<Problem> {
        fails.then(|| Problem::new(scope, "no", "Fix it"))
    }

    #[tokio::test(start_paused = true)]
    async fn a_share_of_devices_is_reported_steadily_until_they_recover() {
        for (scope, every, devices, is_reported) in [
            (Scope::Device, 1, 1, false),
            (Scope::Device, 11, 11, false),
            (Scope::Device, 100, 5_000, false),
            (Scope::Device, 1, 2, true),
            (Scope::Device, 2, 20, true),
            (Scope::Device, 2, 1_500, true),
            (Scope::Service, 1, 1, true),
            (Scope::Settings, 500, 500, true),
        ] {
            let monitor = Monitor::default();
            let round = |fails: bool| {
                (0..devices)
                    .for_each(|n| monitor.device("a", n, failure(scope, fails && n % every == 0)));
                monitor.device("b", 0, None);
            };
            let found = watch(&monitor, 40, |_| round(true)).await;
            assert_eq!(found[16..], [is_reported; 24], "{scope:?} {every} {devices}");
            assert_eq!(watch(&monitor, 1, |_| round(false)).await, [false]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_are_reported_only_if_they_keep_failing() {
        let monitor = Monitor::default();
        let request = |fails| monitor.request("", failure(Scope::Service, fails));
        assert_eq!(watch(&monitor, 60, |second| request(second < 10)).await, [false; 60]);
        assert_eq!(watch(&monitor, 60, |second| request(second % 2 == 0)).await[30..], [true; 30]);
        assert!(!watch(&monitor, 46, |_| request(false)).await[45]);
        request(true);
        assert!(watch(&monitor, 3_600, |_| ()).await[3_599], "through the longest pause");
    }
}
