# Small enough for three nodes on one machine. All else is the chart's default.
image: {repository: picket, tag: test, pullPolicy: Never}
masters: &server
  storage: {className: local}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
chunkservers: *server
