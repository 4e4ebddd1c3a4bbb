version: "2"
run:
  build-tags: [integration, long] # no file excludes a tier, so this covers all three
linters:
  default: none
  enable:
    - errorlint
    - govet
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usetesting
  settings:
    usetesting:
      context-background: false # releases and clean-up outlive the test's context
      context-todo: false
    revive:
      rules:
        - name: exported
          arguments: ["checkPrivateReceivers", "sayRepetitiveInsteadOfStutters"]
        - name: error-return
        - name: error-naming
        - name: context-as-argument
        - name: increment-decrement
        - name: indent-error-flow
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: unreachable-code
        - name: unused-parameter
        - name: var-declaration
formatters:
  enable:
    - gofumpt
