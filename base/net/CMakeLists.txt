q_library(base_net
    SOURCES addr.c certs.c dial.c dns.c iobuf.c listener.c loop.c mailbox.c resolve.c sessions.c signals.c stream.c
            stream_read.c stream_write.c tcp.c tickets.c timer.c tls.c tlsio.c tunnel.c waitlist.c wakeup.c
    LINKS base q::uv q::cares q::ssl)
