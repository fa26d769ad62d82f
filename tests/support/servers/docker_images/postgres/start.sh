set -eu
if [ "$(id -u)" = 0 ]; then
    PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE") exec setpriv --reuid postgres --regid postgres --init-groups sh "$0"
fi
if [ -z "$(ls "$PGDATA")" ]; then
    echo "$PASSWORD" > /tmp/password
    initdb --no-sync --encoding UTF8 --auth-host scram-sha-256 --username "$POSTGRES_USER" --pwfile /tmp/password
    echo "host all all 0.0.0.0/0 scram-sha-256" >> "$PGDATA/pg_hba.conf"
    echo "CREATE DATABASE $POSTGRES_USER" | postgres --single template1
fi
exec postgres -c listen_addresses=0.0.0.0
