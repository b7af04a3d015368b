//! Tests of the codec.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on panics")]

mod codec;
mod codec_golden;
mod samples;
