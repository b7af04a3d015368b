//! Model-based test: runs generated commands on the store and on a reference model, with checkpoints, restarts,
//! snapshots, restores and background jobs in between. Replies, queues and digests must match, and every deletion must
//! be justified.
//!
//! In reading order: `rig` (the steps of a run), `compare`, `files`, `application`, `readers`, `jobs`, `plan` (how steps are drawn),
//! `cases` (seeds, replay and shrinking), `rare` (fixed runs), `released` (recorded runs).

mod rig;
mod compare;
mod files;
mod application;
mod readers;
mod governance;
mod teams;
mod jobs;
mod plan;
mod cases;
mod rare;
mod released;

use roost_generator::{Burst, Kind};
use roost_storage::limits::MAX_TRIMS;
use roost_storage::members::MAX_MEMBERS_TOLD_OF_CHANGES;
use roost_storage::reports::REPORT_KEPT_MS;

use self::cases::cases;
use self::jobs::Job;
use self::plan::Plan;
use self::rig::{Medium, Step};

/// Rotates through the three engines by case number.
fn rotating_medium(case: usize) -> &'static [Medium] {
    const ALL: &[Medium] = &[Medium::Memory, Medium::Fjall, Medium::Sled];
    std::slice::from_ref(&ALL[case % ALL.len()])
}

#[test]
fn the_store_does_what_the_model_does() {
    cases(100, |_| &[Medium::Memory], |plan| plan.mix(40));
}

#[test]
fn the_store_matches_the_model_over_many_commands() {
    cases(6, |_| &[Medium::Memory], |plan| plan.mix(400));
}

#[test]
fn the_store_matches_the_model_in_the_middle_of_a_checkpoint() {
    cases(
        40,
        |_| &[Medium::Pausing],
        |plan| {
            for _ in 0..6 {
                plan.mix(3);
                plan.take(Step::BeginCheckpoint);
                plan.take(Step::Check);
                plan.writes(3);
                plan.job();
                plan.take(Step::Check);
                plan.take(Step::Checkpoint);
            }
        },
    );
}

#[test]
fn the_store_matches_the_model_on_fjall_and_sled() {
    // Snapshots and backups also go from each engine to the other.
    let media = |case| -> &[Medium] {
        match case % 3 {
            0 => &[Medium::Fjall],
            1 => &[Medium::Sled],
            _ => &[Medium::Fjall, Medium::Sled],
        }
    };
    cases(12, media, |plan| {
        plan.mix(30);
        plan.through_every_tier();
    });
}

#[test]
fn so_it_does_with_writes_between_the_steps_of_background_jobs() {
    cases(
        45,
        |_| &[Medium::Memory],
        |plan| {
            plan.writes(10);
            for _ in 0..16 {
                plan.mix(2);
                plan.job();
            }
        },
    );
}

#[test]
fn the_store_matches_the_model_with_streams() {
    cases(
        50,
        |case| if case % 10 < 2 { rotating_medium(1 + case % 2) } else { &[Medium::Memory] },
        |plan| {
            plan.burst(Burst::LargeGroups, 3);
            plan.mix(6);
            plan.upgrade();
            for _ in 0..3 {
                plan.mix(6);
                plan.run(Job::Streams);
                plan.writes(10);
                plan.burst(Burst::LargeGroups, 1);
            }
            plan.delete_all();
        },
    );
}

#[test]
fn the_store_matches_the_model_with_stops_and_reports_of_former_members() {
    use Kind::{
        AddMembers, Describe, EndStreaming, Leave, PostKeepingUnread, ReportMessage, Revise,
    };
    let often = [PostKeepingUnread, EndStreaming, ReportMessage].repeat(3);
    let kinds = [&often[..], &[AddMembers, Describe, Leave, Revise]].concat();
    cases(
        20,
        |_| &[Medium::Memory],
        |plan| {
            plan.upgrade();
            plan.writes_of(&[Kind::CreateConversation], 2);
            for _ in 0..4 {
                plan.writes_of(&kinds, 25);
                plan.take(Step::Check);
                plan.writes_of(
                    &[Kind::Retain, Kind::Release, Kind::DeleteUser, Kind::SetPreferences],
                    1,
                );
                plan.mix(3);
                plan.job();
            }
            plan.delete_all();
        },
    );
}

