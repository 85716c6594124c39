name: Set up Linux
description: Installs Node, and allows the user namespaces in which tests mount file systems

inputs:
  node-version:
    description: The major version of Node
    required: true

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v5
      with:
        node-version: ${{ inputs.node-version }}
    - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      shell: bash
