//! The codec, the engines and the log, each by what its callers rely on. One program, since each costs a link.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on panics")]

mod codec;
mod codec_golden;
mod samples;
mod engine_conformance;
mod log_support;
mod log_behaviour;
mod log_crash;
mod log_files;
mod log_format;
mod log_model;
mod log_part;
