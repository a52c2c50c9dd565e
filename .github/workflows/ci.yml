# What every change must pass. This workflow has been checked with actionlint, but has not yet run on a forge.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/interop/go/go.mod
          cache-dependency-path: tests/interop/go/go.sum
      - run: .ci/run

  pack-sdk:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm pack --workspace=@etcd-ts/client
      - uses: actions/upload-artifact@v4
        with:
          name: sdk
          path: etcd-ts-client-*.tgz
          if-no-files-found: error

  # A member does not run on Windows, so the SDK talks to Go etcd.
  sdk:
    needs: pack-sdk
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
        node: ["20.19", "26"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          sparse-checkout: |
            tests/e2e
            tests/interop/go
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/interop/go/go.mod
          cache-dependency-path: tests/interop/go/go.sum
      - uses: actions/download-artifact@v5
        with:
          name: sdk
          path: ${{ runner.temp }}/project
      - name: Build Go etcd
        working-directory: tests/interop/go
        run: go build -mod=readonly -o "$RUNNER_TEMP/project/etcd.exe" go.etcd.io/etcd/server/v3
      - name: Install the SDK and use it
        working-directory: ${{ runner.temp }}/project
        run: |
          cp "$GITHUB_WORKSPACE/tests/e2e/packed-sdk.mjs" .
          npm init --yes
          npm install ./etcd-ts-client-*.tgz
          node packed-sdk.mjs ./etcd.exe
