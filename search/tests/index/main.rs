//! The search index against a real store, stepped by hand.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on panics")]

mod node;
mod text;
mod everyday;
mod names;
mod against_history;
mod pages;
mod files;
mod upgrade;
