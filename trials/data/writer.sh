#!/bin/sh
# Appends numbered records to two files, and tells $WITNESS of each one that is on the disk.
# After its stop signal, it goes on for two seconds. It tells, too, if it finds a record of another writer.
# With a $JOURNAL mode, SQLite meanwhile adds rows to a mounted file. It is killed when the container ends.
if [ "$MODE" = typo ]; then
    exit 3
fi
life=$(cat /proc/sys/kernel/random/uuid)
mkdir -p /data/rows/part
cd /data/rows || exit 1
if rm exit-once 2>/dev/null; then
    exit 1
fi
database=/app/notes.db

migrate() {
    if [ -n "$JOURNAL" ]; then
        sqlite3 $database '.dbconfig no_ckpt_on_close on' "$1" > /dev/null
    fi
}

if [ "$MODE" = listening-migration ]; then
    httpd -p 80 -h /tmp
fi
schema="$MODE $(cat /version)"
if [ "$schema" = "$(cat schema 2>/dev/null)" ]; then
    echo 'The data is up to date.'
elif [ "$MODE" = slow-migration ] || [ "$MODE" = listening-migration ]; then
    mv records migrating
    migrate 'alter table rows rename to migrating'
    trap 'exit 1' TERM
    sleep 22 &
    wait
    migrate 'alter table migrating rename to rows'
    mv migrating records
elif [ "$MODE" = failing-migration ]; then
    sed -i 'n;d' records
    migrate 'delete from rows where rowid % 2'
    rm -r tree/many
    exit 3
fi
echo "$schema" > schema
touch /tmp/ready records part/copies
last=$(tail -n 1 records)
number=${last%%.*}
left=-1

tell() {
    wget -q -O /dev/null "$WITNESS/$1/$2" 2>/dev/null
}

write_rows() {
    PAUSE=0.25 rows write $database "$JOURNAL" | while read -r row; do
        tell committed "$row"
    done
    tell damaged "$life"
}

trap 'left=4' TERM
tell began "$life"
if [ -n "$JOURNAL" ]; then
    write_rows &
fi
while [ "$left" != 0 ]; do
    if [ "$(tail -n 1 records)" != "$last" ]; then
        tell second "$life"
    fi
    number=$((number + 1))
    last=$number.$life
    echo "$last" >> records && echo "$last" >> part/copies && sync records part/copies && tell wrote "$last"
    if [ -e tree/growing ]; then
        echo "$last" >> tree/growing
    fi
    usleep 500000
    left=$((left - 1))
done
tell ended "$life"
