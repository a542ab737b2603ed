"""Lets a running program see a wrong time of day, while the rest of the machine keeps the right one.

Programs ask the kernel's page in their own memory what time it is, `__vdso_clock_gettime`. Here a few instructions take
the place of that function. They ask the kernel itself, and add seconds to what a clock shows that people read. How long
something takes stays as it is.
"""

import ctypes
import pathlib
import platform
import struct
import unittest


def place(pid: int | str) -> int:
    """Where the kernel's page begins in a program's memory."""
    for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
        if line.endswith("[vdso]"):
            return int(line.split("-")[0], 16)
    raise unittest.SkipTest("SKIPPED: the kernel gives programs no clock of their own")


def set_wrong(pid: int, seconds: int) -> None:
    """Puts the clock of a child process ahead, or behind; 0 puts it right."""
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        raise unittest.SkipTest("SKIPPED: changing a program's clock needs Linux on x86-64")
    function = ctypes.CDLL("linux-vdso.so.1")["__vdso_clock_gettime"]
    offset = ctypes.cast(function, ctypes.c_void_p).value - place("self")
    instructions = (
        b"\xb8\xe4\x00\x00\x00"  # mov eax, 228: clock_gettime
        b"\x0f\x05"  # syscall
        b"\x85\xff"  # test edi, edi: the time of day?
        b"\x75\x07"  # jne to the end
        b"\x48\x81\x06" + struct.pack("<i", seconds) +  # add [rsi], seconds
        b"\xc3")  # ret
    try:
        with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
            memory.seek(place(pid) + offset)
            memory.write(instructions)
    except PermissionError:
        raise unittest.SkipTest("SKIPPED: the system lets nobody change a program's clock") from None
