name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
  packages: write
jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE: ghcr.io/${{ github.repository }}:${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - name: Check that make tag has made the tag
        run: grep -F "hearsay $GITHUB_REF_NAME" otel/go.mod
      - run: sudo env "PATH=$PATH" make ci
      - run: make release-archives
      - name: Check that the programs have the version of the tag
        run: test -f "dist/hearsay_${GITHUB_REF_NAME}_linux_amd64.tar.gz"
      - name: Publish the image
        run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker buildx create --use
          docker buildx build --file deploy/Dockerfile --platform linux/amd64,linux/arm64 --sbom=true --tag "$IMAGE" --push .
      - name: Publish the archives
        run: |
          case $GITHUB_REF_NAME in *-*) prerelease=true ;; *) prerelease=false ;; esac # such as v1.2.3-rc.1
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --prerelease="$prerelease" \
            --notes "[Changes]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)"
