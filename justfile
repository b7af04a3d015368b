# What everyone runs by hand. `just quick` and `just verify` only check; `just fix` repairs what a tool can repair.
# A change lands when `.ci/run` passes.
#
# Recipes that follow the tests build with `--workspace`, as the tests do: one package by itself gives its
# dependencies other features, and all of them are compiled again.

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

# The documentation, private items too, since its readers work on them; broken links are errors.
doc:
    cargo doc --workspace --no-deps --document-private-items --locked

# Licences, sources and bans of the dependencies (`deny.toml`). It looks at those for other systems too,
# which no build here has brought.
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

# Mend formatting, and the lints that can be mended by machine.
fix:
    cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
    cargo fmt --all

# The tests that play parts of the real chat traces, plain and at full size; DATA is the folder that has them.
trace DATA="../shared/data" TESTS="replay_chaos full_size::the_start":
    ROOST_TRACE_DIR="{{ absolute_path(DATA) }}" cargo test --workspace --locked --test processes -- --ignored {{ TESTS }}

# Both traces whole and at full size, through kills, a backup and a restore. Reads back tens of gigabytes.
whole-traces DATA="../shared/data":
    ROOST_TRACE_DIR="{{ absolute_path(DATA) }}" cargo test --workspace --locked --test processes -- --ignored --nocapture full_size::both_whole

# Search on three nodes beside a scan of history, through changes and faults. ARGS may name traces; `--help` lists the options.
search-check *ARGS:
    cargo build --release --locked
    python3 -B tests/search_check.py target/release/roost {{ ARGS }}

# Both traces from MariaDB and Redis into three nodes, with ten kills. DATA has the traces; `--help` lists the options and packages.
import-check DATA *ARGS:
    cargo build --release --locked
    python3 -B tests/import_check.py target/release/roost {{ DATA }} {{ ARGS }}

# A web page's way through the real nginx, with the lines of `docs/operations/proxy.md`. Needs Debian's package.
proxy:
    cargo test --workspace --locked --test processes -- --ignored nginx

# A cluster that gets its own certificate, from a real authority for tests. Needs Debian's `pebble`.
acme:
    cargo test --workspace --locked --test processes -- --ignored acme

# Backups in a bucket, through a bad network. Needs `weed`, of conda-forge's `seaweedfs`.
buckets:
    cargo test --workspace --locked --test cli -- --ignored bucket

# Transfers of the state, backups and buckets under faults; ARGS are pytest's. Needs root and pytest.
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

# The alert rules, and that each fires where it should. Needs Debian's `prometheus`, for its `promtool`.
alerts:
    promtool check rules monitoring/alerts.yml
    promtool test rules monitoring/alerts.test.yml

# A node whose disk others fill, on a small disk of its own. Needs root, to mount that.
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

# The JavaScript and Python SDKs, and the scripts that all clients play on nodes that are killed.
sdks *ARGS:
    cargo build --release --locked
    cargo build --workspace --locked --example adapter
    ROOST_ADAPTER=target/debug/examples/adapter tests/sdk/check {{ ARGS }}

# The push senders and the WeChat bridge against mocks; ARGS are pytest's. Needs the packages of `.ci/requirements.txt`, and pytest.
vendors *ARGS:
    cargo build --release --locked
    ROOST_TEST_ALL=1 ROOST_BINARY=target/release/roost python3 -B -m pytest tests/vendors {{ ARGS }}

# Their benchmarks (`docs/performance.md`); `--help` lists the parts. Also needs Node with npm.
vendors-bench *ARGS:
    cargo build --release --locked
    ROOST_BINARY=target/release/roost PYTHONPATH=tests:sdk/python/src python3 -B tests/vendors/bench.py {{ ARGS }}

# The clients and SDKs of each release against today's nodes, and its nodes beside today's. As root.
released *RELEASES:
    tests/released/check {{ RELEASES }}

# The container image and the three-node compose file, really built and run. As root.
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

# No crate that needs Linux is among the program's dependencies on macOS.
macos:
    for target in aarch64-apple-darwin x86_64-apple-darwin; do \
        crates=$(cargo tree --locked --package roost --target $target --edges normal,build --prefix none) || exit; \
        ! echo "$crates" | grep -E '^(fuser|tun-rs|linux-raw-sys|procfs|inotify|libsystemd|netlink-[a-z-]+) ' || exit; \
    done

# Real nodes in network namespaces through kills, pauses, partitions and more, and the verdict on
# what clients saw (`docs/internals/fault-tests.md`). As root: `just jepsen --all --time 10m`.
jepsen *ARGS:
    cargo run --release --locked -p roost-jepsen -- run {{ ARGS }}

# Three nodes for half an hour on disks that are 85 % full, with deletions, eviction and kills. As root; `--help` lists the options.
soak *ARGS:
    cargo build --release --locked -p roost -p roost-checker
    python3 -B tests/soak.py target/release/roost target/release/roost-checker {{ ARGS }}

# An engine alone on disks that lose their power: does it keep what it said to be durable? As root:
# `just engines --engine sled --disks 40`.
engines *ARGS:
    cargo run --profile checked --locked -p roost-jepsen -- engines {{ ARGS }}

# A store alone on such disks: does it stand where one that never failed stands? As root.
stores *ARGS:
    cargo run --profile checked --locked -p roost-jepsen -- stores {{ ARGS }}

# Every decoder, fed with what nobody would send; TIME for each.
fuzz TIME="60s" *TARGETS:
    cargo run --locked -p roost-fuzz -- --time {{ TIME }} {{ TARGETS }}

# The benchmarks of the hot pieces, then every phase of `roost bench` against three nodes here.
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

# Search beside SQLite FTS5, at a million messages (`docs/performance.md`). ARGS may name traces; `--help` lists the options.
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

# For a night of HOURS hours, as root: real processes through every fault, alone and several at a time, on
# both engines and with three and five nodes; then the fuzzer, then fresh seeds of the simulation.
nightly HOURS="6":
    tests/nightly {{ HOURS }}

# Every bug that is planted on purpose, until the simulation catches it.
# `storage/src/planted.rs` lists them. Fails if one is missed.
planted SEEDS="800":
    cargo run --profile checked --locked --quiet -p roost-sim -- 1 --all-planted {{ SEEDS }}

# The simulated cluster: one seed (`just sim 7`), or many (`just sim 1 --seeds 1000 --jobs 4`).
sim *ARGUMENTS:
    cargo run --profile checked --locked --quiet -p roost-sim -- {{ ARGUMENTS }}
