# `npm run test:long` with a new seed each week. A hosted job may take six hours, so each runs a part of it.
name: Long tests

on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of a run to repeat; a new one if empty
        required: false

permissions:
  contents: read

jobs:
  seed:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      seed: ${{ steps.draw.outputs.seed }}
    steps:
      - id: draw
        env:
          GIVEN: ${{ inputs.seed }}
        run: |
          seed=${GIVEN:-$(shuf -i 1-4294967295 -n 1)}
          [[ $seed =~ ^[0-9]+$ ]] || { echo "The seed must be a number."; exit 1; }
          echo "seed=$seed" | tee -a "$GITHUB_OUTPUT" "$GITHUB_STEP_SUMMARY"

  long:
    name: ${{ matrix.part }} (seed ${{ needs.seed.outputs.seed }})
    needs: seed
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        # The parts `image`, `kubernetes`, `runtimes` and `arm64` draw no random numbers, and are left out.
        part:
          - tests:1/8
          - tests:2/8
          - tests:3/8
          - tests:4/8
          - tests:5/8
          - tests:6/8
          - tests:7/8
          - tests:8/8
          - seeds:1/4
          - seeds:2/4
          - seeds:3/4
          - seeds:4/4
          - faults
          - release
          - checker
          - ext4 xfs btrfs
          - conformance conformance-paged conformance-mixed conformance-spawn
    # As root on Debian 12, the tests install what they need. Some mount small file systems.
    container:
      image: node:26-bookworm
      options: --init --privileged
    env:
      SEED: ${{ needs.seed.outputs.seed }}
      PART: ${{ matrix.part }}
      REDIS8_SERVER: /opt/redis8/bin/redis-server
      VALKEY_SERVER: /opt/valkey/bin/valkey-server
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          # The part `release` takes the last release from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: micromamba create -y -p /opt/redis8 -c conda-forge redis-server=8.8.0
      - run: micromamba create -y -p /opt/valkey -c conda-forge valkey-server=9.1.0
      - run: npm install --no-audit --no-fund
      - if: matrix.part == 'checker'
        run: apt-get update && RUNLEVEL=1 apt-get install -y --no-install-recommends etcd-server etcd-client
      - run: |
          read -ra parts <<<"$PART"
          npm run test:long -- "${parts[@]}"
