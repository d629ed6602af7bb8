name: images

on:
  schedule:
    - cron: '17 4 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  boot:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        image: [u18, u20, u22, u24, u26, d11, d12, d13, el8, el9, el10, alma9, alma10, cs9, cs10, fedora]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # No image is cached, so that each run tests the publisher's latest build and its download.
      - uses: ./
      - name: Require KVM
        run: paddock doctor --json | jq -e '.checks[] | select(.name == "accelerator") | .saw | startswith("kvm")'
      - run: paddock doctor --boot "$IMAGE" --json | tee report.json
        shell: bash
        env:
          IMAGE: ${{ matrix.image }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: report-${{ matrix.image }}
          path: report.json
