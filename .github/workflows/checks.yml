# Runs one tier of .ci/checks.sh, with a machine for each of its jobs.
name: Checks

on:
  workflow_call:
    inputs:
      tier: { type: string, required: true }

permissions:
  contents: read

jobs:
  table:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      jobs: ${{ steps.table.outputs.jobs }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - id: table
        run: |
          jobs=$(.ci/run --jobs "$TIER")
          echo "jobs=$jobs" >>"$GITHUB_OUTPUT"
        env:
          TIER: ${{ inputs.tier }}

  check:
    name: ${{ matrix.job }}
    needs: table
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.table.outputs.jobs) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      # Cargo cannot fetch from a shallow clone, and two checks use this one as a git source.
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: ./.github/actions/setup
        with: { cache: "${{ matrix.job }}" }
      - name: Allow the user namespace in which tests/interop/disk-faults mounts a small disk
        if: inputs.tier == 'nightly'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run "$JOB"
        env:
          JOB: ${{ matrix.job }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ inputs.tier }}-${{ strategy.job-index }}
          path: |
            target/ci
            tests/fuzz/artifacts
