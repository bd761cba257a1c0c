# Prometheus with Trioxide's alerts, and Grafana with its dashboard, next to the cluster:
#
#     export TRIOXIDE_METRICS_TOKEN=$(openssl rand -hex 20)
#     podman-compose --file cluster.yaml --file monitoring.yaml up --detach
#
# Then open http://127.0.0.1:3000 and sign in as admin with the password in GRAFANA_PASSWORD.
services:
  prometheus:
    image: docker.io/prom/prometheus
    # Write the token to a file, because Prometheus does not read it from the environment.
    entrypoint: ["/bin/sh", "-c"]
    command:
      - |
        cp /etc/trioxide/*.yaml /tmp/ && printf %s "$$TOKEN" > /tmp/metrics-token &&
        exec prometheus --config.file=/tmp/prometheus.yaml --storage.tsdb.path=/prometheus
    environment:
      TOKEN: ${TRIOXIDE_METRICS_TOKEN:?choose a token}
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ../monitoring:/etc/trioxide:ro
      - prometheus:/prometheus
    restart: unless-stopped
  grafana:
    image: docker.io/grafana/grafana
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?choose a password}
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ../monitoring/grafana/datasource.yaml:/etc/grafana/provisioning/datasources/trioxide.yaml:ro
      - ../monitoring/grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/trioxide.yaml:ro
      - ../monitoring/dashboard.json:/var/lib/grafana/dashboards/trioxide.json:ro
      - grafana:/var/lib/grafana
    restart: unless-stopped

volumes:
  prometheus:
  grafana:
