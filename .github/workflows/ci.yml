name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        target: [check, test, system, vuln]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # apidiff, the linter and the upgrade tests need the released commits
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          check-latest: true
      - run: make ${{ matrix.target }}
