//! Tests that a request's cost depends only on what it returns. Every operation, HTTP route and `shared` policy, and a
//! push notification, declares the dimensions that its cost may grow with, and must not grow with any other.
//!
//! The cost is the number of records that the node reads, never time. Seven nodes have the same [data], except that six
//! are ten times larger in one [`Dimension`] each. Each request is measured on all of them, before and after a
//! checkpoint.
//!
//! The first request after a start builds a summary, and may read everything once (`docs/decisions/0009-summaries.md`),
//! so it is not measured. Each request is measured right after a change, and then once more.
//!
//! Queries of background jobs are not counted. Their rare log entries are, so a request whose costs differ is measured
//! again, and the smallest difference counts.

mod case;
mod data;
mod operations;
mod routes;
mod world;

use futures_util::future::join_all;
use roost_protocol::RequestKind;
use serde_json::json;

use self::case::{Case, Dimension, Request};
use self::operations::{SHARED_POLICIES, operation_cases, policy_cases};
use self::world::{Cost, Fixture};
use crate::openapi_check::matches_template;
use crate::support::{TestNode, eventually};

/// Maximum measurements of a request whose costs differ.
const MAX_ROUNDS: usize = 8;
/// Records by which a cost may differ without growing: a binary search takes a few more steps, and a run of expired
/// messages
/// has a few more blocks. Reading one record for each element of any dimension adds at least 630.
const TOLERANCE: i64 = 40;
/// The tolerance with background work, which one measurement may include and another miss. Typing and text chunks reach
/// the usual group, a hundred records, in a separate task. A notification runs alongside the timers that check badges.
const TOLERANCE_IN_BACKGROUND: i64 = TOLERANCE + 100;

/// All cases. Those that may grow come last, so that they load nothing for the others after a checkpoint.
fn cases() -> Vec<Case> {
    let operations = RequestKind::ALL.iter().flat_map(|kind| operation_cases(*kind));
    let policies = SHARED_POLICIES.into_iter().flat_map(policy_cases);
    let mut cases: Vec<Case> = operations.chain(policies).chain(routes::all()).collect();
    cases.sort_by_key(|case| !case.may_grow_with.is_empty());
    cases
}

/// The subject of a measurement.
#[derive(Clone, Copy)]
enum Subject<'a> {
    Case(&'a Case),
    Notification,
}

impl Subject<'_> {
    fn may_grow_with(self, dimension: Dimension) -> bool {
        matches!(self, Self::Case(case) if case.may_grow_with.contains(&dimension))
    }

    fn tolerance(self) -> i64 {
        if matches!(self, Self::Notification) || self.may_grow_with(Dimension::Members) {
            TOLERANCE_IN_BACKGROUND
        } else {
            TOLERANCE
        }
    }

    fn name(self) -> String {
        match self {
            Self::Case(case) => case.request.name(),
            Self::Notification => "a push notification".to_owned(),
        }
    }
}

/// A subject's costs in each round: at the base size, and then with each dimension enlarged.
struct Row<'a> {
    subject: Subject<'a>,
    rounds: Vec<Vec<Cost>>,
}

impl Row<'_> {
    /// For each dimension, how much the two costs grow at the larger size. Only costs of the same round are comparable:
    /// requests in between add data, which an export, for example, then reads.
    fn growth(&self) -> impl Iterator<Item = (Dimension, [i64; 2])> {
        let min = |world: usize, n: usize| {
            let growth =
                self.rounds.iter().map(|costs| costs[world][n] as i64 - costs[0][n] as i64);
            growth.min_by_key(|by| by.abs()).unwrap()
        };
        Dimension::ALL.into_iter().zip((1..).map(move |world| [0, 1].map(|n| min(world, n))))
    }

    fn undeclared(&self) -> impl Iterator<Item = (Dimension, [i64; 2])> {
        self.growth().filter(|(dimension, _)| !self.subject.may_grow_with(*dimension))
    }

    /// Whether the costs that should be equal are. If not, another entry may have been applied at either size.
    fn is_within_tolerance(&self) -> bool {
        let tolerance = self.subject.tolerance();
        self.undeclared().flat_map(|(_, growth)| growth).all(|by| by.abs() <= tolerance)
    }
}

/// Measures on all fixtures, and repeats where they differ. All get the same requests, so their data stays comparable.
async fn measure<'a>(
    fixtures: &mut [Fixture],
    subjects: &[Subject<'a>],
    is_checkpointed: bool,
) -> Vec<Row<'a>> {
    let unknown = |&subject| Row { subject, rounds: Vec::new() };
    let mut rows: Vec<Row<'a>> = subjects.iter().map(unknown).collect();
    for round in 0..MAX_ROUNDS {
        let mut open: Vec<_> =
            rows.iter_mut().filter(|row| round == 0 || !row.is_within_tolerance()).collect();
        if is_checkpointed && !open.is_empty() {
            join_all(fixtures.iter().map(Fixture::checkpoint)).await;
        }
        for row in &mut open {
            let subject = row.subject;
            let measured = fixtures.iter_mut().map(async |world| match subject {
                Subject::Case(case) => world.measure(case).await,
                Subject::Notification => world.measure_notification().await,
            });
            row.rounds.push(join_all(measured).await);
        }
    }
    rows
}

