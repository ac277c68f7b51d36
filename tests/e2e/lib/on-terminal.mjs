// A Python program that runs its arguments on a terminal.
// pty.spawn() drops the output that it has buffered when the program exits.
export const ON_TERMINAL = `import contextlib, os, pty, sys, threading
pid, terminal = pty.fork()
if pid == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
def copy(source, target):
    with contextlib.suppress(OSError):
        while data := os.read(source, 65536):
            while data:
                data = data[os.write(target, data):]
threading.Thread(target=copy, args=(0, terminal), daemon=True).start()
copy(terminal, 1)
os.waitpid(pid, 0)`;
