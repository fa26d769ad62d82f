# A stand-in for nginxinc/nginx-unprivileged, which fills in a template and runs without root.
FROM python:3.11-slim-bookworm
RUN apt-get update && apt-get install --yes --no-install-recommends nginx gettext-base
COPY nginx.conf start.sh /etc/nginx/
STOPSIGNAL SIGQUIT
CMD ["sh", "/etc/nginx/start.sh"]
