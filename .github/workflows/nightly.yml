name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        part: [sweeps, platforms, packages, tests, kafka, interop, programs, page, speed, hunt]
    steps:
      # Cargo cannot fetch from a shallow clone, and two checks use this one as a git source.
      - uses: actions/checkout@v6
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: ./.github/actions/setup
      - name: Allow the user namespace in which tests/interop/disk-faults mounts a small disk
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/nightly ${{ matrix.part }}
