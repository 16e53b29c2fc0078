#!/bin/sh -e
# workloadmanager setup replaces this file.
# It copies the dashboard's certificate and key from Caddy to the server, which reloads them by itself.

# This sets HOST, CADDY_HOME, CADDY_UID, TARGET and TARGET_GROUP.
# shellcheck source=/dev/null
. /etc/workloadmanager/copy-certificate.conf

# Each authority has a folder, and the newest certificate counts.
# shellcheck disable=SC2012
certificate=$(ls -t "$CADDY_HOME"/certificates/*/"$HOST/$HOST.crt" | head -n 1)
copy=$(mktemp "$TARGET.XXXXXX")
trap 'rm -f "$copy"' EXIT

# Read as Caddy's user, so that root follows none of its links.
setpriv --reuid="$CADDY_UID" --regid="$CADDY_UID" --clear-groups \
    head --quiet --bytes=64K "$certificate" "${certificate%.crt}.key" > "$copy"

# Caddy writes the two files one after the other, so they may not match yet.
public_key=$(openssl x509 -in "$copy" -noout -pubkey)
test "$public_key" = "$(openssl pkey -in "$copy" -pubout)"
openssl x509 -in "$copy" -noout -checkend 0 > /dev/null

if ! cmp --quiet "$copy" "$TARGET"; then
    chgrp "$TARGET_GROUP" "$copy"
    chmod 640 "$copy"
    sync "$copy"
    mv "$copy" "$TARGET"
fi
