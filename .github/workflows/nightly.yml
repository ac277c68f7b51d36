name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  libraries: # Fails when Debian has a newer version of a library in the last release.
    runs-on: ubuntu-24.04
    container: debian:12
    timeout-minutes: 15
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2 # script/toolchain gets GCC, CMake, Python and Node.js with it.
        with:
          init-shell: none
      - run: PATH=$(script/toolchain) && script/release.d/outdated.py

  long:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        part: ["1", "2", "3", "4", "5", "6", "7", "8", "9", fuzzers]
    container:
      image: debian:12
      options: --privileged --init # The tests create network and mount namespaces.
    timeout-minutes: 360
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests and the gate build earlier commits.
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: apt-get install -y --no-install-recommends bzip2
      - uses: mamba-org/setup-micromamba@v2 # The toolchain, Vault, SeaweedFS and llama.cpp come from conda-forge.
        with:
          init-shell: none
      - if: matrix.part != 'fuzzers'
        run: script/test --all --shard ${{ matrix.part }}/9
      - if: matrix.part == 'fuzzers'
        run: script/setup fuzz && PATH=$(script/toolchain) && script/fuzz --minutes 3
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.part }}
          path: |
            build/test/*.log
            build/fuzz/**/crash-*
            build/fuzz/**/leak-*
            build/fuzz/**/timeout-*
