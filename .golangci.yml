version: "2"

linters:
  default: none
  enable: [errcheck, gosec, staticcheck]
  settings:
    errcheck:
      # Prints, like fmt.Fprintf.
      exclude-functions: [github.com/trentkms/trent/internal/base/terminal.Say]
    gosec:
      excludes:
        - G104 # errcheck reports unchecked errors
        - G115 # every conversion between integer types, such as uint32(len(b))
        - G602 # reports indexes that a loop's condition or an array's length bounds
        # Files and programs that the operator names in the configuration or on the command line.
        - G204
        - G304
        - G702
        - G703
    staticcheck:
      # Those of the staticcheck command, which 'make check' runs on all code. SA1019 is left to it,
      # so that one comment allows the use of a deprecated name.
      checks: [all, -QF*, -SA1019, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023]
  exclusions:
    presets: [std-error-handling]
    rules:
      # Tests have fixed credentials, seeded randomness and files that anybody may read.
      - path: (_test\.go$|^integration/)
        linters: [gosec]
        text: ^G(101|301|302|306|404)

issues:
  # Only code that is new since "Group internal/ by layer", which renamed packages in old code.
  # 'make style' reads this line too.
  new-from-rev: 94b7e0d9
  max-issues-per-linter: 0
  max-same-issues: 0
