# Copy this file to .github/workflows/, and replace OWNER/paddock@COMMIT.
name: Review the change
on: pull_request
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  review:
    runs-on: ubuntu-24.04
    steps:
      # The checkout is the merge commit, whose first parent is the main branch.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 2
          persist-credentials: false
      - uses: OWNER/paddock@COMMIT
        with:
          images: d12
      - name: Apply the main branch
        run: |
          git checkout --detach "$GITHUB_SHA^"
          paddock up --yes
          paddock ansible-playbook site.yml
          paddock changes --save main
      - name: Apply the change
        run: |
          # The indentation makes a code block, which no text from a guest can end.
          report() { printf '\n## %s\n\n' "$1"; paddock changes --patch "${@:2}" | sed 's/^/    /'; } >>"$GITHUB_STEP_SUMMARY"
          status=0
          git checkout --detach "$GITHUB_SHA"
          paddock up --yes
          paddock ansible-playbook site.yml || status=1
          report 'The change' --save first
          paddock ansible-playbook site.yml || status=1
          report 'A second run' --save second --exit-code || status=1
          paddock restart
          report 'A reboot' --exit-code || status=1
          exit "$status"
      - if: always()
        run: paddock purge --yes