#[test]
fn the_store_matches_the_model_with_deletion_expiry_and_restores_during_imports() {
    use Kind::{
        AddMembers, BeginFile, DeleteConversation, Import, Leave, Post, React, Read, Revise,
    };
    let others = [AddMembers, BeginFile, DeleteConversation, Leave, Post, React, Read, Revise];
    let kinds = [&[Import; 14][..], &others].concat();
    cases(
        12,
        |case| if case % 10 < 2 { rotating_medium(1 + case % 2) } else { &[Medium::Memory] },
        |plan| {
            plan.upgrade();
            plan.writes_of(&[Kind::Feed, Import], 2);
            plan.writes_of(&[Kind::SetWebhook], 3);
            for job in [Job::Expiry, Job::Erasure, Job::Release] {
                plan.take(Step::Backup);
                plan.writes_of(&kinds, 12);
                plan.take(Step::Restore);
                plan.writes_of(&[Import, Import, Kind::DeleteUser, Kind::RestoreUser], 1);
                plan.take(Step::Checkpoint);
                plan.run(job);
                plan.writes_of(&kinds, 12);
                plan.take(Step::Check);
                plan.mix(3);
            }
            plan.delete_all();
        },
    );
}

#[test]
fn the_store_matches_the_model_with_threads_reports_and_names() {
    use Kind::{
        Amend, Create, CreateConversation, Describe, Join, Leave, Post, Report, Revise, Seen,
        SetMetadata, SetPreferences,
    };
    let kinds = [
        Post,
        Post,
        Post,
        Post,
        Amend,
        Amend,
        Revise,
        Report,
        Create,
        Describe,
        Join,
        Leave,
        SetPreferences,
        Seen,
    ];
    cases(
        30,
        |case| if case % 10 < 2 { rotating_medium(1 + case % 2) } else { &[Medium::Memory] },
        |plan| {
            plan.writes_of(&[CreateConversation, Describe, SetMetadata, SetMetadata], 8);
            plan.upgrade();
            plan.take(Step::Check);
            plan.run(Job::Names);
            plan.burst(Burst::LargeGroups, 1);
            for job in [Job::Expiry, Job::Release, Job::Reports] {
                plan.writes_of(&kinds, 15);
                plan.mix(6);
                plan.take(Step::Check);
                plan.wait(if job == Job::Reports { REPORT_KEPT_MS - 5_000 } else { 1_000 });
                plan.run(job);
                plan.take(Step::Check);
            }
            plan.writes_of(&kinds, 15);
            plan.delete_all();
        },
    );
}

#[test]
fn the_store_matches_the_model_with_channels_guests_and_legal_holds() {
    use Kind::{
        AddMembers, AddParts, BeginFile, CreateGoverned, EditVersion, EndGuests, File, Govern,
        Join, Leave, Post, Relate, RemoveMembers, Restrain, Retain, Revise, Send,
        SetDefaultRetention, SetKind, SetLegalHold, SetRole,
    };
    let members = [
        AddMembers,
        EndGuests,
        Govern,
        Govern,
        Join,
        Leave,
        Relate,
        RemoveMembers,
        Restrain,
        Send,
        SetKind,
        SetRole,
    ];
    let messages = [AddParts, BeginFile, EditVersion, File, Post, Post, Post, Post, Revise];
    cases(
        24,
        |case| if case % 12 < 2 { rotating_medium(1 + case % 2) } else { &[Medium::Memory] },
        |plan| {
            plan.upgrade();
            plan.writes_of(&[CreateGoverned, Govern], 3);
            for job in [Job::Expiry, Job::Release, Job::Garbage] {
                plan.writes_of(&[SetLegalHold], 1);
                plan.writes_of(&members, 10);
                plan.writes_of(&messages, 15);
                plan.take(Step::Check);
                plan.writes_of(&[CreateGoverned, Retain, SetDefaultRetention, SetLegalHold], 1);
                plan.mix(3);
                plan.run(job);
                plan.take(Step::Check);
            }
            plan.delete_all();
        },
    );
}

#[test]
fn the_store_matches_the_model_with_the_life_of_files() {
    use Kind::{
        AddParts, BeginFile, CreateConversation, DropFiles, File, Post, Release, Retain, Revise,
    };
    let older = [BeginFile, BeginFile, AddParts, Post, Post, CreateConversation, Retain, Release];
    cases(
        6,
        |_| &[Medium::Memory],
        |plan| {
            plan.writes_of(&older, 20);
            plan.upgrade();
            for wait_ms in [1_000, 61_000, roost_storage::files::DELIVERED_FILE_MS] {
                plan.writes_of(&older, 10);
                plan.writes_of(
                    &[File, File, File, File, AddParts, AddParts, Revise, DropFiles],
                    25,
                );
                plan.take(Step::Check);
                plan.mix(4);
                plan.wait(wait_ms);
                plan.run(Job::Files);
            }
            plan.delete_all();
        },
    );
}

