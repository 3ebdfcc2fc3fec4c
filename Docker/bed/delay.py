"""Holds back every packet that iptables gives to a queue, without changing their order: a slow network for any kernel, also one without
netem. Runs where the node is, and needs nothing but Python.

  python3 delay.py QUEUE MILLISECONDS JITTER PID_FILE     returns once it works; whoever ends the process ends the delay
"""

import collections
import os
import random
import select
import socket
import struct
import sys
import time

# linux/netfilter/nfnetlink.h and nfnetlink_queue.h
NETLINK_NETFILTER = 12
PACKET, CONFIG, VERDICT_BATCH = 0x300, 0x302, 0x303
CONFIG_COMMAND, CONFIG_PARAMETERS, CONFIG_LENGTH, CONFIG_MASK, CONFIG_FLAGS = range(1, 6)
PACKET_HEADER, VERDICT_HEADER = 1, 2
BIND, COPY_META, FAIL_OPEN, WHOLE_SEGMENTS, ACCEPT = 1, 1, 1, 4, 1
REQUEST, ACKNOWLEDGE = 1, 4
HEADER = 16


def attribute(kind, data):
    return struct.pack("=HH", 4 + len(data), kind) + data + bytes(-len(data) % 4)


def attributes(data):
    while len(data) >= 4:
        length, kind = struct.unpack_from("=HH", data)
        yield kind & 0x3FFF, data[4:length]
        data = data[max(length + 3 & ~3, 4):]


def messages(data):
    while len(data) >= HEADER:
        length, kind = struct.unpack_from("=IH", data)
        yield kind, data[HEADER:length]
        data = data[max(length + 3 & ~3, HEADER):]


class Queue:
    def __init__(self, number):
        self.number = number
        self.socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self.configure(attribute(CONFIG_COMMAND, struct.pack(">BxH", BIND, 0)))
        # Packets that find the queue full pass at once, and the kernel leaves large ones whole.
        flags = struct.pack(">I", FAIL_OPEN | WHOLE_SEGMENTS)
        self.configure(
            attribute(CONFIG_PARAMETERS, struct.pack(">IB", 0, COPY_META)) + attribute(CONFIG_LENGTH, struct.pack(">I", 20_000))
            + attribute(CONFIG_MASK, flags) + attribute(CONFIG_FLAGS, flags))

    def send(self, kind, body, flags=REQUEST):
        self.socket.send(struct.pack("=IHHIIBBH", HEADER + 4 + len(body), kind, flags, 0, 0, 0, 0, socket.htons(self.number)) + body)

    def configure(self, body):
        self.send(CONFIG, body, REQUEST | ACKNOWLEDGE)
        (code,) = struct.unpack_from("=i", self.socket.recv(4096), HEADER)
        if code != 0:
            raise OSError(-code, os.strerror(-code))

    def packets(self):
        """The numbers of those that have come, which only grow."""
        try:
            data = self.socket.recv(1 << 20)
        except OSError:
            # Some were more than the buffer holds. They are let go with those that come after them.
            return
        for kind, body in messages(data):
            if kind == PACKET:
                yield from (struct.unpack_from(">I", value)[0] for name, value in attributes(body[4:]) if name == PACKET_HEADER)

    def release(self, number):
        """This one, and all before it."""
        self.send(VERDICT_BATCH, attribute(VERDICT_HEADER, struct.pack(">II", ACCEPT, number)))


def hold(queue, seconds, jitter):
    held, last = collections.deque(), 0.0
    while True:
        wait = max(0.0, held[0][0] - time.monotonic()) if held else None
        if select.select([queue.socket], [], [], wait)[0]:
            now = time.monotonic()
            for number in queue.packets():
                last = max(last, now + seconds + random.uniform(-jitter, jitter))
                held.append((last, number))
        due = None
        while held and held[0][0] <= time.monotonic():
            due = held.popleft()[1]
        if due is not None:
            queue.release(due)


def main():
    number, milliseconds, jitter, pid_file = sys.argv[1:]
    try:
        queue = Queue(int(number))
    except OSError as error:
        sys.exit(f"this kernel cannot delay packets (NFQUEUE): {error.strerror}")
    if pid := os.fork():
        with open(pid_file, "w") as file:
            file.write(str(pid))
        return
    os.setsid()
    nothing = os.open(os.devnull, os.O_RDWR)
    for stream in range(3):
        os.dup2(nothing, stream)
    hold(queue, float(milliseconds) / 1000, float(jitter) / 1000)


if __name__ == "__main__":
    main()
