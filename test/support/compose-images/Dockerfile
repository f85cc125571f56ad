# Imitates the official images. No step is a RUN, so the build needs neither a network nor a container runtime.
FROM scratch AS debian
ADD root.tar /
COPY passwd group /etc/
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

FROM debian AS nginx
ADD nginx-logs.tar /var/log/nginx/
COPY nginx.conf /etc/nginx/
COPY default.conf /etc/nginx/conf.d/
COPY index.html /usr/share/nginx/html/
COPY --chmod=755 nginx-entrypoint.sh /docker-entrypoint.sh
ENTRYPOINT ["/docker-entrypoint.sh"]
EXPOSE 80
STOPSIGNAL SIGQUIT
CMD ["nginx", "-g", "daemon off;"]

FROM debian AS redis
COPY --chown=999:999 empty /data
VOLUME /data
WORKDIR /data
COPY --chmod=755 redis-entrypoint.sh /usr/local/bin/docker-entrypoint.sh
ENTRYPOINT ["docker-entrypoint.sh"]
EXPOSE 6379
CMD ["redis-server"]

FROM debian AS python
ADD python-link.tar /usr/local/bin/
ENV LANG=C.UTF-8
CMD ["python3"]

FROM debian AS postgres
ARG VERSION
# The programs in /usr/bin are wrappers that need Perl.
ENV PATH=/usr/lib/postgresql/$VERSION/bin:$PATH PGDATA=/var/lib/postgresql/data
COPY --chown=998:998 empty /var/lib/postgresql/data
VOLUME /var/lib/postgresql/data
COPY --chmod=755 postgres-entrypoint.sh /usr/local/bin/docker-entrypoint.sh
ENTRYPOINT ["docker-entrypoint.sh"]
EXPOSE 5432
STOPSIGNAL SIGINT
CMD ["postgres"]
