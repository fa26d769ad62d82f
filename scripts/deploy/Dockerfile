# Build from the repository root: docker build -f scripts/deploy/Dockerfile -t cloudgrpc:0.6.0 .
FROM python:3.11-slim-bookworm AS build
WORKDIR /source
COPY scripts/locks/run.txt scripts/locks/
RUN python3 -m venv /opt/cloudgrpc \
    && /opt/cloudgrpc/bin/pip install --no-cache-dir --no-deps --require-hashes -r scripts/locks/run.txt
COPY pyproject.toml README.md LICENSE config.toml ./
COPY cloudgrpc cloudgrpc
RUN /opt/cloudgrpc/bin/pip install --no-cache-dir --no-deps . \
    && /opt/cloudgrpc/bin/pip uninstall --yes pip setuptools

FROM python:3.11-slim-bookworm
# ffmpeg is needed for video previews.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ffmpeg \
    && rm -rf /var/lib/apt/lists/*
RUN groupadd --gid 10001 cloudgrpc \
    && useradd --no-log-init --uid 10001 --gid 10001 --home-dir /data cloudgrpc \
    && install -d -o 10001 -g 10001 -m 700 /data
COPY --from=build /opt/cloudgrpc /opt/cloudgrpc
COPY scripts/deploy/entrypoint.sh /opt/
ENV PATH=/opt/cloudgrpc/bin:$PATH PYTHONUNBUFFERED=1 CLOUDGRPC_HTTP_PORT=9090
# A restore sorts large tables in temporary files, and /tmp is in memory.
ENV SQLITE_TMPDIR=/data
USER 10001:10001
# CloudGrpc only writes here and to /tmp.
WORKDIR /data
VOLUME /data
EXPOSE 8080 9090 50051
# On a node, the health check requires --http-port 9090.
HEALTHCHECK --interval=15s --timeout=10s --start-period=60s \
    CMD ["python3", "-c", "from urllib.request import urlopen; urlopen('http://127.0.0.1:9090/healthz', timeout=5)"]
ENTRYPOINT ["sh", "/opt/entrypoint.sh"]
