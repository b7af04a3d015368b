//! The program and the SDKs share one version number.

#[test]
fn every_manifest_and_the_table_of_releases_have_the_programs_version() {
    let manifests = [
        ("package.json", r#""version": "V""#),
        ("sdk/js/package.json", r#""version": "V""#),
        ("sdk/python/pyproject.toml", r#"version = "V""#),
        ("sdk/kotlin/build.gradle.kts", r#"version = "V""#),
        ("sdk/dart/pubspec.yaml", "version: V\n"),
        ("CHANGELOG.md", "| V |"),
    ];
    for (path, pattern) in manifests {
        let text =
            std::fs::read_to_string(format!("{}/{path}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        assert!(text.contains(&pattern.replace('V', env!("CARGO_PKG_VERSION"))), "{path}");
    }
}
