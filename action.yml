name: Set up Paddock
description: Install Paddock and cache images. On a GitHub-hosted runner, also install QEMU and open /dev/kvm.
inputs:
  images:
    description: Catalog images to download and cache, separated by spaces
    default: ''
runs:
  using: composite
  steps:
    - id: install
      shell: bash
      run: '"$GITHUB_ACTION_PATH/scripts/prepare-runner.sh"'
      env:
        IMAGES: ${{ inputs.images }}
    - id: restore
      if: inputs.images != ''
      uses: actions/cache/restore@v5
      with:
        path: ${{ steps.install.outputs.image-directory }}
        key: ${{ steps.install.outputs.cache-key }}
    - if: inputs.images != ''
      shell: bash
      run: xargs paddock image pull -- <<<"$IMAGES"
      env:
        IMAGES: ${{ inputs.images }}
    # At the end of the job, the directory could also hold imported and committed images, with their secrets.
    - if: inputs.images != '' && steps.restore.outputs.cache-hit != 'true' && steps.install.outputs.had-images == 'false'
      uses: actions/cache/save@v5
      with:
        path: ${{ steps.install.outputs.image-directory }}
        key: ${{ steps.install.outputs.cache-key }}
