q_library(node_mcp_endpoint
  SOURCES batch.c consent.c edit.c ending.c fit.c guard.c handler.c joined.c link.c listen.c locate.c login.c logins.c
          own.c policy.c query.c relay.c respond.c route.c session.c tools.c
  LINKS base base_net base_http node_http_server node_gov node_mcp node_request node_attempt node_filters node_system
        node_query node_auth node_oauth)
