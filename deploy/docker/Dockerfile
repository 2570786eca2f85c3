# Two images from the top of the tree:
#   docker build -f deploy/docker/Dockerfile --target static -t trent .          without cgo: a single file, with the embedded HSM
#   docker build -f deploy/docker/Dockerfile --target pkcs11 -t trent:pkcs11 .   with cgo: mount your vendor's PKCS#11 module
FROM golang:1.26-bookworm AS source
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# What the program writes to. A volume that is mounted there takes the owner.
RUN install -d -m 1777 /writable/tmp && install -d -m 700 -o 65532 -g 65532 /writable/trent-data /writable/var/lib/trent

FROM source AS build-static
ARG VERSION=
RUN CGO_ENABLED=0 GOFIPS140=v1.0.0 go build -trimpath -pgo cmd/trent/release.pgo -ldflags "-s -w -X github.com/trentkms/trent/internal/server/node.Version=${VERSION}" -o /out/trent ./cmd/trent

FROM source AS build-pkcs11
ARG VERSION=
RUN CGO_ENABLED=1 GOFIPS140=v1.0.0 go build -trimpath -pgo cmd/trent/release.pgo -ldflags "-s -w -X github.com/trentkms/trent/internal/server/node.Version=${VERSION}" -o /out/trent ./cmd/trent

FROM debian:bookworm-slim AS pkcs11
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*
COPY --from=source /writable/ /
COPY --from=build-pkcs11 /out/trent /usr/local/bin/trent
USER 65532:65532
EXPOSE 7600 7601 7602
ENTRYPOINT ["/usr/local/bin/trent"]
CMD ["server", "--config", "/etc/trent/node.hcl"]

FROM scratch AS static
COPY --from=build-static /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=source /writable/ /
COPY --from=build-static /out/trent /usr/local/bin/trent
USER 65532:65532
EXPOSE 7600 7601 7602
ENTRYPOINT ["/usr/local/bin/trent"]
CMD ["server", "--config", "/etc/trent/node.hcl"]
