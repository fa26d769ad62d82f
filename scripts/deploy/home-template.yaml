# A complete server in one container. See docs/running/docker.md.
# Copy this file to a folder of your own, outside the clone, and name it compose.yaml.
name: cloudgrpc-home
services:
  cloudgrpc:
    build: {context: /path/to/clone, dockerfile: scripts/deploy/Dockerfile}
    restart: unless-stopped
    init: true
    ports: ["8080:8080"]
    environment:
      CLOUDGRPC_URL:    # the web app's URL, such as http://192.168.1.20:8080
      CLOUDGRPC_OWNER:  # your email address
      TZ:               # such as Africa/Douala
      PUID: 1000        # the output of: id -u
      PGID: 1000        # the output of: id -g
    # Each source must exist. If Docker created a missing folder, a late disk could start a new, empty server.
    volumes:
      - {source: ./data, target: /data, type: bind, bind: {create_host_path: false}}
      - {source: /mnt/a, target: /disks/a, type: bind, bind: {create_host_path: false}}
      - {source: /mnt/b, target: /disks/b, type: bind, bind: {create_host_path: false}}
      # Optional: a disk for the nightly export, and a folder to import from.
      # - {source: /mnt/usb, target: /export, type: bind, bind: {create_host_path: false}}
      # - {source: /mnt/old, target: /mnt/old, read_only: true, type: bind, bind: {create_host_path: false}}
