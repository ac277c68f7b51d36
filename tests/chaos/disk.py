"""A disk of its own for each node, which can be filled and whose power can be cut; damage to files."""
import contextlib
import fcntl
import glob
import os
import shutil
import struct
import subprocess
import time

MIB = 1 << 20
IOC_SHUTDOWN = 0x8004587D  # _IOR('X', 125, u32), the same for ext4 and XFS.
IOC_FREEZE, IOC_THAW = 0xC0045877, 0xC0045878  # FIFREEZE and FITHAW, as fsfreeze uses them.
NO_LOG_FLUSH = 2  # What was not synced is gone.
SIZE = {"ext4": 512 * MIB, "xfs": 512 * MIB}
MAKE = {"ext4": ["mkfs.ext4", "-q", "-F", "-m", "0"], "xfs": ["mkfs.xfs", "-q", "-f"]}

# What RocksDB keeps, by the names of its files. The write-ahead log holds the newest entries.
KINDS = {"wal": "[0-9]*.log", "sst": "*.sst", "manifest": "MANIFEST-*", "current": "CURRENT", "options": "OPTIONS-*"}


class Volume:
    """A file with a file system in it, mounted at @folder."""

    def __init__(self, folder, kind):
        self.folder, self.kind = folder, kind
        self.image = f"{folder}.img"
        os.makedirs(folder)
        with open(self.image, "wb") as f:
            f.truncate(SIZE[kind])
        subprocess.run([*MAKE[kind], self.image], check=True, stdout=subprocess.DEVNULL)
        self.mount()

    def mount(self):
        subprocess.run(["mount", "-o", "loop", self.image, self.folder], check=True)

    def unmount(self):
        for _ in range(50):  # Just after a kill -9 the last file may still be closing.
            if subprocess.run(["umount", self.folder], capture_output=True).returncode == 0:
                return
            time.sleep(0.1)
        subprocess.run(["umount", self.folder], check=True)

    def cut_power(self):
        """From now on nothing reaches the disk, and what was not synced never will."""
        fd = os.open(self.folder, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(fd)

    @contextlib.contextmanager
    def frozen(self):
        """Every write and sync blocks, as on a volume whose storage has stopped responding."""
        if not os.path.ismount(self.folder):  # The call would freeze the file system around the folder.
            raise RuntimeError(f"{self.folder} is not mounted")
        fd = os.open(self.folder, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, IOC_FREEZE, 0)
            try:
                yield
            finally:
                fcntl.ioctl(fd, IOC_THAW, 0)
        finally:
            os.close(fd)

    def fill(self, leave=0):
        fs = os.statvfs(self.folder)
        with open(os.path.join(self.folder, "ballast"), "wb") as f:
            size = max(0, fs.f_bavail * fs.f_frsize - leave)
            block = b"\1" * MIB
            try:
                os.posix_fallocate(f.fileno(), 0, size)
                while leave == 0:  # To the last byte.
                    f.write(block)
                    f.flush()
            except OSError:
                pass

    def drain(self):
        """Synced: else a power cut of a later round brings the ballast back."""
        os.unlink(os.path.join(self.folder, "ballast"))
        fd = os.open(self.folder, os.O_RDONLY)
        try:
            os.fsync(fd)
        finally:
            os.close(fd)


def copy(folder):
    """A copy beside @folder, for putting back."""
    shutil.rmtree(f"{folder}.copy", ignore_errors=True)
    shutil.copytree(folder, f"{folder}.copy")
    os.sync()


def put_back(folder):
    shutil.rmtree(folder)
    os.rename(f"{folder}.copy", folder)
    os.sync()  # Or the next power cut would find what the node had synced unsynced.


def forget_copy(folder):
    shutil.rmtree(f"{folder}.copy")


def wipe(folder):
    shutil.rmtree(folder)
    forget_copy(folder)


# --- damage ---


def size_of(path):
    """0 when it is gone: a node that runs deletes what it has compacted."""
    try:
        return os.path.getsize(path)
    except FileNotFoundError:
        return 0


def files_of(folder, kind):
    return sorted(f for f in glob.glob(os.path.join(glob.escape(folder), KINDS[kind])) if size_of(f) > 0)


def choose(folder, kind, rng):
    """One file of @kind, a large one rather than a small one; None when there is none."""
    files = files_of(folder, kind)
    return rng.choices(files, [os.path.getsize(f) for f in files])[0] if files else None


def _used(path):
    """Bytes up to the last that is not zero: a preallocated file ends in nothing."""
    with open(path, "rb") as f:
        return len(f.read().rstrip(b"\0"))


def flip(path, rng):
    at = rng.randrange(max(1, _used(path)))
    bit = rng.randrange(8)
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ (1 << bit)]))
    return f"bit {bit} of byte {at} of {os.path.basename(path)} ({os.path.getsize(path)} bytes)"


def zero(path, rng):
    used = _used(path)
    at = rng.randrange(max(1, used // 4096)) * 4096
    n = min(4096, os.path.getsize(path) - at)
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(b"\0" * n)
    return f"{n} zeros at byte {at} of {os.path.basename(path)} ({os.path.getsize(path)} bytes)"


def misdirect(path, rng):
    """A block that was written to the wrong place; of a small file a part of one, so that something changes."""
    size = next(s for s in (4096, 512, 64, 8, 1) if _used(path) >= 2 * s)
    blocks = _used(path) // size
    here, there = (i * size for i in rng.sample(range(blocks), 2))
    with open(path, "r+b") as f:
        f.seek(here)
        block = f.read(size)
        f.seek(there)
        f.write(block)
    return f"block at {here} written to {there} of {os.path.basename(path)} ({os.path.getsize(path)} bytes)"


def truncate(path, rng):
    size = _used(path)
    to = rng.randrange(size) if size > 0 else 0
    os.truncate(path, to)
    return f"{os.path.basename(path)} cut from {size} to {to} bytes"


DAMAGE = {"flip": flip, "zero": zero, "misdirect": misdirect, "truncate": truncate}
