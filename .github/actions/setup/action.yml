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
        RUST: 1.100.1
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
    - uses: actions/setup-python@v7
      with: { python-version: "3.15" }

    - if: inputs.checks == 'true'
      uses: actions/setup-node@v7
      with: { node-version: 26 }
    - if: inputs.checks == 'true'
      uses: actions/setup-go@v7
      with: { go-version: "1.27", cache: false }
    - if: inputs.checks == 'true'
      uses: actions/setup-java@v6
      with: { distribution: temurin, java-version: 25 }
    # The runner's own Maven may be older than the POMs require.
    - if: inputs.checks == 'true'
      shell: bash
      working-directory: ${{ runner.temp }}
      env:
        MAVEN: 3.10.3
      run: |
        mvn --quiet --batch-mode --strict-checksums dependency:copy "-Dartifact=org.apache.maven:apache-maven:$MAVEN:tar.gz:bin" -DoutputDirectory=.
        tar -xzf "apache-maven-$MAVEN-bin.tar.gz"
        echo "$PWD/apache-maven-$MAVEN/bin" >>"$GITHUB_PATH"
    # The tests compile C23 with `cc`, which is GCC 13 on Ubuntu 24.04.
    - if: inputs.checks == 'true'
      shell: bash
      run: |
        sudo add-apt-repository --yes ppa:ubuntu-toolchain-r/test
        sudo apt-get install --yes --no-install-recommends gcc-16
        sudo update-alternatives --install /usr/bin/cc cc /usr/bin/gcc-16 100
    # Ubuntu's own Chromium is a snap. The runner's image has Chrome.
    - if: inputs.checks == 'true'
      shell: bash
      run: echo CHROMIUM=/usr/bin/google-chrome >>"$GITHUB_ENV"
    # The runner has no micromamba, so .ci/install builds these tools from source.
    - if: inputs.checks == 'true'
      uses: actions/cache@v6
      with:
        path: target/tools
        key: tools-${{ inputs.cache || github.job }}-${{ hashFiles('.ci/install') }}
