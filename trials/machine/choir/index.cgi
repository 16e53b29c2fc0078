#!/bin/bash
exec 3<>/dev/tcp/cache/6379
echo PING >&3
read -r -n 5 cache <&3
printf 'Content-Type: text/plain\r\n\r\n'
echo "First edition, $cache, singers: $(psql -At -c "select string_agg(name, ' ' order by name) from singers")"
