# A complete server in one container. See docs/running/docker.md.
name: cloudgrpc-home
services:
  cloudgrpc:
    build: {context: ../../.., dockerfile: scripts/deploy/Dockerfile}
    restart: unless-stopped
    init: true
    ports: ["8080:8080"]
    environment:
      CLOUDGRPC_URL:    # the web app's URL, such as http://192.168.1.20:8080
      CLOUDGRPC_OWNER:  # your email address
      TZ:               # such as Africa/Douala
    volumes: [./data:/data, /mnt/a:/disks/a, /mnt/b:/disks/b]
