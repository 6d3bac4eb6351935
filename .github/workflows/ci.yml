name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  merge:
    uses: ./.github/workflows/checks.yml
    with: { tier: merge }

  readme:
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-2025, macos-15]
    uses: ./.github/workflows/readme.yml
    with: { runner: "${{ matrix.runner }}" }
