# README's two commands, from a clean clone and in the system's own shell.
name: README

on:
  workflow_call:
    inputs:
      runner: { type: string, required: true }

permissions:
  contents: read

jobs:
  readme:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with: { checks: "false" }
      - run: cargo run -- run scenarios/labs/kill-broker-1.json
      - run: cargo test
      # The tier merge runs these only on Linux.
      - run: cargo slow-tests
