//! Tests the checker on histories with known verdicts: hand-written ones, and those of a correct simulated service with
//! one event corrupted.

#![allow(clippy::unwrap_used, reason = "helpers of tests fail by panicking")]

mod by_hand;
mod changing;
mod disappearing;
mod properties;
mod revising;
mod service;
mod support;
mod group;
mod once;
mod search;
mod sites;
mod streaming;
mod threads;
