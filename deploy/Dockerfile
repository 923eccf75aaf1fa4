# From the root of the repository: docker build -f deploy/Dockerfile -t hearsay .
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
ARG TARGETOS TARGETARCH
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -ldflags="-s -w" -o /hearsay ./cmd/hearsay
RUN mkdir /empty

# This image has no shell. Its user is 65532.
FROM gcr.io/distroless/static:nonroot
COPY --from=build /hearsay /usr/local/bin/hearsay
COPY --from=build --chown=65532:65532 /empty /var/lib/hearsay
EXPOSE 7946/udp 7946/tcp 8600/udp 8600/tcp 9746/tcp
ENTRYPOINT ["/usr/local/bin/hearsay"]
CMD ["agent", "-data-dir", "/var/lib/hearsay"]
