#!/bin/sh -e
# It starts as root, and becomes the user 991. Only `generate` gives that user the folder.
settings=/data/homeserver.yaml
mkdir -p /data
cd /data
if [ "$1" = generate ]; then
    chown 991:991 .
    set -- --generate-config --open-private-ports
    set -- "$@" --server-name "${SYNAPSE_SERVER_NAME:?}" --report-stats "${SYNAPSE_REPORT_STATS:?}"
elif [ ! -e $settings ]; then
    echo "There is no $settings yet. Run this image once with the argument generate." >&2
    exit 2
fi
exec gosu 991:991 python3 -m synapse.app.homeserver --config-path $settings "$@"
