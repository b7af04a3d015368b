# Development tasks. `just quick` and `just verify` only check; `just fix` applies automatic fixes.
# A change lands when `.ci/run` passes.
#
# Recipes that run after the tests also build with `--workspace`. Building one package alone selects different
# features for its dependencies, which recompiles them.

export RUSTDOCFLAGS := "-D warnings"

# List the recipes.
default:
    @just --list

# Formatting, unit tests and the rules for source files: the check to run while editing.
quick:
    cargo fmt --all --check
    cargo test --workspace --locked --lib --test tidy --test imports

# Regenerate the pages in `docs/reference/` from the code.
reference:
    ROOST_UPDATE_REFERENCE=1 cargo test --workspace --locked --lib reference_page

# Regenerate the SDKs' wire types from `docs/reference/openapi.json`. Needs Node with npm, Python and ruff.
sdk-types:
    sdk/wire/generate

# The Rust checks that need no root and no services. Changes no file.
verify: lint doc deny links test

# Formatting and lints.
lint:
    cargo fmt --all --check
    cargo clippy --workspace --all-targets --locked -- -D warnings

# Formatting, lints and types of all Python files. Needs the packages of `.ci/requirements.txt` and `sdk/python/requirements-dev.txt`.
python:
    ruff format --check
    ruff check
    mypy
    mypy tests/vendors/conftest.py

# Formatting, lints and types of all JavaScript files. Needs `npm ci` in `sdk/js`, `sdk/wire` and `web`.
javascript:
    sdk/js/node_modules/.bin/biome check
    for project in sdk/js sdk/js/test/tsx web tests; do node sdk/js/node_modules/typescript/bin/tsc -p $project || exit; done
    cd sdk/js && node build-bundle.js --check

# Lints of all shell scripts. Needs `shellcheck`.
shell:
    git grep --no-index --exclude-standard -lIzE '^#!/(usr/bin/env |bin/)(ba)?sh' -- ':!*.md' ':!*.rs' | xargs -0 shellcheck

# Every test that needs nothing but this repository.
test:
    cargo test --workspace --locked

# Build rustdoc, including private items for contributors. Broken links are errors.
doc:
    cargo doc --workspace --no-deps --document-private-items --locked

# Check the dependencies' licences, sources and bans (`deny.toml`), after fetching those of other platforms too.
deny:
    cargo fetch --locked
    cargo deny --locked --offline check bans licenses sources

# Relative links and anchors in the Markdown files (`lychee.toml`). Needs `lychee`.
links:
    lychee .

# The library crates' public API against the latest release's; all of them, or `just semver roost-protocol`.
semver *CRATES:
    tests/released/semver "$(sed -n 's/^LATEST_RELEASE=//p' .ci/run)" {{ CRATES }}

# Known vulnerabilities. Needs the network: it fetches the advisory database.
advisories:
    cargo deny --locked check advisories

# Apply rustfmt and Clippy's automatic fixes.
fix:
    cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
    cargo fmt --all

# Replay the start of the real chat traces at full size; DATA is the folder that has them.
trace DATA="../shared/data" TESTS="full_size::the_start":
    ROOST_TRACE_DIR="{{ absolute_path(DATA) }}" cargo test --workspace --locked --test processes -- --ignored {{ TESTS }}

# Both traces whole and at full size, and the English one as it is, through kills, a backup and a restore. Reads back tens of gigabytes.
whole-traces DATA="../shared/data":
    cargo build --release --locked
    ROOST_TEST_BINARY=target/release/roost ROOST_TRACE_DIR="{{ absolute_path(DATA) }}" cargo test --workspace --locked --test processes -- --ignored --nocapture --test-threads 1 replay_chaos full_size::both_whole

# Compare search on three nodes with a scan of history, through changes and faults. ARGS may name traces; `--help` lists the options.
search-check *ARGS:
    cargo build --release --locked
    python3 -B tests/search_check.py target/release/roost {{ ARGS }}

# Import both traces from MariaDB and Redis into three nodes, with ten kills. DATA has the traces; `--help` lists the options and packages.
import-check DATA *ARGS:
    cargo build --release --locked
    python3 -B tests/import_check.py target/release/roost {{ DATA }} {{ ARGS }}

# Test browser requests through nginx, with the configuration in `docs/operations/proxy.md`. Needs Debian's package.
proxy:
    cargo test --workspace --locked --test processes -- --ignored nginx

# Test ACME certificate issuance against a test CA. Needs Debian's `pebble`.
acme:
    cargo test --workspace --locked --test processes -- --ignored acme

