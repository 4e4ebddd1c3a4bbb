name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "0 5 * * 1" # new vulnerabilities and new images

permissions:
  contents: read

# Each job takes the newest patch release of Go. That of go.mod lacks later security fixes.
jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests build the last release too
      - uses: actions/setup-go@v7
        with:
          go-version: 1.26.x
          check-latest: true
      - uses: mamba-org/setup-micromamba@v3
      - run: bash .ci/run

  servers:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        image: ["redis:5", "redis:6.2", "redis:7.2", "redis:8", "valkey/valkey:7.2", "valkey/valkey:8", "valkey/valkey:9"]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.26.x
          check-latest: true
      - run: CGO_ENABLED=0 go test -tags integration -c -o conformance ./internal/test/conformance
      - run: |
          docker run --rm -v "$PWD:/work:ro" -w /work --entrypoint sh ${{ matrix.image }} -c '
            command -v redis-server || ln -s "$(command -v valkey-server)" /usr/local/bin/redis-server
            ./conformance -test.run OnRealServers -test.timeout 10m'

  macos:
    runs-on: macos-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.26.x
          check-latest: true
      - run: brew install redis
      - run: go vet -tags integration,long ./... && go -C bench vet -tags integration,long ./...
      # The usual temporary directory is too long for the path of a Unix socket.
      - run: TMPDIR=/tmp go test -tags integration -race -timeout 25m ./cmd/...

  windows: # it only has to compile
    runs-on: ubuntu-latest
    timeout-minutes: 20
    env:
      GOOS: windows
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.26.x
          check-latest: true
      - run: go vet -tags integration,long ./... && go -C bench vet -tags integration,long ./...

  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.26.x
          check-latest: true
      - run: go install golang.org/x/vuln/cmd/govulncheck@latest
      - run: for module in . bench docs/test extra/*; do govulncheck -C "$module" ./... || exit; done
