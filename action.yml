name: Highwater
description: Test a Kafka program, or run scenarios, on a simulated cluster over many seeds or every plan of a few faults
branding: { icon: activity, color: blue }

inputs:
  scenario:
    description: >-
      Scenario file or folder of scenarios, relative to the repository's root. For several, put one on each line.
      Each line gets a sweep and an HTML overview of its own. All lines run, and the first failure gives the exit code.
    default: ""
  command:
    description: >-
      A program to test with `highwater test`, in place of a scenario. No shell interprets it.
      With neither, the options and the command are those of highwater.args in the repository's root.
    default: ""
  max-faults:
    description: >-
      Tries every plan of up to this many faults, such as 2, in place of the scenario's own faults.
      The scenario files of counter-examples go to highwater-results, and those without passwords or programs also to `pages`.
    default: ""
  against:
    description: >-
      base fails only for what got worse since the pull request's base, or since the commit before a push. It needs `max-faults`.
      Use it for pushes only on the main branch: elsewhere, a second push would accept the regression of the first.
      On other events, and for a new scenario, there is nothing to compare with, and every finding fails the step.
    default: ""
  seeds:
    description: >-
      Seeds and ranges, such as 1..500 or 5,8,20..30. The default is 1..200 for a scenario, and 1 with `max-faults`.
      A command without seeds and budget runs the gate.
    default: ""
  budget:
    description: >-
      Time limit for starting runs of each line of `scenario` (30s, 10m, 2h; default 5m). The step fails if seeds or plans remain.
      A command without seeds has no default: with a budget, it is searched until the time is used.
    default: ""
  fail-on-loss:
    description: true fails a run that loses an acknowledged message, even if the scenario allows the loss
    default: "false"
  args:
    description: >-
      Additional options for `highwater sweep` or `highwater test`, such as --allow-programs for a scenario that starts programs.
      With --shard or --merge, `scenario` must be one line. With --merge, leave out `budget`.
    default: ""
  wheel:
    description: >-
      Path or URL of a wheel of Highwater. Without it, the action downloads the binary of the release
      that its ref names and verifies its checksum, or else builds Highwater with Rust 1.100 or later and caches it.
    default: ""
  sarif:
    description: Name of the SARIF file
    default: highwater.sarif
  junit:
    description: Name of the JUnit file. If a job uses the action twice, give each use its own `junit`, `sarif` and `pages`.
    default: highwater.xml
  pages:
    description: Folder for the HTML overview, the pages of failed runs and the files of counter-examples
    default: highwater-pages
  upload:
    description: >-
      true uploads the files and the pages as an artifact, and SARIF to code scanning.
      The artifact of a failed `command` has its output and its scenario.
      The job needs the permission `security-events: write`, and in a private repository also
      `actions: read` and `contents: read`.
    default: "false"

runs:
  using: composite
  # Inputs are passed as environment variables, to prevent script injection.
  steps:
    - name: Determine the binary's path
      id: binary
      shell: bash
      run: '"$GITHUB_ACTION_PATH/tools/package/action.sh" prepare'

    - name: Download the release's binary
      id: release
      if: inputs.wheel == ''
      shell: bash
      env:
        ACTION_REPOSITORY: ${{ github.action_repository }}
        ACTION_REF: ${{ github.action_ref }}
      run: '"$GITHUB_ACTION_PATH/tools/package/action.sh" download'

    - name: Get the binary from the cache
      id: cache
      if: inputs.wheel == '' && steps.release.outputs.found != 'true'
      uses: actions/cache/restore@v6
      with:
        path: ${{ steps.binary.outputs.program }}
        key: ${{ steps.binary.outputs.key }}

    - name: Install Highwater
      shell: bash
      env:
        WHEEL: ${{ inputs.wheel }}
      run: '"$GITHUB_ACTION_PATH/tools/package/action.sh" install'

    # Save before the sweep, so that a failed sweep does not force a rebuild next time.
    - name: Keep the binary in the cache
      if: inputs.wheel == '' && steps.release.outputs.found != 'true' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v6
      with:
        path: ${{ steps.binary.outputs.program }}
        key: ${{ steps.binary.outputs.key }}

    - name: Sweep
      id: sweep
      shell: bash
      env:
        SCENARIO: ${{ inputs.scenario }}
        COMMAND: ${{ inputs.command }}
        MAX_FAULTS: ${{ inputs.max-faults }}
        AGAINST: ${{ inputs.against }}
        SEEDS: ${{ inputs.seeds }}
        BUDGET: ${{ inputs.budget }}
        FAIL_ON_LOSS: ${{ inputs.fail-on-loss }}
        ARGS: ${{ inputs.args }}
        SARIF: ${{ inputs.sarif }}
        JUNIT: ${{ inputs.junit }}
        PAGES: ${{ inputs.pages }}
        JOB_INDEX: ${{ strategy.job-index }}
      run: '"$GITHUB_ACTION_PATH/tools/package/action.sh" sweep'

    - name: Upload the reports
      if: always() && inputs.upload == 'true' && steps.sweep.outputs.junit != ''
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.sweep.outputs.name }}
        path: |
          ${{ steps.sweep.outputs.junit }}
          ${{ steps.sweep.outputs.sarif }}
          ${{ steps.sweep.outputs.pages }}

    - name: Upload to code scanning
      if: always() && inputs.upload == 'true' && steps.sweep.outputs.sarif != ''
      uses: github/codeql-action/upload-sarif@v4
      with:
        sarif_file: ${{ steps.sweep.outputs.sarif }}
        category: ${{ steps.sweep.outputs.name }}
