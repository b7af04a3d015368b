//! Who may import whom, as the design says it: `storage ← raft ← cluster ← config ← service ← edge ← node`,
//! with `protocol`, `client` and the tools beside them, and one owner for each outside engine.
//!
//! Both the manifests and the sources are read: a manifest shows what a crate could use, a source
//! which file really does. The last tests show that a breach of each kind is noticed.

use std::fs;

use crate::layers::{FEATURES, OWNED, PACKAGES, Package};
use crate::names::{names_crate, words};
use crate::sources::{code_only, root, rust_files};

/// What a package's manifest breaks.
fn manifest_breaches(package: &Package, manifest: &str) -> Vec<String> {
    let manifest: toml::Table = manifest.parse().expect("a manifest is TOML");
    let mut breaches = Vec::new();
    for dependency in dependencies(&manifest) {
        let own = PACKAGES.iter().any(|other| other.name == dependency);
        let allowed = package.may_import.contains(&dependency.as_str());
        let owner = OWNED.iter().find(|owned| owned.name == dependency);
        if (own && !allowed)
            || package.must_not_use.contains(&dependency.as_str())
            || owner.is_some_and(|owned| !owned.manifests.contains(&package.name))
        {
            breaches.push(format!("{} depends on {dependency}", package.name));
        }
    }
    breaches
}

/// Every package that a manifest's tables name, whatever it calls them.
fn dependencies(manifest: &toml::Table) -> Vec<String> {
    let mut names = Vec::new();
    for table in ["dependencies", "dev-dependencies", "build-dependencies"] {
        let Some(entries) = manifest.get(table).and_then(toml::Value::as_table) else { continue };
        for (key, value) in entries {
            let renamed = value.get("package").and_then(toml::Value::as_str);
            names.push(renamed.unwrap_or(key).to_owned());
        }
    }
    if let Some(targets) = manifest.get("target").and_then(toml::Value::as_table) {
        for target in targets.values().filter_map(toml::Value::as_table) {
            names.extend(dependencies(target));
        }
    }
    names.retain(|name| name != FEATURES);
    names
}

/// The package that a file belongs to.
fn package_of(path: &str) -> &'static Package {
    // The root's folder is empty and stands last: it takes what no other took.
    PACKAGES.iter().find(|package| path.starts_with(package.folder)).expect("the root takes all")
}

/// What a source file breaks.
fn source_breaches(path: &str, text: &str) -> Vec<String> {
    let package = package_of(path);
    let code = code_only(text);
    let mut breaches = Vec::new();
    for other in PACKAGES.iter().filter(|other| other.name != package.name) {
        let krate = other.name.replace('-', "_");
        if !package.may_import.contains(&other.name) && names_crate(&code, &krate) {
            breaches.push(format!("{path} names {krate}"));
        }
    }
    for owned in &OWNED {
        let owner = owned.files.iter().any(|prefix| path.starts_with(prefix));
        if !owner && names_crate(&code, &owned.name.replace('-', "_")) {
            breaches.push(format!("{path} names {}", owned.name));
        }
    }
    // What paces threads sees time, and so does what counts how long things take; both show it to nobody who applies.
    let see_time = ["storage/base/src/background.rs", "storage/base/src/timings.rs"];
    let may_see_time = path.ends_with("/tests.rs") || see_time.contains(&path);
    let core = path.starts_with("storage/") && path.contains("/src/") && !may_see_time;
    let outside_tests = code.split("#[cfg(test)]").next().unwrap_or_default();
    for clock in ["SystemTime", "Instant"] {
        if core && words(outside_tests).any(|(_, word)| word == clock) {
            breaches.push(format!("{path} reads a clock ({clock})"));
        }
    }
    breaches
}

#[test]
fn manifests_name_only_what_stands_to_their_left() {
    let mut breaches = Vec::new();
    for package in PACKAGES.iter().filter(|package| package.name != FEATURES) {
        let path = root().join(package.folder).join("Cargo.toml");
        let manifest = fs::read_to_string(path).expect("every package has a manifest");
        breaches.extend(manifest_breaches(package, &manifest));
    }
    assert!(breaches.is_empty(), "{}", breaches.join("\n"));
}

#[test]
fn sources_name_only_what_stands_to_their_left() {
    let breaches: Vec<String> =
        rust_files().iter().flat_map(|file| source_breaches(&file.path, &file.text)).collect();
    assert!(breaches.is_empty(), "{}", breaches.join("\n"));
}

/// The crates above the service's core.
pub(crate) const ABOVE_THE_CORE: [&str; 5] =
    ["src/wechat/", "src/push/", "src/schedule/", "src/sign-in/", "src/acme/"];

#[test]
fn each_crate_above_the_core_names_it_in_one_file_and_the_edge_does_not_reach_the_cluster() {
    for file in rust_files() {
        let code = code_only(&file.text);
        if ABOVE_THE_CORE.iter().any(|it| file.path.starts_with(it)) {
            assert_eq!(
                names_crate(&code, "roost_service"),
                file.path.ends_with("/needs.rs"),
                "{}",
                file.path
            );
        }
        assert!(
            !(file.path.starts_with("src/edge/") && code.contains(".cluster()")),
            "{}",
            file.path
        );
    }
}

#[test]
fn every_package_of_the_workspace_has_its_rule() {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).expect("the root has a manifest");
    let manifest: toml::Table = manifest.parse().expect("a manifest is TOML");
    let members = manifest["workspace"]["members"].as_array().expect("members is a list");
    for member in members.iter().filter_map(toml::Value::as_str) {
        let folder = format!("{member}/");
        assert!(PACKAGES.iter().any(|p| p.folder == folder), "{member} has no rule here");
    }
}

