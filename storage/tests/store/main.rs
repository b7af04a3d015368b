//! Integration tests of the store, through its public API.

#[cfg(test)]
mod support;
#[cfg(test)]
mod model;
#[cfg(test)]
mod pausing;
#[cfg(test)]
mod commands;
#[cfg(test)]
mod retries;
#[cfg(test)]
mod revisions;
#[cfg(test)]
mod shown;
#[cfg(test)]
mod edges;
#[cfg(test)]
mod sizes;
#[cfg(test)]
mod expiry;
#[cfg(test)]
mod devices;
#[cfg(test)]
mod consent;
#[cfg(test)]
mod sign_outs;
#[cfg(test)]
mod feed;
#[cfg(test)]
mod trimming;
#[cfg(test)]
mod releasing;
#[cfg(test)]
mod due;
#[cfg(test)]
mod evicting;
#[cfg(test)]
mod erasing;
#[cfg(test)]
mod reused_names;
#[cfg(test)]
mod rights;
#[cfg(test)]
mod year;
#[cfg(test)]
mod ageing;
#[cfg(test)]
mod erasure;
#[cfg(test)]
mod inspecting;
#[cfg(test)]
mod metadata;
#[cfg(test)]
mod conditions;
#[cfg(test)]
mod people;
#[cfg(test)]
mod large_groups;
#[cfg(test)]
mod streams;
#[cfg(test)]
mod threads;
#[cfg(test)]
mod reports;
#[cfg(test)]
mod files;
#[cfg(test)]
mod safeguards;
#[cfg(test)]
mod prefetching;
#[cfg(test)]
mod readers;
#[cfg(test)]
mod directory;
#[cfg(test)]
mod costs;
#[cfg(test)]
mod background_costs;
#[cfg(test)]
mod forwarded;
mod import_corrections;
#[cfg(test)]
mod restored;
#[cfg(test)]
mod against_model;
#[cfg(test)]
mod crash;
#[cfg(test)]
mod tiers;
#[cfg(test)]
mod snapshots;
#[cfg(test)]
mod damage;
