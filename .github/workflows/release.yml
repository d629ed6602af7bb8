name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  package:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          # The packages include this Node.js. Later versions need libatomic, which a Linux host may lack.
          node-version: 24
          check-latest: true
          package-manager-cache: false
      - if: runner.os == 'Linux'
        run: sudo apt-get update -q && sudo apt-get install -q -y dpkg-dev rpm
      - run: npm ci
      - run: npm run package
      - name: Run the archive, and compare its version with the tag
        run: |
          tar -xzf release/*.tar.gz -C "$RUNNER_TEMP" --strip-components 1
          cd "$RUNNER_TEMP"
          test "v$(bin/paddock --version)" = "$GITHUB_REF_NAME"
          bin/paddock init --image u24
          bin/paddock plan
      # GitHub's arm64 Macs have no HVF. mac.yml tests it on an Intel Mac.
      - if: runner.os == 'macOS'
        name: Boot a lab from the archive
        run: |
          brew install qemu
          scripts/check-package.sh "$RUNNER_TEMP/bin/paddock" d13 tcg
      - if: matrix.runner == 'ubuntu-24.04'
        name: Install the .deb, and add the npm package
        run: |
          sudo apt-get install -q -y ./release/*.deb
          paddock --version
          npm pack --pack-destination release
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: release/paddock*
          if-no-files-found: error

  publish:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          path: release
          merge-multiple: true
      - name: Create a draft release
        working-directory: release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          node ../scripts/homebrew-formula.mjs ./*-darwin-arm64.tar.gz "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" "$GITHUB_REF_NAME" >paddock.rb
          sha256sum paddock* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --notes 'See CHANGELOG.md.' ./*
