name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "0 5 * * 1" # new vulnerabilities and new images

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests build the released versions too
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2
      - run: bash .ci/run

  servers:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        image: ["redis:5", "redis:6.2", "redis:7.2", "redis:8", "valkey/valkey:7.2", "valkey/valkey:8", "valkey/valkey:9"]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: CGO_ENABLED=0 go test -c -o conformance ./internal/test/conformance
      - run: |
          docker run --rm -v "$PWD:/work:ro" -w /work -e DISTLOCK_REDIS=require --entrypoint sh ${{ matrix.image }} -c '
            command -v redis-server || ln -s "$(command -v valkey-server)" /usr/local/bin/redis-server
            ./conformance -test.run Conformance -test.timeout 10m'

  systems:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      matrix:
        system: [windows, darwin]
    env:
      GOOS: ${{ matrix.system }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: go vet ./...
      - run: go -C bench vet ./...

  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: go install golang.org/x/vuln/cmd/govulncheck@latest
      - run: for module in . bench docs extra/*; do govulncheck -C "$module" ./... || exit; done
