"""Serves the requests that share-events.sh describes. The argument is the state directory. Needs Python 3.6."""
import os
import select
import sys
import time

try:
    import ctypes
except ImportError:
    sys.exit(3)

AT_FDCWD = -100
AT_SYMLINK_NOFOLLOW = 0x100
AT_STATX_FORCE_SYNC = 0x2000
STATX_BASIC_STATS = 0x7FF
UTIME_NOW = (1 << 30) - 1
UTIME_OMIT = (1 << 30) - 2
SECOND_NS = 10**9
IDLE_SECONDS = 0.08
FANOTIFY = "anon_inode:[fanotify]"
MAX_HELD = 100
RELEASE_SECONDS = 30
TRUST_WATCH_SECONDS = 10

libc = ctypes.CDLL(None)


def main(state_directory: str) -> None:
    write_file(state_directory + "/pid", b"%d" % os.getpid())
    root = None
    missed = []
    former_inodes = FormerInodes()
    watches = Watches()
    for line in sys.stdin.buffer:
        verb, _, rest = line[:-1].partition(b" ")
        if verb == b"root":
            root = unescape(rest) if os.path.ismount(unescape(rest) + b"/.") else None
        elif verb == b"refresh" and root:
            refresh(root, unescape(rest))
        elif verb == b"raise" and root:
            number, mtime, name = rest.split(b" ", 2)
            path = root + b"/" + unescape(name)
            seconds, nanoseconds = mtime.split(b".")
            if watches.cover(path) and not raise_event(path, int(seconds) * SECOND_NS + int(nanoseconds)):
                missed.append(number)
            former_inodes.note_edit(path)
        elif verb == b"replaced" and root:
            inode, name = rest.split(b" ", 1)
            former_inodes.add(root, root + b"/" + unescape(name), int(inode))
        elif verb == b"finish":
            reply(b" ".join(missed))
            missed = []
            watches.end_batch()
        elif verb == b"time":
            reply(b"%d" % (time.time() * 1000))
            if rest:
                write_file(state_directory + "/seen-until", rest)
        elif verb == b"step":
            time.clock_settime(time.CLOCK_REALTIME, time.time() + int(rest) / 1000)
            reply(b"")
        elif verb == b"run":
            reply(b"%d" % os.system(unescape(rest)))
        # The search of /proc is slow, so it waits until the host has nothing more to send.
        has_replied = verb in (b"finish", b"time", b"step", b"run")
        if has_replied and former_inodes.has_work() and not select.select([0], [], [], IDLE_SECONDS)[0]:
            former_inodes.raise_events()


def reply(text: bytes) -> None:
    os.write(1, b"paddock-reply " + text + b"\n")


def write_file(path: str, line: bytes) -> None:
    with open(path, "wb") as file:
        file.write(line + b"\n")


def unescape(text: bytes) -> bytes:
    first, *rest = text.split(b"\\0")
    return first + b"".join(bytes([int(part[:3], 8)]) + part[3:] for part in rest)


def refresh(root: bytes, name: bytes) -> None:
    """Works like the function in share-events.sh."""
    if name == b".":
        libc.utimensat(AT_FDCWD, root, (ctypes.c_long * 4)(0, UTIME_NOW, 0, UTIME_OMIT), 0)
    else:
        libc.link(b"/dev/null", root + b"/" + name)


def raise_event(path: bytes, expected_ns: int) -> bool:
    """The cached time is as old as the batch, and the host may have set another since."""
    libc.link(b"/dev/null", path)
    try:
        return os.lstat(path).st_mtime_ns == expected_ns and set_mtime(path, expected_ns, AT_SYMLINK_NOFOLLOW)
    except OSError:
        return False


def set_mtime(path: bytes, mtime_ns: int, flags: int) -> bool:
    """Setting only the modification time raises MODIFY. os.utime sets both times, which raises ATTRIB."""
    times = (ctypes.c_long * 4)(0, UTIME_OMIT, *divmod(mtime_ns, SECOND_NS))
    return bool(libc.utimensat(AT_FDCWD, path, times, flags) == 0)


class Watches:
    """Finds out whether a program would get an event. Raising one changes the ctime, which makes a running tar fail.

    The search of /proc is slow. A recent search can prove a watch, but only a new one can prove that there is none.
    """

    def __init__(self) -> None:
        self.handles = {}
        self.read_at = 0.0
        self.is_current = False

    def cover(self, path: bytes) -> bool:
        statuses = [attempt(os.lstat, each) for each in (path, os.path.dirname(path) + b"/.")]
        keys = [watch_key(status.st_ino, status.st_dev) for status in statuses if status] + [FANOTIFY]
        is_recent = time.monotonic() < self.read_at + TRUST_WATCH_SECONDS
        if not self.is_current and not (is_recent and any(key in self.handles for key in keys)):
            self.handles = read_watch_handles()
            self.read_at = time.monotonic()
            self.is_current = True
        return any(key in self.handles for key in keys)

    def end_batch(self) -> None:
        self.is_current = False


