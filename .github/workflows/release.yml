# Builds and signs a release, and keeps its files as an artifact of the run. A maintainer publishes them.
# The secret RELEASE_SIGNING_KEY is a private SSH key without a passphrase.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  release:
    needs: test
    runs-on: ubuntu-24.04
    environment: release
    container:
      image: debian:12
      options: --privileged --init # The tests create network and mount namespaces.
    timeout-minutes: 360
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build the previous release.
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2 # The toolchain and the tools that test the chart come from conda-forge.
        with:
          init-shell: none
      - name: Check that the tag is the version
        run: grep -Fx "#define QUORATE_VERSION \"${GITHUB_REF_NAME#v}\"" base/version/version.h
      # A skipped step would count as a success, so what the steps need is fetched here, where it must succeed.
      - run: script/setup release && script/toolchain node arm64 | cut -d: -f1 >>"$GITHUB_PATH"
      - run: tests/suites/release.sh tools && script/sysroot amd64 && script/sysroot arm64
      - run: script/test --release
      - run: script/test --only release-twice --only release-instructions
      - name: Sign
        env:
          KEY: ${{ secrets.RELEASE_SIGNING_KEY }}
        run: |
          trap 'rm -f "$RUNNER_TEMP/key"' EXIT
          (umask 077 && printf '%s\n' "$KEY" >"$RUNNER_TEMP/key")
          unset KEY
          rm build/dist/SHA256SUMS.sig # This one was made with the tests' key.
          ssh-keygen -Y sign -f "$RUNNER_TEMP/key" -n file build/dist/SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: quorate-${{ github.ref_name }}
          path: build/dist/
          if-no-files-found: error
