name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  release-tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:26-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # The rolling upgrade takes the last release from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: npm install --no-audit --no-fund
      - run: TMPDIR="$RUNNER_TEMP" npm run test:long -- release

  tarball:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # This sets the oldest glibc that the tarball runs on, and the Node that its bytecode fits.
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v7
      - name: Check that the tag names the package's version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm run release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release/

  # Each architecture has a runner of its own, because Node can crash or hang under emulation.
  image:
    needs: [ci, release-tests, tarball]
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v7
      - run: docker build --tag millrace .
      - run: docker run --detach --name millrace --publish 127.0.0.1:6379:6379 --env MILLRACE_DEFAULT_REQUIREPASS=secret millrace
      - name: Check that the image answers PING
        timeout-minutes: 2
        run: |
          answers() (
            exec 3<>/dev/tcp/127.0.0.1/6379 && printf 'AUTH secret\r\nPING\r\nQUIT\r\n' >&3 && grep -q '^+PONG' <&3
          )
          until answers; do sleep 1; done
      - if: failure()
        run: docker logs millrace
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-$ARCH"
          docker tag millrace "$image"
          docker push "$image"

  manifest:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      packages: write
    steps:
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"

  publish:
    needs: [ci, release-tests, tarball]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md.' millrace-*.tgz SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
