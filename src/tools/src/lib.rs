//! The commands that work from outside a node: those that speak to a cluster, and `dev`, `bench`, `replay` and `prove`.
//!
//! Each command has one module, with its arguments and what they do. They share [`output`] (printing), [`exit`] (exit
//! statuses), [`folder`] (discovery files), [`target`] (addresses and credentials), [`connect`] (the client protocol),
//! [`access`] (which certificates it trusts), [`api`] (HTTP) and [`survey`] (the status of all nodes).

pub mod access;
pub mod api;
pub mod bench;
mod confirm;
mod connect;
pub mod dev;
mod directory;
pub mod disk;
pub mod erasure;
pub mod exit;
pub mod file;
mod file_store;
mod files;
pub mod filter;
pub mod folder;
pub mod group;
mod guest;
pub mod health;
pub mod history;
pub mod hold;
pub mod site;
pub mod import;
mod incoming;
pub mod invitation;
mod invite;
pub mod keys;
pub mod limits;
mod lines;
mod moment;
mod names;
pub mod node;
pub mod open;
pub mod output;
pub mod policy;
mod progress;
pub mod prove;
pub mod queue;
mod reader;
pub mod replay;
pub mod report;
pub mod retention;
pub mod revoke;
mod rotate_ca;
pub mod schedule;
pub mod search;
pub mod send;
mod setting;
pub mod sign_in;
pub mod status;
mod status_json;
mod streaming;
mod survey;
pub mod tail;
pub mod target;
pub mod token;
pub mod upgrade;
pub mod user;
mod usage;
pub mod wait;
mod watch;
pub mod webhook;
pub mod push;
pub mod wechat;