# Backups in a bucket, over an unreliable network. Needs `weed`, of conda-forge's `seaweedfs`.
buckets:
    cargo test --workspace --locked --test cli -- --ignored bucket

# Snapshot transfers, backups and buckets under faults; ARGS are pytest's. Needs root and pytest.
recovery BINARY="target/debug/roost" *ARGS:
    ROOST_BINARY={{ BINARY }} PYTHONPATH=tests python3 -B -m pytest -p nightly_marker -p no:cacheprovider -rs tests/recovery {{ ARGS }}

# Corrections, cutovers and exports, with two seeded properties. Needs pytest and websockets.
imports BINARY="target/debug/roost" *ARGS:
    ROOST_BINARY={{ BINARY }} PYTHONPATH=tests python3 -B -m pytest -p no:cacheprovider tests/importing {{ ARGS }}

# Files in a bucket: disk space, downloads, live sends and joins. Needs `weed` and `rclone`, from conda-forge.
bucket-bench *ARGS:
    cargo build --release --locked
    python3 -B tests/bucket_bench.py target/release/roost {{ ARGS }}

# Commands that root runs on another user's data folder. Needs root.
as-root:
    cargo test --workspace --locked --test cli -- --ignored owner

# Nodes whose clocks are wrong. Needs Debian's `libfaketime`.
clocks:
    cargo test --workspace --locked --test processes -- --ignored clocks

# Validate and unit-test the alert rules. Needs Debian's `prometheus`, for its `promtool`.
alerts:
    promtool check rules monitoring/alerts.yml
    promtool test rules monitoring/alerts.test.yml

# Test a node whose disk is filled by other programs. Needs root, to mount a small file system.
full-disk:
    cargo test --workspace --locked --test cli -- --ignored fill_the_disk

# A snapshot, a join and a backup of 100 MiB each over a 100 ms, 20 Mbit/s link, while messages flow.
narrow-link:
    cargo test --workspace --locked --test processes -- --ignored --nocapture slow_links::

# The Python clients, written from the protocol alone, against a cluster whose nodes are killed.
# They need the packages of `.ci/requirements.txt`.
clients:
    cargo build --release --locked
    python3 tests/clients/run.py --binary target/release/roost

# The pages that nodes serve, in a real Chromium. Needs Node 20 and Debian's chromium.
pages:
    cargo build --release --locked
    cd web && npm ci --no-audit --no-fund && ROOST_BINARY=../target/release/roost npm test

# The JavaScript and Python SDKs, and the shared client scenarios, during which nodes are killed.
sdks *ARGS:
    cargo build --release --locked
    cargo build --workspace --locked --example adapter
    ROOST_ADAPTER=target/debug/examples/adapter tests/sdk/check {{ ARGS }}

# The push senders and the WeChat bridge against mocks; ARGS are pytest's. Needs the packages of `.ci/requirements.txt`, and pytest.
vendors *ARGS:
    cargo build --release --locked
    ROOST_TEST_ALL=1 ROOST_BINARY=target/release/roost python3 -B -m pytest tests/vendors {{ ARGS }}

# Benchmark the push senders and the WeChat bridge (`docs/performance.md`); `--help` lists the parts. Also needs Node with npm.
vendors-bench *ARGS:
    cargo build --release --locked
    ROOST_BINARY=target/release/roost PYTHONPATH=tests:sdk/python/src python3 -B tests/vendors/bench.py {{ ARGS }}

# Test each release's clients, SDKs and rolling upgrade against the current build. Needs root and the git history.
released *RELEASES:
    tests/released/check {{ RELEASES }}

# Build and run the container image and the three-node Compose file. As root.
docker:
    docker/check

# The manifests on a real API server, with the pods as real processes. As root, with etcd, kube-apiserver,
# kube-controller-manager and kubectl (conda-forge: etcd, kubernetes-server, kubernetes-client).
kubernetes BINARY="target/debug/roost":
    PYTHONPATH=tests python3 -B tests/platforms/kubernetes.py {{ BINARY }}

# Traces in a real OTLP receiver. As root, with `phoenix` (PyPI: arize-phoenix).
otlp BINARY="target/debug/roost":
    PYTHONPATH=tests python3 -B tests/platforms/otlp.py {{ BINARY }}

