version: "2"
linters:
  default: standard
  enable:
    - bodyclose
    - copyloopvar
    - durationcheck
    - errname
    - errorlint
    - exhaustive
    - gocritic
    - gosec
    - misspell
    - nilerr
    - nolintlint
    - predeclared
    - reassign
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    errcheck:
      exclude-functions:
        # Messages for people: where the stream is closed there is nobody to tell.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    exhaustive:
      # A default is a decision about all the rest.
      default-signifies-exhaustive: true
    gosec:
      excludes:
        # Numbers from files and peers are bounded where they are decoded; the conversions after that are safe,
        # and the rule cannot see it.
        - G115
        # Paths come from the person who runs the program; what peers and jobs name goes through os.Root.
        - G304
        # The executor starts this very program, tests start the Go tool.
        - G204
        # Jitter and shuffles are no secrets; keys, tokens and seeds come from crypto/rand or the job.
        - G404
    revive:
      rules:
        - name: exported
          # The name of its package is part of a name; stuttering is a matter of taste here.
          arguments: [disableStutteringCheck]
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: errorf
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unreachable-code
        - name: var-declaration
  exclusions:
    rules:
      # A reader that was read to its end, or whose error is being returned, has nothing more to say.
      - linters: [errcheck]
        source: "defer .*\\.Close\\(\\)"
      # Tests may be loose with permissions and with errors of clean-up, and a helper may say more than one test needs.
      - path: _test\.go
        linters: [gosec, errcheck, unparam]
      # A simulation copies state folders of its own.
      - path: coordinator/internal/gridtest/
        linters: [gosec]
      # A Problem is what is wrong with a file; that it can be returned as an error is beside the point.
      - linters: [errname]
        path: jobs/(manifest|yamlfile)/problem\.go
      # Certificates are verified by our own rules, with the grid's root only, in VerifyConnection.
      - linters: [gosec]
        path: agent/peer/identity/tls\.go
        text: G402
      # Names of things that are called tokens.
      - linters: [gosec]
        text: G101
      # The library's tokens are many, and only a few are of interest.
      - linters: [exhaustive]
        path: jobs/yamlfile/parse\.go
    paths:
      - \.pb\.go$
formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: idlegrid
run:
  timeout: 10m
