# The image of `make image`: the binary, what it links to, BusyBox for a shell, and nothing that runs as root. With `--target bed` the image
# of the test bed, compose.yml: the same and the tools of `Docker/chaos`. With `--target kafka` the image that replaces apache/kafka,
# Confluent's or Bitnami's in a compose file: see Docs/migration/containers.md.
#
# BINARY_FROM says where the binary comes from: `build` compiles it here, `prebuilt` takes .build/image, which
# `make image BINARY_FROM=prebuilt` fills from the release build of this machine (of the same Debian release).
ARG BINARY_FROM=build

FROM swift:6.3-bookworm AS build
WORKDIR /source
COPY .ci/setup .ci/setup
RUN .ci/setup build
COPY .ci .ci
COPY Makefile Package.swift ./
COPY Sources Sources
COPY Tests Tests
ARG SOURCE_COMMIT
RUN make build
COPY Docker Docker
COPY LICENSE ./
COPY Docs Docs
COPY Packaging/copy-notices Packaging/copy-manual Packaging/
RUN Docker/stage && mv .build/image /image

FROM scratch AS prebuilt
COPY .build/image /image

FROM ${BINARY_FROM} AS binary

FROM debian:bookworm-slim AS system
RUN apt-get update \
  && apt-get install --yes --no-install-recommends busybox ca-certificates libisal2 liblz4-1 libsnappy1v5 libstdc++6 libzstd1 zlib1g \
    libgssapi-krb5-2 \
  && rm -rf /var/lib/apt/lists/* \
  && useradd --system --user-group --home-dir /var/lib/apus --create-home --shell /usr/sbin/nologin apus
COPY --from=binary /image/apus /usr/local/bin/apus
COPY --from=binary /image/apus-lab /usr/local/libexec/apus/apus-lab
# Only what the binary and BusyBox need: Debian's slim image has 75 MB besides. The binary loads the GSS-API library only for Kerberos.
RUN mkdir -p /image/usr/bin /image/usr/lib /image/usr/lib64 /image/tmp && chmod 1777 /image/tmp \
  && cp /usr/bin/setpriv /usr/local/libexec/apus/ \
  && ln -s usr/bin usr/lib usr/lib64 /image/ \
  && cp --parents -a /etc/passwd /etc/group /etc/nsswitch.conf /usr/local/bin/apus /usr/local/libexec/apus /var/lib/apus /image/ \
  && cp --parents /etc/ssl/certs/ca-certificates.crt /image/ \
  && ldd /usr/local/bin/apus /usr/local/libexec/apus/* /bin/busybox /usr/lib/*/libgssapi_krb5.so.2 \
    | grep -o '/[^ :]*' | sort -u | xargs cp --parents -L -t /image \
  && busybox --install -s /image/usr/bin
COPY --from=binary /image/doc /image/usr/share/doc/apus
COPY Docker/apus-floating /image/usr/local/bin/
# A new volume takes its owner from these, the data directories of Kafka's images.
RUN cd /image && install -d -o apus -g apus var/lib/apus var/lib/kafka/data bitnami/kafka/data tmp/kafka-logs tmp/kraft-combined-logs

FROM scratch AS apus
COPY --from=system /image /
USER apus
# Clients on this machine reach what is published as localhost:9092; see compose.yml for other containers, and set
# APUS_ADVERTISED_LISTENERS for other machines. Any other key of the configuration can be set in the same way.
# An APUS_IMAGE_ variable is the default of the APUS_ variable, and unlike that one gives way to KAFKA_ variables.
ENV APUS_IMAGE_LISTENERS=PLAINTEXT://:9092 \
  APUS_IMAGE_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 \
  APUS_IMAGE_LOG_DIRS=/var/lib/apus \
  APUS_IMAGE_HEALTH_SOCKET=apus-health \
  APUS_HTTP_LISTENER=:9644 \
  APUS_BOOTSTRAP=localhost:9092
VOLUME /var/lib/apus
EXPOSE 9092 9644
STOPSIGNAL SIGTERM
# A container without a node (exit code 69), such as one for `apus console`, is healthy if its cluster responds.
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s --retries=3 \
  CMD apus health || { [ $? = 69 ] && apus cluster status --timeout 3s 2>/dev/null | grep -q .; }
ENTRYPOINT ["apus"]
CMD ["start"]

FROM system AS shims
COPY Docker/kafka /kafka
RUN apt-get update && apt-get install --yes --no-install-recommends netcat-openbsd && /kafka/install /image

# Volumes belong to uid 1000 or 1001, depending on the image that wrote them. The entry point starts as root to become that user.
FROM scratch AS kafka
COPY --from=shims /image /
ENV APUS_IMAGE_KAFKA=true \
  APUS_IMAGE_LISTENERS=PLAINTEXT://:9092 \
  APUS_IMAGE_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 \
  APUS_IMAGE_CONTROLLER=localhost:9093 \
  APUS_IMAGE_HEALTH_SOCKET=apus-health \
  APUS_IMAGE_LOG_DIRS=/var/lib/kafka/data
VOLUME /var/lib/kafka/data
EXPOSE 9092
ENTRYPOINT ["apus-entrypoint"]
CMD ["start"]

FROM system AS tools
RUN rm -rf /image && apt-get update && apt-get install --yes --no-install-recommends iptables python3-minimal && rm -rf /var/lib/apt/lists/*

FROM apus AS bed
# For the faults of `Docker/chaos`.
ENV APUS_LOG_DIRS=/var/lib/apus
COPY --from=tools / /
COPY --from=binary /image/faults.so /usr/local/lib/faults.so
COPY Docker/bed/orders Docker/bed/orders.py /usr/local/bin/

FROM apus
