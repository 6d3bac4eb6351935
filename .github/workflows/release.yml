# A tag publishes a release. A manual run builds and tests the same packages, and publishes nothing.
name: Release

on:
  push:
    tags: ["v*.*.*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  merge:
    uses: ./.github/workflows/checks.yml
    with: { tier: merge }

  # All platforms embed the same WebAssembly module.
  simulator:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - if: github.event_name == 'push'
        run: tools/package/release check-tag "$GITHUB_REF_NAME"
      - uses: ./.github/actions/setup
        with: { checks: "false" }
      - run: page/build-wasm
      - uses: actions/upload-artifact@v7
        with: { name: simulator, path: page/highwater.wasm.xz, if-no-files-found: error }

  linux:
    needs: simulator
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with: { checks: "false" }
      - run: .ci/install musl-gcc groff
      - uses: actions/download-artifact@v8
        with: { name: simulator, path: target/simulator }
      - run: tools/package/release packages target/package
        env:
          HIGHWATER_WASM: target/simulator/highwater.wasm.xz
      - uses: actions/upload-artifact@v7
        with: { name: "packages-${{ matrix.runner }}", path: target/package, if-no-files-found: error }

  macos-tests:
    uses: ./.github/workflows/readme.yml
    with: { runner: macos-15 }

  macos:
    needs: [simulator, macos-tests]
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with: { checks: "false" }
      - uses: actions/download-artifact@v8
        with: { name: simulator, path: target/simulator }
      - run: tools/package/release packages target/package
        env:
          HIGHWATER_WASM: target/simulator/highwater.wasm.xz
      - uses: actions/upload-artifact@v7
        with: { name: "packages-${{ matrix.runner }}", path: target/package, if-no-files-found: error }

  windows-tests:
    uses: ./.github/workflows/readme.yml
    with: { runner: windows-2025 }

  windows-build:
    needs: simulator
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with: { checks: "false" }
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends gcc-mingw-w64-x86-64 wine wine64
      - uses: actions/download-artifact@v8
        with: { name: simulator, path: target/simulator }
      - run: tools/package/release windows target/package
        env:
          HIGHWATER_WASM: target/simulator/highwater.wasm.xz
      - uses: actions/upload-artifact@v7
        with: { name: unchecked-windows, path: target/package, if-no-files-found: error }

  windows-check:
    needs: [windows-build, windows-tests]
    runs-on: windows-2025
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-python@v7
        with: { python-version: "3.15" }
      - uses: actions/download-artifact@v8
        with: { name: unchecked-windows, path: target/package }
      - run: tools/package/release check target/package
        shell: bash
      - uses: actions/upload-artifact@v7
        with: { name: packages-windows, path: target/package, if-no-files-found: error }

  # Waits for all platforms, but needs only Linux. A platform whose job has failed has uploaded no packages.
  release:
    needs: [merge, linux, macos, windows-check]
    if: ${{ !cancelled() && needs.merge.result == 'success' && needs.linux.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { pattern: packages-*, merge-multiple: true, path: target/package }
      - run: tools/package/release checksums target/package
      - if: github.event_name == 'push'
        run: tools/package/release publish target/package
        env:
          GH_TOKEN: ${{ github.token }}
