# Builds Quorate from source.
#
#   dev      The compiler and the tools of the tests, for a mounted checkout: script/container and the dev container.
#   certify  Creates the certificates and keys for the three nodes of packaging/compose.
#   run      The default: one node that creates its own certificates and keys. compose.yaml starts it.
ARG BASE=debian:13

FROM docker.io/mambaorg/micromamba:2 AS conda

# The libraries are Debian's. The compiler, CMake, Python and Node.js come from conda-forge.
FROM ${BASE} AS tools
ENV LANG=C.UTF-8
COPY script/setup /usr/local/lib/quorate/script/
RUN /usr/local/lib/quorate/script/setup build && apt-get clean
COPY --from=conda /bin/micromamba /usr/local/bin/
COPY script/toolchain /usr/local/lib/quorate/script/
COPY .python-version /usr/local/lib/quorate/
RUN /usr/local/lib/quorate/script/toolchain node && micromamba clean --all --yes --quiet && \
    ln -s /usr/local/lib/quorate/build/toolchain/bin/* /usr/local/bin/

FROM tools AS dev
ARG PACKAGES=test
RUN /usr/local/lib/quorate/script/setup ${PACKAGES} && apt-get update && \
    apt-get install -qy --no-install-recommends socat sudo && apt-get clean
# With the user ID of the checkout's owner, what the build writes there belongs to that owner.
ARG USER_ID=1000
RUN useradd --non-unique --uid ${USER_ID} --no-log-init --create-home --shell /bin/bash developer && \
    echo 'developer ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/developer && \
    git config --system safe.directory '*'
CMD ["bash"]

FROM ${BASE} AS certify
RUN apt-get update && apt-get install -qy --no-install-recommends openssl && apt-get clean
COPY packaging/certify /usr/local/bin/
RUN chmod 755 /usr/local/bin/certify

FROM tools AS build
WORKDIR /src
COPY CMakeLists.txt .python-version ./
COPY cmake cmake
COPY packaging/man packaging/man
COPY base base
COPY interop interop
COPY storage storage
COPY raft raft
COPY node node
COPY client client
COPY ui ui
RUN cmake -S . -B build -DQ_WHOLE=OFF && cmake --build build -j "$(nproc)"
# These come later, so that a change of the manual compiles nothing.
COPY README.md CHANGELOG.md LICENSE NOTICE SECURITY.md llms.txt ./
COPY ansible/README.md ansible/
COPY docs docs
COPY packaging packaging
RUN cmake --install build --prefix /opt/quorate && \
    ldd /opt/quorate/bin/* | awk '$2 == "=>" && $3 !~ "^/opt/" { print "*" $3 }' | \
    xargs dpkg-query --search | cut -d: -f1 | sort -u >/packages

FROM ${BASE} AS run
COPY --from=build /packages /opt/quorate/packages
RUN apt-get update && DEBIAN_FRONTEND=noninteractive xargs -a /opt/quorate/packages \
    apt-get install -qy --no-install-recommends ca-certificates tzdata curl socat && \
    apt-get clean && rm -rf /var/lib/apt/lists/* && \
    useradd --uid 65532 --key UID_MAX=65532 --no-log-init --create-home --home-dir /var/lib/quorate quorate
COPY --from=build /opt/quorate /opt/quorate
COPY packaging/container/ /usr/local/bin/
RUN chmod 755 /usr/local/bin/* && ln -s /opt/quorate/bin/quorated /usr/local/bin/
USER 65532
WORKDIR /var/lib/quorate
VOLUME /var/lib/quorate
EXPOSE 8080 8081
CMD ["forward-ports", "8080 8081", "quorated", "--dev", "--dir", "/var/lib/quorate"]
