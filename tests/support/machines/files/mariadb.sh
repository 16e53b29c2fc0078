#!/bin/bash -e
[[ $1 = -* ]] && set -- mariadbd "$@"
[[ $1 = mariadbd ]] || exec "$@"
if ((UID == 0)); then
    chown -R mysql: /var/lib/mysql /run/mysqld
    exec gosu mysql "$0" "$@"
fi
if [[ ! -d /var/lib/mysql/mysql ]]; then
    : "${MARIADB_ROOT_PASSWORD:?a new database needs it}"
    mariadb-install-db --skip-test-db --cross-bootstrap --basedir=/usr > /dev/null
    printf '%s;\n' "GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD'" \
        ${MARIADB_DATABASE:+"CREATE DATABASE $MARIADB_DATABASE"} \
        ${MARIADB_USER:+"GRANT ALL ON $MARIADB_DATABASE.* TO $MARIADB_USER@'%' IDENTIFIED BY '$MARIADB_PASSWORD'"} \
        > /run/mysqld/first.sql
    set -- "$@" --init-file /run/mysqld/first.sql
fi
exec "$@" --skip-name-resolve
