set -eu
cd /etc/nginx
# Only replace variables that are set, because nginx's own variables look the same.
variables=$(env | cut -d= -f1 | xargs printf '${%s} ')
envsubst "$variables" < templates/default.conf.template > conf.d/default.conf
exec nginx -e stderr
