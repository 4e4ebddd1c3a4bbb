# The binaries of a release. .ci/release tries this file, and the workflow "Release" runs it for a tag.
version: 2
project_name: distlock

before:
  hooks:
    - go mod vendor -o bin/vendor # for the licences of what the binaries contain

builds:
  - main: ./cmd/distlock
    env: [CGO_ENABLED=0]
    goos: [linux, darwin] # only systems on which a workflow runs the command's tests
    goarch: [amd64, arm64]
    flags: [-trimpath, -buildvcs=true] # "distlock version" prints the tag that Go records
    ldflags: [-s -w]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - formats: [tar.gz]
    files:
      - LICENSE
      - CHANGELOG.md
      - src: bin/vendor/**/{LICENSE,NOTICE}*
        dst: licenses

checksum:
  name_template: checksums.txt

changelog:
  disable: true # CHANGELOG.md is written for users, and the commits are not

release:
  draft: true
  prerelease: auto