#[test]
fn the_store_matches_the_model_with_files_in_a_bucket() {
    use Kind::{
        AddParts, BeginFile, Bucket, DeleteUser, DropFiles, File, Post, Revise, SetProfile,
    };
    let sending = [BeginFile, AddParts, AddParts, Post, Post];
    cases(
        6,
        |_| &[Medium::Memory],
        |plan| {
            plan.writes_of(&sending, 25);
            plan.writes_of(&[SetProfile], 2);
            plan.upgrade();
            for _ in 0..3 {
                plan.writes_of(&sending, 20);
                plan.writes_of(&[Bucket], 20);
                plan.take(Step::Check);
                plan.writes_of(&[Bucket, Bucket, File, Revise, DropFiles], 15);
                plan.mix(3);
                plan.run(Job::Files);
            }
            plan.writes_of(&[DeleteUser, Bucket], 3);
            plan.delete_all();
        },
    );
}

/// Runs a burst between other commands, then every background job, and reads back from every tier.
fn after_a_burst(plan: &mut Plan<'_>, burst: Burst, count: usize) {
    plan.upgrade();
    plan.mix(5);
    plan.take(Step::Backup);
    plan.burst(burst, count);
    plan.take(Step::Checkpoint);
    plan.take(Step::Check);
    plan.mix(10);
    plan.every_job();
    plan.take(Step::Restore);
    plan.delete_all();
    plan.through_every_tier();
}

#[test]
fn so_it_does_with_many_full_sized_messages() {
    cases(3, rotating_medium, |plan| {
        after_a_burst(plan, Burst::FullMessages, Burst::FullMessages.past_step());
    });
}

#[test]
fn the_store_matches_the_model_with_more_messages_than_the_cache_holds() {
    let burst = Burst::LongMessages;
    cases(
        1,
        |_| &[Medium::Fjall, Medium::Sled],
        |plan| after_a_burst(plan, burst, burst.past_step()),
    );
}

#[test]
fn the_store_matches_the_model_with_more_messages_than_a_step_handles() {
    cases(3, rotating_medium, |plan| {
        after_a_burst(plan, Burst::Messages, Burst::Messages.past_step());
    });
}

#[test]
fn the_store_matches_the_model_with_more_members_than_a_step_handles() {
    cases(3, rotating_medium, |plan| {
        after_a_burst(plan, Burst::Members, Burst::Members.past_step());
    });
}

#[test]
fn the_store_matches_the_model_with_more_members_than_are_told_of_changes() {
    cases(
        1,
        |_| &[Medium::Fjall],
        |plan| {
            plan.upgrade();
            plan.burst(Burst::Members, MAX_MEMBERS_TOLD_OF_CHANGES + 1_100);
            plan.writes(8);
            plan.take(Step::FlushHotTier);
            plan.writes(8);
        },
    );
}

#[test]
fn the_store_matches_the_model_with_more_conversations_than_a_step_handles() {
    cases(3, rotating_medium, |plan| after_a_burst(plan, Burst::Conversations, 4 * MAX_TRIMS));
    cases(
        1,
        |_| &[Medium::Memory],
        |plan| {
            plan.upgrade();
            plan.burst(Burst::Conversations, Burst::Conversations.past_step());
            plan.writes(5);
            plan.run(Job::Release);
        },
    );
}

#[test]
fn the_store_matches_the_model_past_every_other_limit() {
    let large = [
        Burst::FullMessages,
        Burst::LongMessages,
        Burst::Messages,
        Burst::Members,
        Burst::Conversations,
    ];
    cases(3, rotating_medium, |plan| {
        plan.upgrade();
        for &burst in Burst::ALL.iter().filter(|burst| !large.contains(burst)) {
            plan.burst(burst, burst.past_step());
            plan.mix(5);
        }
        plan.delete_all();
        plan.through_every_tier();
    });
}

/// The tests above find planted bugs of the store, though none of them was written for one.
#[cfg(feature = "planted")]
#[test]
fn planted_bugs_are_found() {
    use roost_storage::planted::Bug;
    for (bug, test, verdict) in [
        (Bug::SegmentsWithoutData, "so_it_does_with_many_full_sized_messages", "segment"),
        (Bug::StaleRelease, "so_it_does_with_writes_between_the_steps_of_background_jobs", ""),
    ] {
        // A process has one planted bug.
        let child = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", &format!("against_model::{test}")])
            .env(cases::PLANTED, bug.name())
            .env("ROOST_TEST_SHRINK", "2000")
            .env_remove(cases::CASE)
            .output()
            .unwrap();
        let output =
            String::from_utf8_lossy(&child.stdout) + String::from_utf8_lossy(&child.stderr);
        let report = output.split_once("replay with ROOST_TEST_SEED=").map(|(_, report)| report);
        let is_found = !child.status.success() && report.is_some_and(|it| it.contains(verdict));
        assert!(is_found, "{} was not found: {output}", bug.name());
    }
}
