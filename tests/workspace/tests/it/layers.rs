//! The design's layers, as tables that [`crate::imports`] checks: what each package may import, and
//! who owns each outside engine.

/// A package of the workspace, and the packages of the workspace that it may name.
pub(crate) struct Package {
    /// Its name in manifests.
    pub(crate) name: &'static str,
    /// Its folder, with a `/` at the end; empty for the root.
    pub(crate) folder: &'static str,
    /// What it may import of the workspace.
    pub(crate) may_import: &'static [&'static str],
    /// What it must not depend on, whatever the reason.
    pub(crate) must_not_use: &'static [&'static str],
}

/// The package whose dependencies only select features, and on which all tests depend.
pub(crate) const FEATURES: &str = "roost-workspace";

pub(crate) const PACKAGES: [Package; 34] = [
    Package {
        name: "roost-storage-base",
        folder: "storage/base/",
        may_import: &[],
        must_not_use: &["tokio", "rand"],
    },
    Package {
        name: "roost-storage",
        folder: "storage/",
        // The generator is for its model test alone.
        may_import: &["roost-storage-base", "roost-generator"],
        // Synchronous, without a clock and without chance: equal logs give equal states.
        must_not_use: &["tokio", "rand", "async-trait", "futures-util", "chrono"],
    },
    Package {
        name: "roost-raft",
        folder: "raft/",
        may_import: &["roost-storage", "roost-launcher"],
        must_not_use: &[],
    },
    Package {
        name: "roost-cluster",
        folder: "cluster/",
        may_import: &["roost-storage", "roost-raft", "roost-launcher"],
        must_not_use: &[],
    },
    Package {
        name: "roost-search",
        folder: "search/",
        // The generator is for its seeded test alone.
        may_import: &["roost-storage", "roost-generator"],
        must_not_use: &["tokio"],
    },
    Package {
        name: "roost-protocol",
        folder: "protocol/",
        may_import: &[],
        // Types and codecs, no I/O.
        must_not_use: &["tokio", "quinn", "tokio-tungstenite"],
    },
    Package {
        name: "roost-client",
        folder: "client/",
        may_import: &["roost-protocol", "roost-launcher"],
        must_not_use: &[],
    },
    Package {
        name: "roost-config",
        folder: "src/config/",
        may_import: &["roost-storage", "roost-cluster", "roost-protocol"],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-outbound",
        folder: "src/outbound/",
        may_import: &["roost-cluster", "roost-config"],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-slack",
        folder: "src/slack/",
        may_import: &[],
        must_not_use: &["tokio"],
    },
    Package {
        name: "roost-backups",
        folder: "src/backups/",
        may_import: &[
            "roost-storage",
            "roost-cluster",
            "roost-config",
            "roost-outbound",
            "roost-api",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-api",
        folder: "src/api/",
        may_import: &["roost-protocol"],
        must_not_use: &["axum", "tokio"],
    },
    Package {
        name: "roost-service",
        folder: "src/service/",
        // It knows no interface.
        may_import: &[
            "roost-storage",
            "roost-cluster",
            "roost-protocol",
            "roost-config",
            "roost-backups",
            "roost-api",
            "roost-search",
            "roost-outbound",
            "roost-slack",
            "roost-reference",
        ],
        must_not_use: &["axum", "hyper", "tokio-tungstenite"],
    },
    Package {
        name: "roost-wechat",
        folder: "src/wechat/",
        may_import: &[
            "roost-api",
            "roost-cluster",
            "roost-outbound",
            "roost-protocol",
            "roost-search",
            "roost-storage",
            "roost-service",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-push",
        folder: "src/push/",
        may_import: &[
            "roost-api",
            "roost-cluster",
            "roost-outbound",
            "roost-protocol",
            "roost-storage",
            "roost-service",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-schedule",
        folder: "src/schedule/",
        may_import: &[
            "roost-api",
            "roost-backups",
            "roost-cluster",
            "roost-config",
            "roost-protocol",
            "roost-storage",
            "roost-service",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-sign-in",
        folder: "src/sign-in/",
        may_import: &[
            "roost-api",
            "roost-cluster",
            "roost-config",
            "roost-outbound",
            "roost-protocol",
            "roost-storage",
            "roost-service",
            "roost-push",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-acme",
        folder: "src/acme/",
        may_import: &[
            "roost-cluster",
            "roost-outbound",
            "roost-protocol",
            "roost-storage",
            "roost-service",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-exchange",
        folder: "src/exchange/",
        may_import: &["roost-storage"],
        must_not_use: &["axum", "tokio"],
    },
    Package {
        name: "roost-sites",
        folder: "src/sites/",
        may_import: &[
            "roost-api",
            "roost-cluster",
            "roost-config",
            "roost-exchange",
            "roost-outbound",
            "roost-protocol",
            "roost-storage",
            "roost-service",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-edge",
        folder: "src/edge/",
        may_import: &[
            "roost-storage",
            "roost-cluster",
            "roost-protocol",
            "roost-config",
            "roost-backups",
            "roost-api",
            "roost-service",
            "roost-wechat",
            "roost-push",
            "roost-schedule",
            "roost-sign-in",
            "roost-acme",
            "roost-sites",
            "roost-reference",
        ],
        must_not_use: &[],
    },
    Package {
        name: "roost-node",
        folder: "src/node/",
        may_import: &[
            "roost-storage",
            "roost-cluster",
            "roost-config",
            "roost-backups",
            "roost-search",
            "roost-api",
            "roost-service",
            "roost-wechat",
            "roost-schedule",
            "roost-edge",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-tools",
        folder: "src/tools/",
        // They know the server by its interfaces only.
        may_import: &[
            "roost-outbound",
            "roost-storage",
            "roost-cluster",
            "roost-protocol",
            "roost-client",
            "roost-config",
            "roost-backups",
            "roost-api",
            "roost-jepsen",
            "roost-slack",
        ],
        must_not_use: &["axum"],
    },
    Package {
        name: "roost-launcher",
        folder: "tests/launcher/",
        may_import: &[],
        must_not_use: &[],
    },
    Package {
        name: "roost-reference",
        folder: "tests/reference/",
        may_import: &[],
        must_not_use: &[],
    },
    Package { name: FEATURES, folder: "tests/workspace/", may_import: &[], must_not_use: &[] },
    Package {
        name: "roost-checker",
        folder: "prove/checker/",
        // It judges what clients saw, so it knows what clients know.
        may_import: &["roost-protocol"],
        must_not_use: &["tokio", "quinn"],
    },
    Package {
        name: "roost-fuzz",
        folder: "tests/fuzz/",
        // Every decoder's owner.
        may_import: &["roost-protocol", "roost-storage", "roost-raft", "roost-cluster"],
        must_not_use: &["tokio"],
    },
    Package {
        name: "roost-generator",
        folder: "tests/generator/",
        may_import: &["roost-storage"],
        // The same seed gives the same commands in every build.
        must_not_use: &["tokio", "rand"],
    },
    Package {
        name: "roost-jepsen",
        folder: "prove/jepsen/",
        // It starts the server as a program, and knows it as clients do; and engines and stores alone.
        may_import: &["roost-outbound", "roost-client", "roost-checker", "roost-storage"],
        must_not_use: &[],
    },
    Package {
        name: "roost-sim",
        folder: "tests/sim/",
        // Whole nodes, on a network, disks and clocks of its own.
        may_import: &[
            "roost-config",
            "roost-edge",
            "roost-node",
            "roost-sites",
            "roost-exchange",
            "roost-storage",
            "roost-cluster",
            "roost-protocol",
            "roost-checker",
            "roost-generator",
            "roost-judge",
        ],
        must_not_use: &["quinn"],
    },
    Package {
        name: "roost-judge",
        folder: "tests/judge/",
        // Only the format of histories.
        may_import: &["roost-checker", "roost-protocol"],
        must_not_use: &["tokio"],
    },
    Package {
        name: "roost-bench",
        folder: "bench/",
        may_import: &[
            "roost-outbound",
            "roost-config",
            "roost-exchange",
            "roost-protocol",
            "roost-storage",
            "roost-tools",
            "roost-launcher",
        ],
        must_not_use: &[],
    },
    Package {
        name: "roost",
        folder: "",
        may_import: &[
            "roost-storage",
            "roost-raft",
            "roost-cluster",
            "roost-protocol",
            "roost-client",
            "roost-config",
            "roost-backups",
            "roost-api",
            "roost-service",
            "roost-acme",
            "roost-edge",
            "roost-node",
            "roost-outbound",
            "roost-search",
            "roost-tools",
            "roost-launcher",
            "roost-reference",
        ],
        must_not_use: &[],
    },
];

/// An outside engine, and where alone it may be named.
pub(crate) struct Owned {
    pub(crate) name: &'static str,
    pub(crate) manifests: &'static [&'static str],
    /// Prefixes of paths.
    pub(crate) files: &'static [&'static str],
}

const BASE: &[&str] = &["roost-storage-base"];

pub(crate) const OWNED: [Owned; 8] = [
    Owned { name: "tantivy", manifests: &["roost-search"], files: &["search/src/"] },
    Owned { name: "openraft", manifests: &["roost-raft"], files: &["raft/"] },
    Owned { name: "openraft-rt-tokio", manifests: &["roost-raft"], files: &["raft/"] },
    Owned { name: "sled", manifests: BASE, files: &["storage/base/src/engine/sled"] },
    Owned { name: "fjall", manifests: BASE, files: &["storage/base/src/engine/fjall"] },
    Owned { name: "lsm-tree", manifests: BASE, files: &["storage/base/src/engine/fjall/lsm.rs"] },
    Owned {
        name: "quinn",
        manifests: &["roost-client", "roost-edge", "roost"],
        // The client, the QUIC listener, and the tests that speak to it raw.
        files: &["client/", "src/edge/src/listeners/quic", "tests/"],
    },
    Owned {
        name: "tokio-rustls",
        manifests: &["roost-cluster", "roost-service", "roost-edge", "roost-client"],
        files: &[
            "cluster/src/transport",
            "src/service/src/tls.rs",
            "src/edge/src/listeners",
            "client/src/wss.rs",
        ],
    },
];
