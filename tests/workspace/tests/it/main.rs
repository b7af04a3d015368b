//! Rules for all crates of the workspace: source conventions, imports and features.

mod names;
mod sources;

mod cycles;
mod features;
mod imports;
mod layers;
mod tidy;
mod wording;
