"""Serves the requests that share-events.sh describes. The argument is the state directory. Needs Python 3.6."""
import _thread
import os
import select
import struct
import sys
import time

try:
    import ctypes
    import mmap
except ImportError:
    sys.exit(3)

AT_FDCWD = -100
AT_STATX_FORCE_SYNC = 0x2000
STATX_BASIC_STATS = 0x7FF
UTIME_NOW = (1 << 30) - 1
UTIME_OMIT = (1 << 30) - 2
IN_MODIFY = 2
IO_URING_SETUP = 425
IO_URING_ENTER = 426
IORING_OP_WRITE = 23
IORING_OFF_SQES = 0x10000000
IDLE_SECONDS = 0.08
FANOTIFY = "anon_inode:[fanotify]"
MAX_HELD = 100
RELEASE_SECONDS = 30
TRUST_WATCH_SECONDS = 10

libc = ctypes.CDLL(None)


def main(state_directory: str) -> None:
    write_file(state_directory + "/pid", b"%d" % os.getpid())
    root = None
    outcomes = []
    events = Events(state_directory + "/probe")
    former_inodes = FormerInodes(events)
    watches = Watches()
    mount_table = None
    for line in sys.stdin.buffer:
        verb, _, rest = line[:-1].partition(b" ")
        if verb == b"root":
            root = unescape(rest) if os.path.ismount(unescape(rest) + b"/.") else None
        elif verb == b"refresh" and root:
            refresh(root, unescape(rest))
        elif verb == b"raise" and root:
            number, may_open, may_chown, name = rest.split(b" ", 3)
            path = root + b"/" + unescape(name)
            if watches.cover(path):
                outcomes.append(number + b":" + events.raise_event(path, may_open == b"1", may_chown == b"1"))
            former_inodes.note_edit(path)
        elif verb == b"replaced" and root:
            inode, name = rest.split(b" ", 1)
            former_inodes.add(root, root + b"/" + unescape(name), int(inode))
        elif verb == b"finish":
            reply(b" ".join(outcomes))
            outcomes = []
            watches.end_batch()
        elif verb == b"time":
            reply(b"%d %f" % (time.time() * 1000, time.monotonic()))
            if rest:
                write_file(state_directory + "/seen-until", rest)
        elif verb == b"mounts":
            if mount_table is None:
                mount_table = os.open("/proc/self/mountinfo", os.O_RDONLY)
                _thread.start_new_thread(report_mounts, (mount_table,))
            reply(b"%d" % hash(tuple(read_lines("/proc/self/mountinfo"))))
        elif verb == b"run":
            write_file(state_directory + "/run.sh", unescape(rest))
            os.system("cd %s; . ./functions.sh; . ./run.sh </dev/null >output 2>/dev/null" % state_directory)
            reply(b"".join(read_lines(state_directory + "/output")))
        # The search of /proc is slow, so it waits until the host has nothing more to send.
        has_replied = verb in (b"finish", b"time", b"mounts", b"run")
        if has_replied and former_inodes.has_work() and not select.select([0], [], [], IDLE_SECONDS)[0]:
            former_inodes.raise_events()


def report_mounts(mount_table: int) -> None:
    changes = select.poll()
    changes.register(mount_table, select.POLLPRI)
    while changes.poll():
        os.write(1, b"paddock-event mounts\n")
        time.sleep(IDLE_SECONDS)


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


class Events:
    """Raises events without setting a time, which could overwrite a time that the host has just given the file.

    An empty write through io_uring raises MODIFY, and the close raises CLOSE_WRITE. Neither changes the file. Where that is
    impossible, giving the file its own owner raises ATTRIB, and changes only the ctime.
    """

    def __init__(self, probe: str) -> None:
        parameters = ctypes.create_string_buffer(120)
        self.ring = libc.syscall(IO_URING_SETUP, 1, parameters)
        self.raises_modify = False
        self.queues = self.ring >= 0 and attempt(lambda ring: mmap.mmap(ring, mmap.PAGESIZE), self.ring)
        if not self.queues:
            return
        # The offsets of sq_off.tail and cq_off.head in struct io_uring_params.
        self.counters = struct.unpack_from("44xI32xI", parameters)
        self.entry = mmap.mmap(self.ring, mmap.PAGESIZE, offset=IORING_OFF_SQES)
        self.count = 0
        # Kernels before 5.15 raise no event.
        descriptor = os.open(probe, os.O_WRONLY | os.O_CREAT)
        inotify = libc.inotify_init()
        libc.inotify_add_watch(inotify, probe.encode(), IN_MODIFY)
        self.write_nothing(descriptor)
        self.raises_modify = inotify < 0 or bool(select.select([inotify], [], [], 0)[0])
        for each in (descriptor, inotify):
            libc.close(each)

    def raise_event(self, path: bytes, may_open: bool, may_chown: bool, follows: bool = False) -> bytes:
        flags = os.O_WRONLY | os.O_NONBLOCK | (0 if follows else os.O_NOFOLLOW)
        descriptor = libc.open(path, flags) if may_open else -1
        if descriptor >= 0:
            if self.raises_modify:
                self.write_nothing(descriptor)
            libc.close(descriptor)
            if self.raises_modify:
                return b"done"
        status = attempt(os.stat if follows else os.lstat, path) if may_chown else None
        chown = libc.chown if follows else libc.lchown
        return b"echo" if status and chown(path, status.st_uid, -1) == 0 else b"missed"

    def write_nothing(self, descriptor: int) -> None:
        tail, head = self.counters
        struct.pack_into("BxxxI", self.entry, 0, IORING_OP_WRITE, descriptor)
        self.count = (self.count + 1) % 2**32
        struct.pack_into("I", self.queues, tail, self.count)
        # Submits one request, and waits for its completion.
        libc.syscall(IO_URING_ENTER, self.ring, 1, 1, 1, None, ctypes.c_long(0))
        struct.pack_into("I", self.queues, head, self.count)


class Watches:
    """Finds out whether a program would get an event. Watchers on the host can see it too, so none is raised in vain.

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

    def __init__(self, events: Events) -> None:
        self.events = events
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
        if path in self.edited:
            self.events.raise_event(b"/proc/self/fd/%d" % descriptor, True, True, follows=True)


def watch_key(inode: int, device: int) -> tuple:
    """The words of fdinfo that name an inode of a share."""
    return ("ino:%x" % inode, "sdev:%x" % (os.major(device) << 20 | os.minor(device)))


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
                if line.startswith(b"inotify "):
                    handles[tuple(line.decode().split(" ", 4)[2:4])] = line.decode()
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
    with open(path, "rb") as file:
        return file.readlines()


def attempt(action, target):
    """Returns None on failure, because a process can exit and a file can vanish at any time."""
    try:
        return action(target)
    except OSError:
        return None


if __name__ == "__main__":
    main(sys.argv[1])
