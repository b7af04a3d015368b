//! `cargo test -p CRATE` builds its dependencies with the same features as `cargo test --workspace`, so it rebuilds none.

use std::collections::BTreeSet;
use std::process::Command;

use crate::sources::root;

/// The lines that `cargo tree` prints with these arguments, each a package with its features.
fn tree(arguments: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--prefix", "none", "--format", "{p} [{f}]"])
        .args(arguments.split(' '))
        .current_dir(root())
        .output()
        .expect("Cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn this_package_selects_every_feature_of_the_workspace() {
    let selected = tree("--package roost-workspace");
    let is_dependency = |line: &&String| match line.strip_prefix("roost") {
        // Nothing depends on the simulation, and the other members only matter if they have features.
        Some(member) => !member.starts_with("-sim ") && !member.ends_with("[]"),
        None => !line.is_empty(),
    };
    let all = tree("--workspace");
    assert!(all.iter().any(|line| line.starts_with("tokio ")), "{all:?}");
    let missing: Vec<_> = all.difference(&selected).filter(is_dependency).collect();
    assert!(missing.is_empty(), "add to tests/workspace/Cargo.toml: {missing:#?}");
}

#[test]
fn the_tests_of_every_member_depend_on_this_package() {
    let dependents = tree("--workspace --invert roost-workspace --depth 1");
    let members = tree("--workspace --depth 0");
    // Its manifest says why that one does not.
    let is_missing = |it: &&String| !it.is_empty() && !it.starts_with("roost-storage-base ");
    let missing: Vec<_> = members.difference(&dependents).filter(is_missing).collect();
    assert!(missing.is_empty(), "add the dev-dependency roost-workspace to: {missing:#?}");
}
