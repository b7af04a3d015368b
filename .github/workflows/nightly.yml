# Checked with actionlint, but never run on a host.
name: Nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  nightly:
    # It takes longer than a hosted runner allows, and needs the real chat traces in the runner's ROOST_TRACE_DIR.
    runs-on: [self-hosted, linux]
    timeout-minutes: 1200
    steps:
      - uses: actions/checkout@v4
        with:
          # Earlier releases are built from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/hosted .ci/run nightly
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: target/ci
