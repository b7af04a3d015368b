//! Rules for all crates of the workspace: source conventions, imports and features.

mod names;
mod sources;

mod boundary;
mod cycles;
mod features;
mod imports;
mod layers;
mod tidy;
