#!/bin/sh -e
# A store for backups: restic's REST server, with a trash. BACKUP_REPOSITORIES has the name and the login of each.
mkdir -p /data/live /data/trash

# restic never changes a file, so a second hard link keeps it. Deleting the first one sets its ctime.
link_files() {
    cd "$1"
    find "./$3" -type f -links 1 ! -path '*/locks/*' ! -name '*temp*' | while read -r file; do
        mkdir -p "$2/${file%/*}"
        [ -e "$2/$file" ] || ln "$file" "$2/$file"
    done
}

fill_trash() {
    while true; do
        link_files /data/live /data/trash || true
        find /data/trash -type f -links 1 -ctime +13 -exec rm {} + || true
        sleep 60
    done
}

case $1 in
serve)
    for name in $BACKUP_DELETED; do
        rm -rf "/data/live/$name" "/data/trash/$name"
    done
    echo "$BACKUP_REPOSITORIES" | tr ' ' '\n' >/tmp/logins
    fill_trash &
    exec rest-server --path /data/live --htpasswd-file /tmp/logins --private-repos
    ;;
undelete)
    link_files /data/trash /data/live "${2:?name a repository}"
    ;;
*)
    echo "usage: store undelete REPOSITORY" >&2
    exit 2
    ;;
esac
