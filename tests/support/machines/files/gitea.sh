#!/bin/sh -e
# Root writes the first settings, gives git those folders that it does not have yet, and becomes git.
settings=/data/gitea/conf/app.ini
mkdir -p /data/gitea/conf /data/gitea/log /data/git
if [ ! -e $settings ]; then
    printf '%s\n' 'WORK_PATH = /data/gitea' '[database]' 'DB_TYPE = sqlite3' > $settings
    chown git: $settings
fi
for folder in /data/gitea /data/git; do
    [ "$(stat -c %U $folder)" = git ] || chown -R git: $folder
done
chmod 755 /data/gitea /data/git
exec gosu git gitea web