fn violations(rows: &[Row<'_>], when: &str) -> Vec<String> {
    let mut faults = Vec::new();
    for row in rows {
        let tolerance = row.subject.tolerance();
        let grown = row.undeclared().filter(|(_, growth)| growth.iter().any(|by| *by > tolerance));
        faults.extend(grown.map(|(dimension, growth)| {
            let (name, rounds) = (row.subject.name(), &row.rounds);
            format!("{when}, {name} reads {growth:?} more with more {dimension:?}: {rounds:?}")
        }));
    }
    // Check that the test can fail: each dimension must show at least one declared growth.
    for (n, dimension) in Dimension::ALL.into_iter().enumerate() {
        let declared = rows.iter().filter(|row| row.subject.may_grow_with(dimension));
        let mut growth = declared.filter_map(|row| row.growth().nth(n));
        if !growth.any(|(_, growth)| growth.iter().all(|by| *by > TOLERANCE)) {
            faults.push(format!("{when}, no declared growth with {dimension:?} shows"));
        }
    }
    faults
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn costs_grow_only_with_declared_dimensions() {
    let cases = cases();
    let cases: Vec<_> = cases.iter().map(Subject::Case).collect();
    let sizes = [None].into_iter().chain(Dimension::ALL.map(Some));
    let mut fixtures = join_all(sizes.map(Fixture::start)).await;

    let mut before = measure(&mut fixtures, &cases, false).await;
    // The webhook runs only for its own measurements, since it reads every event.
    join_all(fixtures.iter_mut().map(Fixture::notify)).await;
    before.extend(measure(&mut fixtures, &[Subject::Notification], false).await);
    let mut after = measure(&mut fixtures, &[Subject::Notification], true).await;
    join_all(fixtures.iter_mut().map(|world| world.set_notifying(false))).await;
    after.extend(measure(&mut fixtures, &cases, true).await);
    join_all(fixtures.into_iter().map(|world| world.node.node.shutdown())).await;

    let faults =
        [violations(&before, "before a checkpoint"), violations(&after, "after one")].concat();
    assert!(faults.is_empty(), "records [after a change, repeated]:\n{}", faults.join("\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_operation_route_and_shared_policy_has_a_declaration() {
    let node = TestNode::start().await;
    for kind in RequestKind::ALL {
        assert!(!operation_cases(*kind).is_empty(), "{kind:?} has no case");
    }

    let cases = cases();
    let is_measured = |route: &str| {
        cases.iter().any(|case| match &case.request {
            Request::Http(called, _) => matches_template(route, called.split('?').next().unwrap()),
            _ => false,
        })
    };
    let api = node.admin_request("GET", "/openapi.json", None).await;
    let mut not_measured = Vec::new();
    for (path, methods) in api["paths"].as_object().unwrap() {
        let methods = methods.as_object().unwrap().keys();
        let routes = methods.map(|method| format!("{} {path}", method.to_uppercase()));
        not_measured.extend(routes.filter(|route| !is_measured(route)));
    }
    let mut exempt: Vec<_> = routes::NOT_MEASURED.iter().map(|(route, _)| *route).collect();
    not_measured.sort_unstable();
    exempt.sort_unstable();
    assert_eq!(not_measured, exempt, "a route needs either a case or a reason in routes.rs");

    // `push_tokens` also has a value `shared`, but is not an access check. Access checks also accept `contacts`.
    let mut can_be_shared = Vec::new();
    for name in node.admin_request("GET", "/v1/policies", None).await.as_object().unwrap().keys() {
        let request = Some(json!({ name: "contacts" }));
        if node.http("PUT", "/v1/policies", Some(&node.admin()), request).await.0 == 200 {
            can_be_shared.push(name.clone());
        }
    }
    can_be_shared.sort_unstable();
    assert_eq!(can_be_shared, SHARED_POLICIES);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_metrics_count_the_records_read() {
    let node = TestNode::start().await;
    let store = node.node.cluster().store();
    node.admin_request("GET", "/v1/users/ann/devices", None).await;
    let before = store.records_read();
    let shown = node.metric("roost_records_read_total").await as u64;
    assert!(0 < before && (before..=store.records_read()).contains(&shown), "{before}, {shown}");
    node.node.shutdown().await;
}

/// Otherwise the cost of a long request, such as an export, would depend on the machine's speed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_an_idle_node_reads_counts_for_no_request() {
    let node = TestNode::start().await;
    let store = node.node.cluster().store();
    eventually("jobs read for two seconds, and none of it counts", async || {
        let (all, counted) = (store.records_read(), store.records_read_in_foreground());
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        store.records_read() > all && store.records_read_in_foreground() == counted
    })
    .await;
    node.node.shutdown().await;
}
