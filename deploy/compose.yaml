# One server. From a clone: MILLRACE_PASSWORD=secret docker compose -f deploy/compose.yaml up -d
name: millrace

services:
  millrace:
    image: millrace:2.0.0
    build: ..
    # Other containers, such as Prometheus, name the service in their Host header.
    command: [--memory-budget, 1gb, --http-port, '8080', --http-bind, '*', --http-allowed-hosts, millrace]
    environment:
      MILLRACE_DEFAULT_REQUIREPASS: ${MILLRACE_PASSWORD:?set it to the password for clients}
      # Set MILLRACE_ARCHIVE=/archive for point-in-time recovery.
      MILLRACE_DEFAULT_ARCHIVE_DIR: ${MILLRACE_ARCHIVE:-}
    ports:
      - 127.0.0.1:6379:6379
      - 127.0.0.1:8080:8080
    volumes:
      - data:/data
      - archive:/archive
      # restore-stream puts the whole data set here, which a tmpfs would charge to mem_limit.
      - tmp:/tmp
      - backup:/backup
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/readyz').then(reply => process.exit(reply.ok ? 0 : 1))"]
      interval: 10s
      timeout: 5s
      start_period: 10m
    restart: unless-stopped
    # Time for the final checkpoint.
    stop_grace_period: 2m
    # The budget, the key directory and some file cache.
    mem_limit: 2g
    ulimits:
      nofile: 65536
    logging:
      driver: local
      options: { max-size: 20m, max-file: '5' }
    init: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']

volumes:
  data:
  archive:
  tmp:
  backup:
