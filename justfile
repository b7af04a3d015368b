# Tasks for development, and benchmarks. The checks are in `.ci/checks.toml`.

# List the recipes.
default:
    @just --list

# Formatting, the rules for source files, and unit tests: all, or `just quick storage`.
quick *CRATES:
    cargo fmt --all --check
    cargo test --locked --package roost-workspace
    cargo test --locked --lib {{ if CRATES == "" { "--workspace" } else { prepend("--package=roost-", CRATES) } }}

# Regenerate the pages in `docs/reference/` from the code.
reference:
    ROOST_UPDATE_REFERENCE=1 cargo test --workspace --locked --lib reference_page

# Regenerate the SDKs' wire types from `docs/reference/openapi.json`. Needs Node with npm, Python and ruff.
sdk-types:
    sdk/wire/generate

# Known vulnerabilities. Needs the network: it fetches the advisory database.
advisories:
    cargo deny --locked check advisories

# Apply rustfmt and Clippy's automatic fixes.
fix:
    cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
    cargo fmt --all

# The ARM64 build under QEMU, beside native nodes. As root, with Debian's qemu-user and the tools of `docs/platforms.md`.
arm64 BINARY="target/debug/roost":
    arm=$(ROOST_PROFILE=release ROOST_TARGET=aarch64-unknown-linux-gnu docker/static-binary) && \
        PYTHONPATH=tests python3 -B tests/platforms/arm64.py "$arm" {{ BINARY }}

# Inject faults into real nodes, and check the clients' history (`docs/internals/fault-tests.md`). As root: `just jepsen --all --time 10m`.
jepsen *ARGS:
    cargo run --release --locked -p roost-jepsen -- run {{ ARGS }}

# Three nodes for half an hour on disks that are 85 % full, with deletions, eviction and kills. As root; `--help` lists the options.
soak *ARGS:
    cargo build --release --locked -p roost -p roost-checker
    python3 -B tests/soak.py target/release/roost target/release/roost-checker {{ ARGS }}

# Check that a storage engine keeps synced data through power loss. As root: `just engines --engine sled --disks 40`.
engines *ARGS:
    cargo run --release --locked -p roost-jepsen -- engines {{ ARGS }}

# Check that a store recovers from power loss to the same state as a fault-free one. As root.
stores *ARGS:
    cargo run --release --locked -p roost-jepsen -- stores {{ ARGS }}

# Fuzz each decoder for TIME.
fuzz TIME="60s" *TARGETS:
    cargo run --locked -p roost-fuzz -- --time {{ TIME }} {{ TARGETS }}

# Microbenchmarks of the hot paths.
bench:
    cargo bench --locked -p roost-storage -p roost-storage-base -p roost-protocol --bench store --bench log --bench frames

# Deliveries, sends and large channels beside ejabberd, NATS JetStream and Redis, as tables (`docs/benchmarks.md`).
# Unpacks those into `target/peers`, which needs Debian and micromamba. `just compare --help` lists the options.
compare *ARGS:
    bench/install-peers target/peers
    cargo build --release --locked -p roost -p roost-bench
    target/release/measure targets {{ ARGS }}

# Instructions, allocations and system calls for each delivery, against their budgets. Needs Valgrind.
counts *ARGS:
    cargo build --release --locked
    python3 -B tests/counts.py target/release/roost {{ ARGS }}

# A benchmark on real nodes: `bench/NAME_bench.py`, or a command of `measure`. `just measure NAME --help` describes it.
measure NAME *ARGS:
    cargo build --release --locked -p roost -p roost-bench
    if [ -e bench/{{ NAME }}_bench.py ]; then \
        PYTHONPATH=tests:tests/vendors:sdk/python/src python3 -B bench/{{ NAME }}_bench.py target/release/roost {{ ARGS }}; \
    else target/release/measure {{ NAME }} {{ ARGS }}; fi

# Check that the simulation catches each deliberate bug in `storage/base/src/planted.rs`.
planted SEEDS="800":
    cargo run --locked --quiet -p roost-sim -- 1 --all-planted {{ SEEDS }}

# The simulated cluster: one seed (`just sim 7`), or many (`just sim 1 --seeds 1000 --jobs 4`).
sim *ARGUMENTS:
    cargo run --locked --quiet -p roost-sim -- {{ ARGUMENTS }}
