name: Release

on:
  push:
    tags: ["v*"] # not the tags of the modules in extra/

permissions:
  contents: read

jobs:
  trial:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          check-latest: true
      - uses: mamba-org/setup-micromamba@v3
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq redis-server zsh fish
      - run: bash .ci/release

  draft:
    needs: trial
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: stable # go.mod names the oldest version, which lacks later security fixes
          check-latest: true
          cache: false
      - uses: goreleaser/goreleaser-action@v7
        with:
          version: v2.11.2 # as in .ci/release
          args: release --clean
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}
          GORELEASER_CURRENT_TAG: ${{ github.ref_name }} # the commit may have a tag of extra/ too
