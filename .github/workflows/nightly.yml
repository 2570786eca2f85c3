name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  AWS_EC2_METADATA_DISABLED: "true"
  CHECKPOINT_DISABLE: "1"

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target:
          - vuln
          - fuzz DURATION=30s
          - simulate DURATION=30m
          - chaos DURATION=20m
          - chaos-planted
          - planted
          - noisy DURATION=30m
          - analysis
          - backup-drill
          - restore-drill
          - region-drill
          - clients
          - alerts
          - chart
          - kubernetes
          - guides
          - debian
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          check-latest: true
      # Network namespaces and debootstrap need root.
      - run: sudo --preserve-env env "PATH=$PATH" make tools ${{ matrix.target }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: run-${{ strategy.job-index }}
          path: |
            chaos-runs/
            **/testdata/fuzz/
          if-no-files-found: ignore
