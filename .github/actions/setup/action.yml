name: Set up
description: Install the toolchains that the scripts expect on a hosted runner

inputs:
  checks:
    description: true also installs what the tests and the site need, on Ubuntu
    default: "true"
  cache:
    description: The name of a cache for compiled dependencies. Without it, as for a release, everything is compiled.
    default: ""

runs:
  using: composite
  steps:
    # Another compiler has other lints, and other instruction counts than .ci/budget*.txt.
    - shell: bash
      env:
        RUST: 1.95.0
      run: |
        rustup toolchain install "$RUST" --profile minimal --target wasm32-unknown-unknown --no-self-update
        rustup default "$RUST"
    # Caches are saved in reverse order, and this one removes from `target` what is not Cargo's. So it comes first.
    - if: inputs.cache != ''
      uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache }}
        cache-on-failure: true
        save-if: ${{ github.ref == 'refs/heads/main' }}
    - uses: actions/setup-python@v6
      with: { python-version: "3.11" }

    - if: inputs.checks == 'true'
      uses: actions/setup-node@v6
      with: { node-version: 20 }
    - if: inputs.checks == 'true'
      uses: actions/setup-go@v6
      with: { go-version: "1.26", cache: false }
    - if: inputs.checks == 'true'
      uses: actions/setup-java@v5
      with: { distribution: temurin, java-version: 17 }
    # Ubuntu's own Chromium is a snap. The runner's image has Chrome.
    - if: inputs.checks == 'true'
      shell: bash
      run: echo CHROMIUM=/usr/bin/google-chrome >>"$GITHUB_ENV"
    # The runner has no micromamba, so .ci/install builds these tools from source.
    - if: inputs.checks == 'true'
      uses: actions/cache@v5
      with:
        path: target/tools
        key: tools-${{ inputs.cache || github.job }}-${{ hashFiles('.ci/install') }}
