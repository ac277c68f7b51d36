q_library(node_auth SOURCES claude_settings.c fresh_login.c issuer.c jwt.c oidc.c oidc_config.c person.c sign.c token_claims.c userinfo.c
  oauth/access.c oauth/client.c oauth/rotation.c oauth/sealed.c oauth/user_code.c
  LINKS base base_net base_http node_http_client raft_table)