class FormerInodes:
    """Wakes the programs that watch a file which the host has since deleted or renamed another file over.

    No path leads to such an inode, but /proc has a handle for each inotify watch. Closing the inode ends its watches, and
    `node --watch` would not watch the path again. So it stays open, and gets the later events of the path too.
    """

    def __init__(self) -> None:
        self.replaced = []
        self.edited = set()
        self.held = []
        self.release_at = 0.0

    def add(self, root: bytes, path: bytes, inode: int) -> None:
        self.replaced.append((root, path, inode))

    def note_edit(self, path: bytes) -> None:
        if any(held_path == path for held_path, _, _ in self.held):
            self.edited.add(path)

    def has_work(self) -> bool:
        return bool(self.replaced or self.edited or (self.held and time.monotonic() > self.release_at))

    def raise_events(self) -> None:
        handles = read_watch_handles()
        for root, path, inode in self.replaced:
            status = attempt(os.stat, root)
            key = status and watch_key(inode, status.st_dev)
            descriptor = open_deleted(root, handles[key]) if key in handles else None
            if descriptor is not None:
                self.held.append((path, key, descriptor))
            self.edited.add(path)
            if len(self.held) > MAX_HELD:
                self.wake(*self.held[0])
                os.close(self.held.pop(0)[2])
        for entry in list(self.held):
            self.wake(*entry)
            if entry[1] not in handles:
                self.held.remove(entry)
                os.close(entry[2])
        self.replaced.clear()
        self.edited.clear()
        self.release_at = time.monotonic() + RELEASE_SECONDS

    def wake(self, path: bytes, _key: tuple, descriptor: int) -> None:
        status = attempt(os.fstat, descriptor) if path in self.edited else None
        if status:
            set_mtime(b"/proc/self/fd/%d" % descriptor, status.st_mtime_ns, 0)


def watch_key(inode: int, device: int) -> tuple:
    """The words of fdinfo that name an inode of a share."""
    return ("ino:%x" % inode, "sdev:%x" % os.minor(device))


def read_watch_handles() -> dict:
    """Returns the line of each inotify watch in fdinfo, by its key. FANOTIFY is present if a program uses that."""
    handles = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        for descriptor in attempt(os.listdir, "/proc/%s/fd" % pid) or ():
            target = attempt(os.readlink, "/proc/%s/fd/%s" % (pid, descriptor))
            if target == FANOTIFY:
                handles[FANOTIFY] = ""
            if target != "anon_inode:inotify":
                continue
            for line in attempt(read_lines, "/proc/%s/fdinfo/%s" % (pid, descriptor)) or ():
                if line.startswith("inotify "):
                    handles[tuple(line.split(" ", 4)[2:4])] = line
    return handles


def open_deleted(root: bytes, watch: str):
    """Returns a descriptor for the inode of a line of fdinfo, or None if that fails or the inode still has a name."""
    fields = dict(word.split(":") for word in watch.split()[1:])
    mount = attempt(lambda path: os.open(path, os.O_RDONLY), root) if "f_handle" in fields else None
    if mount is None:
        return None
    header = (ctypes.c_int * 2)(int(fields["fhandle-bytes"], 16), int(fields["fhandle-type"], 16))
    descriptor = libc.open_by_handle_at(mount, bytes(header) + bytes.fromhex(fields["f_handle"]), os.O_PATH | os.O_CLOEXEC)
    os.close(mount)
    if descriptor < 0:
        return None
    # The guest may have cached the link count, and only statx can bypass the cache.
    if hasattr(libc, "statx"):
        link = b"/proc/self/fd/%d" % descriptor
        libc.statx(AT_FDCWD, link, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, ctypes.create_string_buffer(256))
    status = attempt(os.fstat, descriptor)
    if status and status.st_nlink == 0:
        return descriptor
    os.close(descriptor)
    return None


def read_lines(path: str) -> list:
    with open(path) as file:
        return file.readlines()


def attempt(action, target):
    """Returns None on failure, because a process can exit and a file can vanish at any time."""
    try:
        return action(target)
    except OSError:
        return None


if __name__ == "__main__":
    main(sys.argv[1])
