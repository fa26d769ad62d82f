# A stand-in for the postgres image, which creates its user and database on the first start.
FROM python:3.11-slim-bookworm
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends postgresql
RUN install --directory --owner postgres --mode 700 /var/lib/postgresql/data
ENV PGDATA=/var/lib/postgresql/data PATH=$PATH:/usr/lib/postgresql/15/bin
COPY start.sh /
STOPSIGNAL SIGINT
CMD ["sh", "/start.sh"]
