#!/bin/sh -e
mkdir -p /run/sshd /data/ssh
[ -e /data/ssh/key ] || ssh-keygen -q -t ed25519 -N '' -f /data/ssh/key
exec /usr/sbin/sshd -D -e -f /dev/null -h /data/ssh/key -o AllowUsers=git -o PasswordAuthentication=no
