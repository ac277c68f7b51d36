// A Python program that runs its arguments on a terminal.
// pty.spawn() drops the output that it has buffered when the program exits.
export const ON_TERMINAL = `import contextlib, os, pty, sys
pid, terminal = pty.fork()
if pid == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
with contextlib.suppress(OSError):
    while data := os.read(terminal, 65536):
        sys.stdout.buffer.write(data)
os.waitpid(pid, 0)`;
