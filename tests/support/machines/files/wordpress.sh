#!/bin/bash -e
if [[ $1 = apache2-foreground && ! -e index.php ]]; then
    cp -r /usr/src/wordpress/. .
    chown -R www-data: .
fi
exec "$@"
