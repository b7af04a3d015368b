# One static binary and nothing else: no shell, no libc, no package to keep patched.
# `docker/build` lays out the context; see there.
FROM scratch

# A volume that is mounted here for the first time takes over this owner.
COPY --chown=65532:65532 data /data
COPY --chown=65532:65532 keys /keys
COPY roost /roost

USER 65532:65532
ENV ROOST_DATA=/data \
    ROOST_LISTEN=[::]:7070 \
    ROOST_PEER_LISTEN=[::]:7071
VOLUME ["/data"]
EXPOSE 7070/tcp 7070/udp 7071/tcp

# Its own node alone: one that lives is not started again for what its neighbours lack.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=6 CMD ["/roost", "health"]

ENTRYPOINT ["/roost"]
CMD ["serve"]
