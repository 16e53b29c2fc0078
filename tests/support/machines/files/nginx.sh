#!/bin/sh -e
for each in /etc/nginx/templates/*.template; do
    [ "$1" = nginx ] && [ -e "$each" ] || continue
    envsubst "$(env | sed 's/=.*//; s/^/$/')" < "$each" > "/etc/nginx/conf.d/$(basename "$each" .template)"
done
exec "$@"
