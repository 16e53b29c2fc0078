#!/bin/bash
# The shell stays process 1, and passes a stop on.
node node_modules/node-red/red.js --userDir /data flows.json "$@" &
trap 'kill $!; wait' TERM INT
wait $!