#[test]
fn the_program_takes_nothing_from_tests() {
    let files = rust_files();
    // Benchmarks are not part of the program.
    let is_outside = |path: &str| path.split('/').any(|it| matches!(it, "tests" | "bench"));
    for package in PACKAGES.iter().filter(|package| !is_outside(package.folder)) {
        let path = root().join(package.folder).join("Cargo.toml");
        let manifest = fs::read_to_string(path).expect("every package has a manifest");
        let mut manifest: toml::Table = manifest.parse().expect("a manifest is TOML");
        manifest.remove("dev-dependencies");
        let used = dependencies(&manifest);
        for other in PACKAGES.iter().filter(|other| used.iter().any(|it| it == other.name)) {
            assert!(!is_outside(other.folder), "{} depends on {}", package.name, other.folder);
        }
    }
    for file in files.iter().filter(|it| !is_outside(&it.path) && !it.path.ends_with("tests.rs")) {
        // `include_str!`, `#[path]` and embedded folders all take a relative path.
        let production = file.text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        assert!(!production.contains("../tests/"), "{} includes a file of tests/", file.path);
    }
}

#[test]
fn every_dependency_is_used() {
    let files = rust_files();
    let mut idle = Vec::new();
    for package in PACKAGES.iter().filter(|package| package.name != FEATURES) {
        let path = root().join(package.folder).join("Cargo.toml");
        let manifest = fs::read_to_string(path).expect("every package has a manifest");
        let manifest: toml::Table = manifest.parse().expect("a manifest is TOML");
        for dependency in dependencies(&manifest) {
            let krate = dependency.replace('-', "_");
            let used = files
                .iter()
                .filter(|file| package_of(&file.path).name == package.name)
                // Literals count: `serde(with = "…")` names a crate in one.
                .any(|file| words(&file.text).any(|(_, word)| word == krate));
            if !used {
                idle.push(format!("{} does not use {dependency}", package.name));
            }
        }
    }
    assert!(idle.is_empty(), "{}", idle.join("\n"));
}

#[test]
fn every_dependency_has_its_line_in_the_docs() {
    let page = fs::read_to_string(root().join("docs/dependencies.md")).expect("the page is there");
    let manifest = fs::read_to_string(root().join("Cargo.toml")).expect("the root has a manifest");
    let manifest: toml::Table = manifest.parse().expect("a manifest is TOML");
    let all = manifest["workspace"]["dependencies"].as_table().expect("dependencies is a table");
    for name in all.keys().filter(|name| !name.starts_with("roost-")) {
        assert!(
            page.lines()
                .filter_map(|row| row.split('|').nth(1))
                .any(|it| it.contains(&format!("`{name}`"))),
            "docs/dependencies.md does not name {name}"
        );
    }
}

#[test]
fn a_breach_in_a_manifest_is_noticed() {
    let breaches = |name: &str, manifest: &str| {
        let package = PACKAGES.iter().find(|p| p.name == name).expect("the table has it");
        manifest_breaches(package, manifest).len()
    };
    assert_eq!(breaches("roost-storage", "[dependencies]\nroost-raft.workspace = true"), 1);
    assert_eq!(breaches("roost-client", "[dev-dependencies]\nroost-storage = { path = \"x\" }"), 1);
    assert_eq!(breaches("roost-cluster", "[dependencies]\nraft = { package = \"openraft\" }"), 1);
    assert_eq!(breaches("roost", "[target.'cfg(unix)'.dependencies]\nsled = \"0.34\""), 1);
    assert_eq!(breaches("roost-edge", "[dependencies]\nroost-node.workspace = true"), 1);
    assert_eq!(breaches("roost-tools", "[dependencies]\nroost-service.workspace = true"), 1);
    assert_eq!(breaches("roost-service", "[dependencies]\naxum.workspace = true"), 1);
    assert_eq!(breaches("roost-storage", "[dependencies]\ntokio.workspace = true"), 1);
    assert_eq!(
        breaches("roost-raft", "[dependencies]\nroost-storage = \"1\"\nopenraft = \"1\""),
        0
    );
}

#[test]
fn a_breach_in_a_source_is_noticed() {
    let breaches = |path: &str, text: &str| source_breaches(path, text).len();
    assert_eq!(breaches("storage/src/store.rs", "use roost_raft::Node;"), 1);
    assert_eq!(breaches("client/src/lib.rs", "let id = ::roost_storage::model::UserId;"), 1);
    assert_eq!(breaches("cluster/src/lib.rs", "use openraft as raft;"), 1);
    assert_eq!(breaches("storage/src/store.rs", "use {bytes::Bytes, sled::Tree};"), 1);
    assert_eq!(breaches("storage/base/src/engine/mod.rs", "fn f() { fjall::open() }"), 1);
    assert_eq!(breaches("src/node.rs", "extern crate quinn;"), 1);
    assert_eq!(breaches("storage/src/store.rs", "let now = SystemTime::now();"), 1);
}

#[test]
fn what_is_allowed_or_only_prose_is_no_breach() {
    let breaches = |path: &str, text: &str| source_breaches(path, text);
    let none: Vec<String> = Vec::new();
    assert_eq!(breaches("src/node.rs", "use roost_cluster::Cluster;"), none);
    assert_eq!(breaches("storage/base/src/engine/sled.rs", "use sled::Tree;"), none);
    assert_eq!(
        breaches("storage/base/src/engine/mod.rs", "mod sled; fn f() { sled::open() }"),
        none
    );
    assert_eq!(breaches("storage/src/store.rs", "use crate::engine::sled::SledEngine;"), none);
    assert_eq!(breaches("storage/src/store.rs", "// like openraft::Raft\n/* quinn:: */"), none);
    assert_eq!(breaches("src/cli/mod.rs", "print(\"sled::open\", r#\"use fjall;\"#, '\"');"), none);
}