# The ARM64 build under QEMU, beside native nodes. As root, with Debian's qemu-user and the tools of `docs/platforms.md`.
arm64 BINARY="target/debug/roost":
    arm=$(ROOST_PROFILE=release ROOST_TARGET=aarch64-unknown-linux-gnu docker/static-binary) && \
        PYTHONPATH=tests python3 -B tests/platforms/arm64.py "$arm" {{ BINARY }}

# Check that the macOS build depends on no Linux-only crate.
macos:
    for target in aarch64-apple-darwin x86_64-apple-darwin; do \
        crates=$(cargo tree --locked --package roost --target $target --edges normal,build --prefix none) || exit; \
        ! echo "$crates" | grep -E '^(fuser|tun-rs|linux-raw-sys|procfs|inotify|libsystemd|netlink-[a-z-]+) ' || exit; \
    done

# Inject faults into real nodes, and check the clients' history (`docs/internals/fault-tests.md`). As root: `just jepsen --all --time 10m`.
jepsen *ARGS:
    cargo run --release --locked -p roost-jepsen -- run {{ ARGS }}

# Three nodes for half an hour on disks that are 85 % full, with deletions, eviction and kills. As root; `--help` lists the options.
soak *ARGS:
    cargo build --release --locked -p roost -p roost-checker
    python3 -B tests/soak.py target/release/roost target/release/roost-checker {{ ARGS }}

# Check that a storage engine keeps synced data through power loss. As root: `just engines --engine sled --disks 40`.
engines *ARGS:
    cargo run --profile checked --locked -p roost-jepsen -- engines {{ ARGS }}

# Check that a store recovers from power loss to the same state as a fault-free one. As root.
stores *ARGS:
    cargo run --profile checked --locked -p roost-jepsen -- stores {{ ARGS }}

# Fuzz each decoder for TIME.
fuzz TIME="60s" *TARGETS:
    cargo run --locked -p roost-fuzz -- --time {{ TIME }} {{ TARGETS }}

# Microbenchmarks of the hot paths, then every phase of `roost bench` against three local nodes.
bench:
    cargo bench --locked -p roost-storage -p roost-protocol --bench store --bench log --bench frames
    cargo build --release --locked -p roost -p roost-bench
    target/release/measure compare --rounds 1 --pull-seconds 2 --out target/bench.jsonl roost-3,roost-1
    target/release/measure report target/bench.jsonl

# Deliveries, sends and large channels beside ejabberd, NATS JetStream and Redis, as tables (`docs/benchmarks.md`).
# Unpacks those into `target/peers`, which needs Debian and micromamba. `just compare --help` lists the options.
compare *ARGS:
    bench/install-peers target/peers
    cargo build --release --locked -p roost -p roost-bench
    target/release/measure targets {{ ARGS }}

# Instructions, allocations and system calls for each delivery, against their budgets. Needs Valgrind, and Python's `websockets`.
counts *ARGS:
    cargo build --release --locked
    python3 -B tests/counts.py target/release/roost {{ ARGS }}

# Benchmark search against SQLite FTS5, at a million messages (`docs/performance.md`). ARGS may name traces; `--help` lists the options.
search-bench *ARGS:
    cargo build --release --locked
    python3 -B tests/search_bench.py target/release/roost {{ ARGS }}

# An import of a million messages: the nodes' CPU time, live sends, and the tool's memory. `--help` lists the options.
import-bench *ARGS:
    cargo build --release --locked
    python3 -B tests/import_bench.py target/release/roost {{ ARGS }}

# What a store of a million messages costs: disk, memory, restart, deletion and daily writes. `--help` lists the options.
size-bench *ARGS:
    cargo build --release --locked
    python3 -B tests/size_bench.py target/release/roost {{ ARGS }}

# Send latency over delayed links and disks, also beside floods. Needs strace, and Python's `websockets`.
latency-bench *ARGS:
    cargo build --release --locked
    python3 -B tests/latency_bench.py target/release/roost {{ ARGS }}

# Run for HOURS hours, as root: single and combined faults on both engines with three and five nodes, fuzzing, and fresh simulation seeds.
nightly HOURS="6":
    tests/nightly {{ HOURS }}

# Check that the simulation catches each deliberate bug in `storage/src/planted.rs`.
planted SEEDS="800":
    cargo run --profile checked --locked --quiet -p roost-sim -- 1 --all-planted {{ SEEDS }}

# The simulated cluster: one seed (`just sim 7`), or many (`just sim 1 --seeds 1000 --jobs 4`).
sim *ARGUMENTS:
    cargo run --profile checked --locked --quiet -p roost-sim -- {{ ARGUMENTS }}
