/* WebSockets, for who answers requests: a connection is switched over in answer to a GET. From then
 * on each message of the client may become a POST to the same path, with the headers of that GET,
 * and the events of what that is answered go back as messages. So a handler of requests serves
 * both, and only says here what the messages mean. Thread: worker. */
#ifndef NODE_HTTP_SERVER_TALK_H_
#define NODE_HTTP_SERVER_TALK_H_

#include "base/buf.h"
#include "node/http/server/exchange.h"

enum talk_next {
    TALK_ASK,  /* @out is the body of a POST; @ret_turn is told of its answer. */
    TALK_SAY,  /* @out is the answer: messages, each ending with a line feed. */
    TALK_LATER /* The message waits until a request of this connection has ended. */
};

struct ws_session;
/* @talk is what was given to exchange_talk(). */
struct talk_ops {
    /* For who speaks by itself, else NULL: @ws is there until on_close; nothing is unsent. */
    void (*on_open)(void *talk, struct ws_session *ws);
    void (*on_drain)(void *talk);
    enum talk_next (*on_message)(void *talk, struct slice text, struct buf *out, void **ret_turn);
    /* An event of the answer: @out is what the client gets, "" nothing. */
    void (*on_event)(void *talk, void *turn, struct slice name, struct slice data, struct buf *out);
    /* An answer that is no stream, as a whole. */
    void (*on_answer)(void *talk, void *turn, int status, struct slice body, struct buf *out);
    void (*on_turn_end)(void *talk, void *turn);
    void (*on_close)(void *talk); /* After the last turn has ended. */
};

/* Whether @q asks for it, and may: HTTP/1.1, version 13 of the protocol. */
bool exchange_may_talk(const struct exchange_request *q);
/* Answers 101, in place of exchange_respond(), exchange_send() and exchange_end(). @h: more
 * headers. */
void exchange_talk(struct exchange *e, const struct headers *h, const struct talk_ops *ops,
                   void *talk);
void *exchange_turn(const struct exchange *e); /* NULL: it came by HTTP. */

void talk_ask(struct ws_session *ws, struct slice body, void *turn); /* As TALK_ASK. */
size_t talk_say(struct ws_session *ws, struct slice text); /* Gives the bytes that are unsent. */
void talk_pause(struct ws_session *ws, bool paused);       /* Reading. */
void talk_end(struct ws_session *ws);

#endif /* NODE_HTTP_SERVER_TALK_H_ */
