# A workflow of its own, so that a new finding does not turn the nightly red.
name: Hunt

on:
  schedule:
    - cron: "17 14 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  hunt:
    uses: ./.github/workflows/checks.yml
    with: { tier: hunt }
