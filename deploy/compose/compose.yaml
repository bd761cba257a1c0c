# A single Trioxide server: `docker compose up --detach` or `podman-compose up --detach`.
#
# `make image` builds the image. Set the variables below in your shell or in a `.env` file next to
# this one. Without a key pair, the first start writes a new one to the log.
name: trioxide

services:
  trioxide:
    image: ${TRIOXIDE_IMAGE:-trioxide}
    environment:
      # Key pair of the administrator.
      - TRIOXIDE_ROOT_ACCESS_KEY
      - TRIOXIDE_ROOT_SECRET_KEY
      # Buckets to create, for example `photos,downloads:public-read`.
      - TRIOXIDE_BUCKETS
      # Address of S3 in links that you share from the console. By default, it is the console's host
      # with port 9878.
      - TRIOXIDE_CONSOLE_S3_URL
    # Remove the `127.0.0.1:` prefixes to accept connections from other machines.
    ports:
      # S3
      - "127.0.0.1:${TRIOXIDE_S3_PORT:-9878}:9878"
      # Web console. Sign in with a key pair.
      - "127.0.0.1:${TRIOXIDE_CONSOLE_PORT:-9888}:9888"
    volumes:
      - data:/data
    healthcheck:
      test: ["CMD", "/usr/bin/trioxide", "health"]
      interval: 10s
      timeout: 6s
      start_period: 30s
    restart: unless-stopped
    # Time for requests in flight to finish.
    stop_grace_period: 60s

volumes:
  data:
