# Publishes the packages and the image of a tag. See docs/internals/releases.md.
name: Release

on:
  push:
    tags: ["**"]

permissions:
  contents: read

# Otherwise two runs for one tag could both find that it has not been published.
concurrency: release-${{ github.ref }}

env:
  TAG: ${{ github.ref_name }}

defaults:
  run:
    shell: bash # This also sets pipefail.

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # A release contains nothing that another run has built.
      - run: make build
      - name: Check the tag
        run: |
          version=$(bin/seqd version | awk '{print $2}')
          if [ "$TAG" != "v$version" ]; then
            echo "The tag is $TAG, but this commit can be released only as v$version." >&2
            exit 1
          fi
      - run: make test
      - run: make packages
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist
          if-no-files-found: error

  # This job has write permissions, so it runs no code from the repository.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
      REGISTRY: ghcr.io
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
      - run: sha256sum --check SHA256SUMS
      - name: Log in to the registry
        run: |
          podman login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<<"$GH_TOKEN"
          echo "IMAGE=$REGISTRY/${GH_REPO,,}:${TAG#v}" >>"$GITHUB_ENV"
          echo "TEST_IMAGE=$REGISTRY/${GH_REPO,,}-test:${TAG#v}" >>"$GITHUB_ENV"
      - name: Check that the version is new
        run: |
          releases=$(gh api --paginate "repos/$GH_REPO/releases" --jq '.[].tag_name')
          if grep -qxF "$TAG" <<<"$releases"; then
            echo "$TAG already has a release or a draft; see docs/internals/releases.md#publishing" >&2
            exit 1
          fi

          for image in "$IMAGE" "$TEST_IMAGE"; do
            if answer=$(skopeo inspect --raw "docker://$image" 2>&1); then
              echo "$image already exists; see docs/internals/releases.md#publishing" >&2
              exit 1
            elif ! grep -qE '(manifest|name) unknown' <<<"$answer"; then
              echo "Cannot determine whether $image exists: $answer" >&2
              exit 1
            fi
          done
      - name: Attach the files to a draft
        run: |
          changelog="$GITHUB_SERVER_URL/$GH_REPO/blob/$TAG/CHANGELOG.md"
          gh release create "$TAG" ./* --draft --verify-tag --title "seqd ${TAG#v}" \
            --notes "See the [changelog]($changelog). The image is \`$IMAGE\`, or \`$TEST_IMAGE\` for tests."
      - name: Push the images
        run: |
          push() {
            podman manifest create "localhost/release-$1"
            for file in seqd-*-image-*.tar; do
              podman manifest add "localhost/release-$1" "docker-archive:$file:localhost/$1:latest"
            done

            # Only Docker's format keeps the health check.
            podman manifest push --all --format v2s2 "localhost/release-$1" "docker://$2"
          }

          push seqd "$IMAGE"
          push seqd-test "$TEST_IMAGE"
      - name: Publish the release
        env:
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: gh release edit "$TAG" --draft=false --prerelease="$PRERELEASE"
