FROM docker.io/library/postgres:15
COPY --from=docker.io/library/busybox:1 /bin/busybox /usr/local/bin/
COPY index.cgi visit.cgi /srv/cgi-bin/
ENTRYPOINT ["busybox", "httpd", "-f", "-p", "8000", "-h", "/srv"]
