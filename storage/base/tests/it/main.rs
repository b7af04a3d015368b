//! Tests of the engines and the log, in one binary to save link time.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on panics")]

mod engine_conformance;
mod log_support;
mod log_behaviour;
mod log_crash;
mod log_files;
mod log_format;
mod log_model;
mod log_part;
