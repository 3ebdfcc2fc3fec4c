name: Set up
description: Prepares the Swift container for the make targets. Runs after the checkout.

runs:
  using: composite
  steps:
    # The compressor is part of a cache's version, so zstd must be there before the restore, as it is at the save.
    - name: Install base tools
      shell: bash
      run: |
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends bsdextrautils bzip2 curl make procps python3 python3-venv zstd
    - name: Trust the checkout, which the runner's user owns
      shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        git config --global --add safe.directory "$GITHUB_WORKSPACE/.git"
    - name: Install micromamba for the linters and Helm
      uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
