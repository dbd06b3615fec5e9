name: Long tests

on:
  schedule:
    - cron: "0 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: echo "parts=$(scripts/test.sh --parts | jq --raw-input . | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  long:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.parts) }}
    runs-on: ubuntu-latest
    # The set-up and the builds come before the part's 30 minutes.
    timeout-minutes: 120
    env:
      CARGO_INCREMENTAL: "0"
      KEDGE_REQUIRE_RIGHTS: "1"
      PART: ${{ matrix.part }}
    # The set-up installs Debian packages, and the tests create network namespaces and loop devices.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
      volumes: ["/dev:/dev"]
    steps:
      # The chaos runs build the last release from the history.
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-go@v6
        with:
          go-version-file: compat-tests/clients/go/go.mod
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: scripts/test.sh --long "$PART"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.part }}
          path: |
            target/test-logs
            /tmp/kedge-tests/*/logs
