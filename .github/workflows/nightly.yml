name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: slow-suites, run: script/test --all}
          - {name: fuzzers, run: script/setup fuzz && script/fuzz --minutes 3}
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
      - uses: mamba-org/setup-micromamba@v2 # Vault, SeaweedFS and llama.cpp come from conda-forge.
        with:
          init-shell: none
      - run: ${{ matrix.run }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.name }}
          path: |
            build/test/*.log
            build/fuzz/**/crash-*
            build/fuzz/**/leak-*
            build/fuzz/**/timeout-*
