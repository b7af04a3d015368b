//! Tests of the background job supervisor, in virtual time.

use std::future::pending;

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn only(jobs: &Jobs) -> JobStatus {
    let [status] = jobs.status().try_into().unwrap();
    status
}

fn ticking(jobs: &Jobs, job: Job) -> Arc<Mutex<Vec<&'static str>>> {
    let events = Arc::new(Mutex::new(Vec::new()));
    jobs.spawn(job, events.clone(), |events| {
        Box::pin(async {
            while tick().await {
                events.lock().push("step");
            }
            events.lock().push("end");
        })
    });
    events
}

#[tokio::test(start_paused = true)]
async fn a_job_that_panics_restarts_with_backoff_and_recovers() {
    let jobs = Jobs::default();
    let events = ticking(&jobs, Job::every("a", SECOND));
    jobs.inject("a", Some(Injected::Panic));
    sleep(SECOND / 2).await;
    assert_eq!((only(&jobs).failures, only(&jobs).problem), (2, None));
    sleep(600 * SECOND).await;
    assert_eq!(only(&jobs).failures, 17);
    assert_eq!(only(&jobs).problem, Some(JobProblem::Failing("it panics".into())));
    jobs.inject("a", None);
    sleep(121 * SECOND).await;
    assert_eq!((only(&jobs).problem, jobs.review()), (None, None));
    assert!(events.lock().len() >= 60 && only(&jobs).since_success.unwrap() <= SECOND);
}

#[tokio::test(start_paused = true)]
async fn a_daily_panic_on_a_blocking_thread_is_reported() {
    let jobs = Jobs::default();
    jobs.spawn(Job::every("a", 86_400 * SECOND), (), |()| {
        Box::pin(async {
            while tick().await {
                drop(host::run_blocking(|| panic!("a bug")).await);
            }
        })
    });
    sleep(300_000 * SECOND).await;
    assert!(matches!(only(&jobs).problem, Some(JobProblem::Failing(_))));
}

#[tokio::test(start_paused = true)]
async fn only_a_step_without_progress_is_overdue() {
    let jobs = Jobs::default();
    jobs.spawn(Job::on_demand("a"), (), |()| {
        Box::pin(async {
            idle(sleep(1_000 * SECOND)).await;
            for _ in 0..10 {
                sleep(100 * SECOND).await;
                host::run_blocking(|| ()).await.unwrap();
            }
            pending::<()>().await;
        })
    });
    for _ in 0..30 {
        sleep(70 * SECOND).await;
        assert_eq!(only(&jobs).problem, None);
    }
    sleep(30 * SECOND).await;
    assert_eq!(only(&jobs).problem, Some(JobProblem::Overdue(STEP_LIMIT)));
    jobs.stop();
    sleep(SECOND).await;
    assert!(!jobs.has("a"));
}

#[tokio::test(start_paused = true)]
async fn errors_are_reported_while_they_last() {
    let jobs = Jobs::default();
    jobs.spawn(Job::every("a", SECOND), Instant::now() + 100 * SECOND, |until| {
        Box::pin(async {
            while tick().await {
                report(if Instant::now() < *until { Err("no access") } else { Ok(()) });
            }
        })
    });
    for problem in [None, Some(JobProblem::Failing("no access".into())), None] {
        sleep(40 * SECOND).await;
        assert_eq!(only(&jobs).problem, problem);
    }
}

#[tokio::test(start_paused = true)]
async fn a_leaders_job_follows_the_leadership_and_its_trigger() {
    let (jobs, changes) = (Jobs::default(), watch::Sender::new(()));
    let job = Job::every("a", 100 * SECOND).and_on(changes.subscribe());
    let events = ticking(&jobs, job.on_leader().finishes_step());
    let next = async || {
        sleep(SECOND).await;
        std::mem::take(&mut *events.lock())
    };
    assert!(next().await.is_empty());
    for (leads, event) in [(true, "step"), (false, "end"), (true, "step")] {
        jobs.set_leading(leads);
        assert_eq!(next().await, [event]);
    }
    jobs.new_group().stop();
    changes.send_replace(());
    assert_eq!(next().await, ["step"]);
    jobs.stop();
    assert_eq!((next().await, jobs.has("a")), (vec!["end"], false));
}

#[tokio::test(start_paused = true)]
async fn a_thread_that_hangs_is_overdue_and_its_panic_stops_the_node() {
    let (jobs, activity) = (Jobs::default(), Activity::default());
    jobs.watch_thread(Job::on_demand("a").critical(), activity.clone());
    sleep(2 * STEP_LIMIT).await;
    assert_eq!(only(&jobs).problem, None);
    let step = activity.begin();
    sleep(2 * STEP_LIMIT).await;
    assert_eq!((only(&jobs).problem, jobs.review()), (Some(JobProblem::Overdue(STEP_LIMIT)), None));
    let work = move || {
        let _step = step;
        panic!("a bug")
    };
    std::thread::spawn(work).join().unwrap_err();
    sleep(2 * SECOND).await;
    assert_eq!(jobs.review().unwrap(), "the background job a panicked");
}

#[tokio::test(start_paused = true)]
async fn a_job_sleeps_while_the_node_is_idle_and_resumes_with_its_work() {
    let jobs = Jobs::default();
    jobs.spawn(Job::on_demand("idleness"), jobs.clone(), |it| it.follow_idleness(|| true).boxed());
    let sleeping = ticking(&jobs, Job::every("a", SECOND).sleeps_when_idle());
    let timed = ticking(&jobs, Job::every("b", SECOND));
    let steps_in = async |seconds: u32| {
        [&sleeping, &timed].into_iter().for_each(|it| it.lock().clear());
        sleep(seconds * SECOND).await;
        [&sleeping, &timed].map(|it| it.lock().len())
    };
    sleep(10 * SECOND + SECOND / 2).await;
    assert_eq!((steps_in(120).await, jobs.is_idle()), ([2, 120], true));
    for _ in 0..10 {
        jobs.wake();
        assert_eq!(steps_in(3).await[1], 3);
        assert!(!jobs.is_idle() && sleeping.lock().len() >= 2);
    }
    sleep(6 * SECOND).await;
    assert!(jobs.is_idle());
}

#[tokio::test(start_paused = true)]
async fn jobs_share_their_ticks_whenever_they_start_and_however_long_they_work() {
    let (jobs, began, times) = (Jobs::default(), Instant::now(), Arc::new(Mutex::new(Vec::new())));
    for seconds in [1, 1, 2, 5] {
        jobs.spawn(Job::every("a", seconds * SECOND), times.clone(), |times| {
            Box::pin(async {
                while tick().await {
                    times.lock().push(Instant::now());
                    sleep(SECOND / 7).await;
                }
            })
        });
        sleep(SECOND / 10).await;
    }
    sleep(20 * SECOND).await;
    assert_eq!(times.lock().len(), 20 + 20 + 10 + 4);
    assert!(times.lock().iter().all(|at| (*at - began).subsec_nanos() == 0));
}
