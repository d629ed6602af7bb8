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

libc = ctypes.CDLL(None)


def main(state_directory: str) -> None:
    write_file(state_directory + "/pid", b"%d" % os.getpid())
    root = None
    missed = []
    former_inodes = FormerInodes()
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
            if not raise_event(path, int(seconds) * SECOND_NS + int(nanoseconds)):
                missed.append(number)
            former_inodes.note_edit(root, path)
        elif verb == b"replaced" and root:
            inode, name = rest.split(b" ", 1)
            former_inodes.add(root, root + b"/" + unescape(name), int(inode))
        elif verb == b"finish":
            reply(b" ".join(missed))
            missed = []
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
        if verb in (b"finish", b"time") and former_inodes.edited and not select.select([0], [], [], IDLE_SECONDS)[0]:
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
    try:
        return os.lstat(path).st_mtime_ns == expected_ns and set_mtime(path, expected_ns, AT_SYMLINK_NOFOLLOW)
    except OSError:
        return False


def set_mtime(path: bytes, mtime_ns: int, flags: int) -> bool:
    """Setting only the modification time raises MODIFY. os.utime sets both times, which raises ATTRIB."""
    times = (ctypes.c_long * 4)(0, UTIME_OMIT, *divmod(mtime_ns, SECOND_NS))
    return bool(libc.utimensat(AT_FDCWD, path, times, flags) == 0)


class FormerInodes:
    """Wakes the programs that watch a file which the host has since deleted or renamed another file over.

    No path leads to such an inode, but /proc has a handle for each inotify watch.
    """

    def __init__(self) -> None:
        self.inodes_by_path = {}
        self.edited = set()

    def add(self, root: bytes, path: bytes, inode: int) -> None:
        self.inodes_by_path.setdefault(path, set()).add(inode)
        self.edited.add((root, path))

    def note_edit(self, root: bytes, path: bytes) -> None:
        if path in self.inodes_by_path:
            self.edited.add((root, path))

    def raise_events(self) -> None:
        handles = read_watch_handles()
        for root, path in self.edited:
            inodes = self.inodes_by_path.pop(path, ())
            watched = {inode for inode in inodes if raise_on_deleted(root, inode, handles)}
            if watched:
                self.inodes_by_path[path] = watched
        self.edited.clear()


def read_watch_handles() -> dict:
    """Returns the line of each inotify watch in fdinfo, by the words that name its inode and device."""
    handles = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        for descriptor in attempt(os.listdir, "/proc/%s/fd" % pid) or ():
            if attempt(os.readlink, "/proc/%s/fd/%s" % (pid, descriptor)) != "anon_inode:inotify":
                continue
            for line in attempt(read_lines, "/proc/%s/fdinfo/%s" % (pid, descriptor)) or ():
                if line.startswith("inotify "):
                    handles[tuple(line.split(" ", 4)[2:4])] = line
    return handles


def raise_on_deleted(root: bytes, inode: int, handles: dict) -> bool:
    """Returns false if nothing watches the inode, or if it still has a name."""
    descriptors = []
    try:
        line = handles[("ino:%x" % inode, "sdev:%x" % os.minor(os.stat(root).st_dev))]
        fields = dict(word.split(":") for word in line.split()[1:])
        header = (ctypes.c_int * 2)(int(fields["fhandle-bytes"], 16), int(fields["fhandle-type"], 16))
        descriptors.append(os.open(root, os.O_RDONLY))
        descriptor = libc.open_by_handle_at(descriptors[0], bytes(header) + bytes.fromhex(fields["f_handle"]), os.O_PATH)
        if descriptor < 0:
            return False
        descriptors.append(descriptor)
        link = b"/proc/self/fd/%d" % descriptor
        # The guest may have cached the link count, and only statx can bypass the cache.
        if hasattr(libc, "statx"):
            libc.statx(AT_FDCWD, link, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, ctypes.create_string_buffer(256))
        status = os.fstat(descriptor)
        return status.st_nlink == 0 and set_mtime(link, status.st_mtime_ns, 0)
    except (KeyError, OSError):
        return False
    finally:
        for each in descriptors:
            os.close(each)


def read_lines(path: str) -> list:
    with open(path) as file:
        return file.readlines()


def attempt(action, path: str):
    """A process can exit at any time."""
    try:
        return action(path)
    except OSError:
        return None


if __name__ == "__main__":
    main(sys.argv[1])
