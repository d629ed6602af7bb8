"""Usage: delay.py DEVICE ROUND_TRIP_MS

Creates a tun device that returns each IPv4 packet late, with its addresses swapped. Any neighbor on the device then
acts as a distant copy of this host. The swap leaves all checksums valid. Exits when stdin closes.
"""
import asyncio
import fcntl
import os
import struct
import sys

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


def reflect():
    packet = os.read(tun, 65536)
    if packet[0] >> 4 == 4:
        swapped = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
        loop.call_later(int(sys.argv[2]) / 2000, os.write, tun, swapped)


tun = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", sys.argv[1].encode(), IFF_TUN | IFF_NO_PI))
loop = asyncio.new_event_loop()
loop.add_reader(tun, reflect)
loop.add_reader(sys.stdin, loop.stop)
print("ready", flush=True)
loop.run_forever()
