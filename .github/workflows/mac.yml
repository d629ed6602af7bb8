name: mac

on:
  schedule:
    - cron: '29 5 * * 2'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  hvf:
    # Of GitHub's Macs, only the Intel runners have HVF.
    runs-on: macos-15-intel
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - run: brew install qemu
      - run: npm ci && npm link
      - run: paddock doctor
      - run: scripts/check-package.sh paddock d13 hvf
