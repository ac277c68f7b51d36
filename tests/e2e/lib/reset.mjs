// Ends a connection with a TCP reset. The socket may be missing, or closed already.
export function reset(socket) {
  // libuv refuses to reset a socket that it is shutting down, as after the peer's FIN. Node then loses the handle, and never exits.
  if (socket?.writableEnded) socket.destroy();
  else socket?.resetAndDestroy(); // eslint-disable-line no-restricted-properties
}
