#!/bin/bash -e
[[ $1 = -* ]] && set -- postgres "$@"
[[ $1 = postgres ]] || exec "$@"
mkdir -p "$PGDATA"
chmod 700 "$PGDATA" || true
if ((UID == 0)); then
    chown -R postgres "$PGDATA" /run/postgresql
    exec gosu postgres "$0" "$@"
fi
if [[ ! -s $PGDATA/PG_VERSION ]]; then
    user=${POSTGRES_USER:-postgres}
    database=${POSTGRES_DB:-$user}
    : "${POSTGRES_PASSWORD:?a new database needs it}"
    initdb --username "$user" --pwfile <(echo "$POSTGRES_PASSWORD")
    echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
    [[ $database = postgres ]] || postgres --single postgres <<< "CREATE DATABASE \"$database\"" > /dev/null
fi
exec "$@"
