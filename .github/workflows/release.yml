name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  TAG: ${{ github.ref_name }}
  # CONTRIBUTING.md describes these.
  REGISTRY: ${{ vars.REGISTRY }}
  DEB_MAINTAINER: ${{ vars.DEB_MAINTAINER }}

jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
      - run: make release-tag

  packages:
    needs: tag
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    container:
      # The binaries need this system's glibc or a later one, which Docs/install.md states.
      image: swift:6.3-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The Debian version counts the commits.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: .ci/setup test
      - run: make release-packages release-check stage-image
      - uses: actions/upload-artifact@v4
        with:
          name: dist-packages-${{ matrix.runner }}
          path: .build/dist/
          include-hidden-files: true
          if-no-files-found: error
      # An artifact does not keep file modes.
      - run: tar --create --file image.tar .build/image
      - uses: actions/upload-artifact@v4
        with:
          name: stage-${{ matrix.runner }}
          path: image.tar
          retention-days: 7

  # Outside the Swift container, which has no Docker.
  images:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          name: stage-${{ matrix.runner }}
      - run: tar --extract --file image.tar
      - run: make --assume-old=stage-image release-images BINARY_FROM=prebuilt
      - uses: actions/upload-artifact@v4
        with:
          name: dist-images-${{ matrix.runner }}
          path: .build/dist/
          include-hidden-files: true
          if-no-files-found: error

  publish:
    needs: images
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          pattern: dist-*
          merge-multiple: true
          path: .build/dist
      - run: make release-chart release-checksums
      - name: Push the images and the chart
        if: vars.REGISTRY != ''
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          printenv REGISTRY_PASSWORD | docker login --username "$REGISTRY_USER" --password-stdin "${REGISTRY%%/*}"
          printenv REGISTRY_PASSWORD | helm registry login --username "$REGISTRY_USER" --password-stdin "${REGISTRY%%/*}"
          make release-push
      - run: make release-publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
