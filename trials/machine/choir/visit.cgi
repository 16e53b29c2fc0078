#!/bin/bash
printf 'Content-Type: text/plain\r\n\r\n'
number=$(psql -qAt -c "insert into visits default values returning number") && echo "$number"
